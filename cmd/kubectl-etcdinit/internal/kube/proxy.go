package kube

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// ReadMetricsPort requests a path from etcd's metrics port in the pod, through the API server. It also returns the
// body of a response with an error status.
func (c *Cluster) ReadMetricsPort(ctx context.Context, p *core.Pod, path string, query map[string]string) ([]byte, error) {
	s := podspec.FindStarter(&p.Spec)
	if s == nil {
		return nil, errors.New("the pod does not run etcdinit")
	}
	scheme, port := s.MetricsPort()
	if port == 0 {
		return nil, errors.New("etcd's container has no port named metrics, and no HTTP probe")
	}
	body, err := c.podClient().ProxyGet(scheme, p.Name, strconv.Itoa(int(port)), path, query).DoRaw(ctx)
	var status meta.Status
	switch {
	case err == nil:
	case ctx.Err() != nil:
		err = errors.New("port " + strconv.Itoa(int(port)) + " did not answer in time")
	case apierrors.IsForbidden(err):
		err = errors.New("you lack the permission get pods/proxy")
	case json.Unmarshal(body, &status) == nil && status.Message != "": // DoRaw's own error lacks the server's message.
		err = errors.New(status.Message)
	}
	return body, err
}
