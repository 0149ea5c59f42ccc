package main

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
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
)

const (
	pollInterval   = time.Second
	requestTimeout = time.Minute
)

// cluster is one etcd StatefulSet, as one command sees it.
type cluster struct {
	client  kubernetes.Interface
	user    *console
	options options

	contextName string
	// kubeFlags select the Kubernetes cluster and the namespace, for the commands in hints.
	kubeFlags []string

	// refresh replaces these three.
	set     *apps.StatefulSet
	starter *starter    // of the pod template
	pods    []*core.Pod // one for each replica, by ordinal; a pod that does not exist has only a name

	nodes   nodeCache
	volumes map[string]*volumeHistory // by pod
}

// connect finds the StatefulSet that the flags select.
func connect(ctx context.Context, flags *genericclioptions.ConfigFlags, o options, user *console) (*cluster, error) {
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
	c := &cluster{client: client, user: user, options: o, volumes: map[string]*volumeHistory{}}
	c.nodes.entries = map[string]cachedNode{}
	c.contextName = cmp.Or(*flags.Context, kubeconfig.CurrentContext, "(none)")
	if override := cmp.Or(*flags.APIServer, *flags.ClusterName); override != "" {
		c.contextName += ", with another cluster from --server or --cluster"
	}
	for _, flag := range [][2]string{
		{"-n", namespace},
		{"--context", *flags.Context},
		{"--cluster", *flags.ClusterName},
		{"--server", withoutPassword(*flags.APIServer)},
		{"--user", *flags.AuthInfoName},
		{"--kubeconfig", *flags.KubeConfig},
	} {
		if name, value := flag[0], flag[1]; value != "" {
			c.kubeFlags = append(c.kubeFlags, name, shellWord(value))
		}
	}
	c.set, err = findStatefulSet(ctx, client, namespace, o.statefulSet)
	if err != nil {
		return nil, err
	}
	if err := c.refresh(ctx); err != nil {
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
	found := slices.DeleteFunc(list.Items, func(s apps.StatefulSet) bool { return findStarter(&s.Spec.Template.Spec) == nil })
	switch len(found) {
	case 0:
		return nil, withHints("no StatefulSet in the namespace "+namespace+" runs etcdinit init or etcdinit exec",
			"check -n and --context", shellScriptHint)
	case 1:
		return &found[0], nil
	}
	var names []string
	for i := range found {
		names = append(names, found[i].Name)
	}
	return nil, withHints("several StatefulSets in the namespace "+namespace+" run etcdinit: "+strings.Join(names, ", "),
		"choose one with --statefulset")
}

const shellScriptHint = "if a shell script starts etcdinit, move its arguments into the container's command and args"

// refresh reads the StatefulSet and its pods again.
func (c *cluster) refresh(ctx context.Context) error {
	set, err := c.client.AppsV1().StatefulSets(c.set.Namespace).Get(ctx, c.set.Name, meta.GetOptions{})
	if err != nil {
		return err
	}
	starter := findStarter(&set.Spec.Template.Spec)
	if starter == nil {
		return withHints("the StatefulSet "+set.Name+" does not run etcdinit init or etcdinit exec", shellScriptHint)
	}
	list, err := c.podClient().List(ctx, meta.ListOptions{LabelSelector: meta.FormatLabelSelector(set.Spec.Selector)})
	if err != nil {
		return err
	}
	firstOrdinal := cmp.Or(set.Spec.Ordinals, &apps.StatefulSetOrdinals{}).Start
	var pods []*core.Pod
	for n := range *set.Spec.Replicas {
		pod := &core.Pod{ObjectMeta: meta.ObjectMeta{Name: fmt.Sprintf("%s-%d", set.Name, firstOrdinal+n)}}
		if i := slices.IndexFunc(list.Items, func(p core.Pod) bool { return p.Name == pod.Name }); i >= 0 {
			pod = &list.Items[i]
		}
		pods = append(pods, pod)
	}
	c.set, c.starter, c.pods = set, starter, pods
	return nil
}

// poll calls done after each refresh, until it returns true or an error. It outlasts a restart of the API server.
func (c *cluster) poll(ctx context.Context, done func() (bool, error)) error {
	return pollEverySecond(ctx, func() (bool, error) {
		err := c.refresh(ctx)
		if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
			return false, err
		}
		if err != nil {
			c.user.showWait("the StatefulSet", err.Error)
			return false, nil //nolint:nilerr // The next poll retries.
		}
		return done()
	})
}

func pollEverySecond(ctx context.Context, done func() (bool, error)) error {
	const immediate = true
	return wait.PollUntilContextCancel(ctx, pollInterval, immediate, func(context.Context) (bool, error) { return done() })
}

func (c *cluster) podClient() coreclient.PodInterface { return c.client.CoreV1().Pods(c.set.Namespace) }

// pod returns the StatefulSet's pod with the name. If there is none, the result has only that name.
func (c *cluster) pod(name string) *core.Pod {
	if i := slices.IndexFunc(c.pods, func(p *core.Pod) bool { return p.Name == name }); i >= 0 {
		return c.pods[i]
	}
	return &core.Pod{ObjectMeta: meta.ObjectMeta{Name: name}}
}

func (c *cluster) podsExcept(name string) []*core.Pod {
	return filter(c.pods, func(p *core.Pod) bool { return p.Name != name })
}

// mostPodsReady stands for a quorum in the steps that delete no data. Before it deletes any, replace asks etcd.
func (c *cluster) mostPodsReady() bool { return len(filter(c.pods, isReady)) > len(c.pods)/2 }

func (c *cluster) allPodsReady() bool { return len(filter(c.pods, isReady)) == len(c.pods) }

// commandLine returns a command of this plugin that acts on the same StatefulSet and backups.
func (c *cluster) commandLine(words ...string) string {
	line := slices.Concat([]string{"etcdinit"}, words)
	if c.options.cronJob != "" && slices.Contains([]string{"recover", "restore", "snapshot"}, words[0]) {
		line = append(line, "--cronjob", c.options.cronJob)
	}
	if c.options.statefulSet != "" {
		line = append(line, "--statefulset", c.set.Name)
	}
	return c.kubectl(line...)
}

// kubectl returns a command of kubectl for the same Kubernetes cluster and namespace.
func (c *cluster) kubectl(words ...string) string {
	line := []string{"kubectl"}
	for _, word := range words {
		line = append(line, shellWord(word))
	}
	return strings.Join(append(line, c.kubeFlags...), " ")
}

// withoutPassword removes the credentials from a server's address.
func withoutPassword(server string) string {
	return regexp.MustCompile(`^(\w+://)?[^/]*@`).ReplaceAllString(server, "$1")
}

// shellWord quotes text for a shell, if necessary.
func shellWord(text string) string {
	if regexp.MustCompile(`^[\w./:@=+-]+$`).MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// filter returns the items for which keep is true.
func filter[T any](items []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !keep(item) })
}
