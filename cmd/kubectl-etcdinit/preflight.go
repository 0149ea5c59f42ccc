package main

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	apps "k8s.io/api/apps/v1"
	authorization "k8s.io/api/authorization/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// permission is a verb and a resource in kubectl's notation, such as "patch statefulsets.apps" or "get pods/log".
type permission string

const (
	deleteClaimsPermission permission = "delete persistentvolumeclaims"
	listCronJobsPermission permission = "list cronjobs.batch"
)

func podPermissions() []permission {
	return []permission{
		"get pods", "get pods/log", "patch pods", "delete pods", "patch pods/ephemeralcontainers", "get persistentvolumeclaims",
	}
}

func taskPermissions() []permission { return append(podPermissions(), "patch statefulsets.apps") }

func jobPermissions() []permission {
	return []permission{listCronJobsPermission, "create pods", "get pods", "get pods/log", "delete pods"}
}

func replacePermissions() []permission { return append(podPermissions(), deleteClaimsPermission) }

// procedurePermissions returns what recover and restore need.
func procedurePermissions() []permission {
	return slices.Concat(taskPermissions(), jobPermissions(), []permission{"list controllerrevisions.apps"})
}

// checkPermissions fails with a list of all the permissions that the user lacks.
func (c *cluster) checkPermissions(ctx context.Context, needed ...[]permission) error {
	missing, err := c.missingPermissions(ctx, needed...)
	if len(missing) == 0 {
		return err
	}
	return withHints("you lack permissions in the namespace "+c.set.Namespace+". Nothing was changed\n\n  "+strings.Join(missing, "\n  "),
		"bind a Role with these permissions to your user, or use another --context")
}

func (c *cluster) missingPermissions(ctx context.Context, needed ...[]permission) (missing []string, err error) {
	for _, p := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(needed...)))) {
		attributes := &authorization.ResourceAttributes{Namespace: c.set.Namespace}
		attributes.Verb, attributes.Resource, _ = strings.Cut(string(p), " ")
		attributes.Resource, attributes.Subresource, _ = strings.Cut(attributes.Resource, "/")
		attributes.Resource, attributes.Group, _ = strings.Cut(attributes.Resource, ".")
		if attributes.Resource == "statefulsets" {
			attributes.Name = c.set.Name
		}
		review := &authorization.SelfSubjectAccessReview{Spec: authorization.SelfSubjectAccessReviewSpec{ResourceAttributes: attributes}}
		review, err := c.client.AuthorizationV1().SelfSubjectAccessReviews().Create(ctx, review, meta.CreateOptions{})
		if err != nil {
			return nil, fmt.Errorf("cannot check your permissions: %w", err)
		}
		if !review.Status.Allowed {
			missing = append(missing, string(p))
		}
	}
	return missing, nil
}

// unsupportedError lists what the StatefulSet lacks. It returns nil if the list is empty.
func (c *cluster) unsupportedError(command string, problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("%s does not support the StatefulSet %s as it is. Nothing was changed\n\n  %s",
		command, c.set.Name, strings.Join(problems, "\n  "))
}

// restartProblems returns the reasons why the plugin must not delete the StatefulSet's pods.
func (c *cluster) restartProblems() (problems []string) {
	if len(c.pods) == 0 {
		problems = append(problems, "It has no replicas. Scale it back to its earlier size.")
	}
	if !c.keepsDataOnClaims() {
		problems = append(problems, "etcd's data directory is not on one of its volumeClaimTemplates, so a restart could delete the data.")
	}
	return problems
}

// keepsDataOnClaims assumes the best of a data directory that only a configuration file names.
func (c *cluster) keepsDataOnClaims() bool {
	isClaim := func(m core.VolumeMount) bool {
		return slices.ContainsFunc(c.set.Spec.VolumeClaimTemplates, func(t core.PersistentVolumeClaim) bool { return t.Name == m.Name })
	}
	container := &c.starter.container
	dataDir := flagValue(container.Args, "data-dir")
	if variable := findVariable(container, "ETCD_DATA_DIR"); dataDir == "" && variable != nil {
		dataDir = variable.Value
	}
	hasConfigFile := flagValue(container.Args, "config-file") != "" || findVariable(container, "ETCD_CONFIG_FILE") != nil
	if hasConfigFile || !path.IsAbs(dataDir) {
		return slices.ContainsFunc(container.VolumeMounts, isClaim)
	}
	mount := c.starter.mountContaining(dataDir)
	return mount != nil && isClaim(*mount)
}

// ephemeralProblems returns the reasons why replace could not run its steps in a pod.
func (c *cluster) ephemeralProblems() []string {
	if err := c.starter.checkEphemeralMounts(); err != nil {
		return []string{err.Error() + "."}
	}
	return nil
}

// taskProblems returns the reasons why a task would not run in all pods at the same time, or not alone.
func (c *cluster) taskProblems() (problems []string) {
	spec := &c.set.Spec
	if spec.PodManagementPolicy != apps.ParallelPodManagement {
		problems = append(problems, "It needs podManagementPolicy: Parallel, because each member waits for all others.")
	}
	const needsPartition = "It needs updateStrategy.rollingUpdate.partition: 0, or deleted pods return with the old template."
	switch rolling := spec.UpdateStrategy.RollingUpdate; {
	case spec.UpdateStrategy.Type != apps.RollingUpdateStatefulSetStrategyType:
	case rolling == nil:
		patch := c.kubectl("patch", "statefulset", c.set.Name, "-p", `{"spec":{"updateStrategy":{"rollingUpdate":{"partition":0}}}}`)
		problems = append(problems, needsPartition+" Add it to your manifest. This command sets it now, and restarts no pod:\n    "+patch)
	case rolling.Partition != nil && *rolling.Partition > 0:
		problems = append(problems, fmt.Sprintf("%s Removing its partition of %d starts a rollout of any change that it holds back.",
			needsPartition, *rolling.Partition))
	}
	if c.starter.isExec() && !hasProbe(&c.starter.etcd) {
		problems = append(problems, "Its container "+c.starter.etcd.Name+" needs a readiness probe, or a waiting pod counts as ready.")
	}
	if setting(&c.starter.container, "restore-in-place-snapshot") != "" {
		problems = append(problems, "It has its own request to restore in place. Finish or remove that request.")
	}
	for i := range spec.Template.Spec.InitContainers {
		container := &spec.Template.Spec.InitContainers[i]
		if _, command, _ := etcdinitCommand(container); command == "rescue" && !isTaskName(container.Name) {
			problems = append(problems, "Its init container "+container.Name+" runs a recovery. Finish or remove that recovery.")
		}
	}
	return problems
}

// checkCanRunTask makes the checks that precede restore and recover.
func (c *cluster) checkCanRunTask(ctx context.Context, container string) error {
	if unfinished := c.task(); unfinished.exists() && unfinished.container != container {
		return withHints("the StatefulSet has an unfinished "+unfinished.command()+". Nothing was changed", c.finishOrCancelHints()...)
	}
	if err := c.unsupportedError(task{container: container}.command(), slices.Concat(c.restartProblems(), c.taskProblems())); err != nil {
		return err
	}
	if err := c.checkCanConfirm(); err != nil {
		return err
	}
	return c.checkPermissions(ctx, procedurePermissions())
}
