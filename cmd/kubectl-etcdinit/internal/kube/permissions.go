package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"

	authorization "k8s.io/api/authorization/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
)

// Permission is a verb and a resource in kubectl's notation, such as "patch statefulsets.apps" or "get pods/log".
type Permission string

// These permissions are also checked on their own.
const (
	AddContainersPermission Permission = "patch pods/ephemeralcontainers"
	DeleteClaimsPermission  Permission = "delete persistentvolumeclaims"
	ListCronJobsPermission  Permission = "list cronjobs.batch"
)

func podPermissions() []Permission {
	return []Permission{
		"get pods", "get pods/log", "patch pods", "delete pods", AddContainersPermission, "get persistentvolumeclaims",
	}
}

// TaskPermissions returns what cancel needs.
func TaskPermissions() []Permission { return append(podPermissions(), "patch statefulsets.apps") }

// JobPermissions returns what RunJob and its callers need.
func JobPermissions() []Permission {
	return []Permission{ListCronJobsPermission, "create pods", "get pods", "get pods/log", "delete pods"}
}

// ReplacePermissions returns what replace needs.
func ReplacePermissions() []Permission { return append(podPermissions(), DeleteClaimsPermission) }

// ProcedurePermissions returns what recover and restore need.
func ProcedurePermissions() []Permission {
	return slices.Concat(TaskPermissions(), JobPermissions(), []Permission{"list controllerrevisions.apps"})
}

// CheckPermissions fails with a list of all the permissions that the user lacks.
func (c *Cluster) CheckPermissions(ctx context.Context, needed ...[]Permission) error {
	missing, err := c.MissingPermissions(ctx, needed...)
	if len(missing) == 0 {
		return err
	}
	return console.WithHints(
		"you lack permissions in the namespace "+c.Set.Namespace+". Nothing was changed\n\n  "+strings.Join(missing, "\n  "),
		"bind a Role with these permissions to your user, or use another --context")
}

// MissingPermissions returns those of the permissions that the user lacks.
func (c *Cluster) MissingPermissions(ctx context.Context, needed ...[]Permission) (missing []string, err error) {
	for _, p := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(needed...)))) {
		attributes := &authorization.ResourceAttributes{Namespace: c.Set.Namespace}
		attributes.Verb, attributes.Resource, _ = strings.Cut(string(p), " ")
		attributes.Resource, attributes.Subresource, _ = strings.Cut(attributes.Resource, "/")
		attributes.Resource, attributes.Group, _ = strings.Cut(attributes.Resource, ".")
		if attributes.Resource == "statefulsets" {
			attributes.Name = c.Set.Name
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
