// Package kube makes all of the plugin's requests to the Kubernetes API. These are the ones that change something:
//
//   - claims.go deletes PVCs.
//   - pods.go deletes the members' pods, and patches their finalizers and annotations.
//   - template.go patches the StatefulSet, to add or remove a task.
//   - ephemeral.go adds ephemeral containers.
//   - jobs.go creates and deletes the pods of jobs.
package kube

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/kubernetes"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

const (
	pollInterval   = time.Second
	requestTimeout = time.Minute
)

// Selection has the values of --statefulset and --cronjob, which the commands in hints repeat. Either may be "".
type Selection struct{ StatefulSet, CronJob string }

// Cluster is one etcd StatefulSet, as one command sees it.
type Cluster struct {
	client    kubernetes.Interface
	User      *console.Console
	selection Selection

	ContextName string
	// kubeFlags select the Kubernetes cluster, the namespace and the user, for the commands in hints.
	kubeFlags []string

	// Refresh replaces these three.
	Set     *apps.StatefulSet
	Starter *podspec.Starter // of the pod template
	Pods    []*core.Pod      // one for each replica, by ordinal; a pod that does not exist has only a name

	nodes nodeCache
}

// Connect finds the StatefulSet that the flags select.
func Connect(ctx context.Context, flags *genericclioptions.ConfigFlags, selected Selection, user *console.Console) (*Cluster, error) {
	config, err := flags.ToRESTConfig()
	if err != nil {
		return nil, err
	}
	config.Timeout = cmp.Or(config.Timeout, requestTimeout)
	config.QPS = -1 // pollInterval limits the rate.
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	loader := flags.ToRawKubeConfigLoader()
	namespace, _, err := loader.Namespace()
	if err != nil {
		return nil, err
	}
	kubeconfig, err := loader.RawConfig()
	if err != nil {
		return nil, err
	}
	c := &Cluster{client: client, User: user, selection: selected}
	c.nodes.entries = map[string]cachedNode{}
	c.ContextName = cmp.Or(*flags.Context, kubeconfig.CurrentContext, "(none)")
	if override := cmp.Or(*flags.APIServer, *flags.ClusterName); override != "" {
		c.ContextName += ", with another cluster from --server or --cluster"
	}
	c.kubeFlags = hintFlags(flags, namespace)
	c.Set, err = findStatefulSet(ctx, client, namespace, selected.StatefulSet)
	if err != nil {
		return nil, err
	}
	if err := c.Refresh(ctx); err != nil {
		return nil, err
	}
	return c, nil
}

// findStatefulSet returns the StatefulSet with the name or, without a name, the only one that runs etcdinit.
func findStatefulSet(ctx context.Context, client kubernetes.Interface, namespace, name string) (*apps.StatefulSet, error) {
	sets := client.AppsV1().StatefulSets(namespace)
	if name != "" {
		return sets.Get(ctx, name, meta.GetOptions{})
	}
	list, err := sets.List(ctx, meta.ListOptions{})
	if err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(list.Items, func(s apps.StatefulSet) bool { return podspec.FindStarter(&s.Spec.Template.Spec) == nil })
	switch len(found) {
	case 0:
		return nil, console.WithHints("no StatefulSet in the namespace "+namespace+" runs etcdinit init or etcdinit exec",
			"check -n and --context", shellScriptHint)
	case 1:
		return &found[0], nil
	}
	var names []string
	for i := range found {
		names = append(names, found[i].Name)
	}
	return nil, console.WithHints("several StatefulSets in the namespace "+namespace+" run etcdinit: "+strings.Join(names, ", "),
		"choose one with --statefulset")
}

const shellScriptHint = "if a shell script starts etcdinit, move its arguments into the container's command and args"

// Refresh reads the StatefulSet and its pods again.
func (c *Cluster) Refresh(ctx context.Context) error {
	set, err := c.client.AppsV1().StatefulSets(c.Set.Namespace).Get(ctx, c.Set.Name, meta.GetOptions{})
	if err != nil {
		return err
	}
	starter := podspec.FindStarter(&set.Spec.Template.Spec)
	if starter == nil {
		return console.WithHints("the StatefulSet "+set.Name+" does not run etcdinit init or etcdinit exec", shellScriptHint)
	}
	list, err := c.podClient().List(ctx, meta.ListOptions{LabelSelector: meta.FormatLabelSelector(set.Spec.Selector)})
	if err != nil {
		return err
	}
	firstOrdinal := cmp.Or(set.Spec.Ordinals, &apps.StatefulSetOrdinals{}).Start
	var pods []*core.Pod
	for n := range *set.Spec.Replicas {
		pod := &core.Pod{Name: fmt.Sprintf("%s-%d", set.Name, firstOrdinal+n)}
		if i := slices.IndexFunc(list.Items, func(p core.Pod) bool { return p.Name == pod.Name }); i >= 0 {
			pod = &list.Items[i]
		}
		pods = append(pods, pod)
	}
	c.Set, c.Starter, c.Pods = set, starter, pods
	return nil
}

// Poll calls done after each refresh, until it returns true or an error. It outlasts a restart of the API server.
func (c *Cluster) Poll(ctx context.Context, done func() (bool, error)) error {
	return pollEverySecond(ctx, func() (bool, error) {
		err := c.Refresh(ctx)
		if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
			return false, err
		}
		if err != nil {
			c.User.ShowWait(ctx, "the StatefulSet", err.Error)
			return false, nil //nolint:nilerr // The next poll retries.
		}
		return done()
	})
}

func pollEverySecond(ctx context.Context, done func() (bool, error)) error {
	const immediate = true
	return wait.PollUntilContextCancel(ctx, pollInterval, immediate, func(context.Context) (bool, error) { return done() })
}

func (c *Cluster) podClient() coreclient.PodInterface { return c.client.CoreV1().Pods(c.Set.Namespace) }

// Pod returns the StatefulSet's pod with the name. If there is none, the result has only that name.
func (c *Cluster) Pod(name string) *core.Pod {
	if i := slices.IndexFunc(c.Pods, func(p *core.Pod) bool { return p.Name == name }); i >= 0 {
		return c.Pods[i]
	}
	return &core.Pod{Name: name}
}

// PodsExcept returns the pods other than the one with the name.
func (c *Cluster) PodsExcept(name string) []*core.Pod {
	return lists.Filter(c.Pods, func(p *core.Pod) bool { return p.Name != name })
}

// MostPodsReady stands for a quorum in the steps that delete no data. Before it deletes any, replace asks etcd.
func (c *Cluster) MostPodsReady() bool {
	return len(lists.Filter(c.Pods, podstate.IsReady)) > len(c.Pods)/2
}

// AllPodsReady reports whether each replica has a pod that is ready.
func (c *Cluster) AllPodsReady() bool {
	return len(lists.Filter(c.Pods, podstate.IsReady)) == len(c.Pods)
}

// Task returns the task in the StatefulSet's pod template.
func (c *Cluster) Task() podspec.Task { return podspec.TaskOf(&c.Set.Spec.Template.Spec) }
