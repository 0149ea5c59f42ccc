package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

const (
	// recentLogLimit keeps status quick if a node has died unnoticed.
	recentLogLimit = 5 * time.Second

	// WholeLogLines is more than any command of etcdinit prints, apart from a long wait.
	WholeLogLines  int64 = 10_000
	recentLogLines int64 = 50
)

// ReadLog reads the end of a container's log. Termination messages are no substitute, because the kubelet
// truncates them in a pod with many containers.
func (c *Cluster) ReadLog(ctx context.Context, p *core.Pod, container string, lines int64) (output.Log, error) {
	if c.StateOf(ctx, p) == podstate.Unreachable {
		return output.Log{}, errors.New(c.Describe(ctx, p))
	}
	response := c.podClient().GetLogs(p.Name, &core.PodLogOptions{Container: container, TailLines: &lines}).Do(ctx)
	log, err := response.Raw()
	if err != nil { // Unlike err, the response's error has the server's message.
		return output.Log{}, RequestError{fmt.Errorf("cannot read the log of %s: %w", p.Name, response.Error())}
	}
	o := output.Parse(string(log))
	o.Node = p.Spec.NodeName
	if run := podstate.LastRun(p, container); run != nil {
		o.Status = output.Status(run.ExitCode)
	}
	return o, nil
}

// ReadRecentLog reads enough of a log to show what its container is doing.
func (c *Cluster) ReadRecentLog(ctx context.Context, p *core.Pod, container string) (output.Log, error) {
	ctx, cancel := context.WithTimeout(ctx, recentLogLimit)
	defer cancel()
	return c.ReadLog(ctx, p, container, recentLogLines)
}

// lastMessage returns the latest message in a container's log, or why that is unknown.
func (c *Cluster) lastMessage(ctx context.Context, p *core.Pod, container string) string {
	o, err := c.ReadRecentLog(ctx, p, container)
	if err != nil {
		return console.OneLine(err.Error())
	}
	return cmp.Or(o.LastMessage(), "its log is empty")
}
