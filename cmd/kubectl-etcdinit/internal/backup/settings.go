package backup

import (
	"context"
	"errors"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

var errUnreadSource = errors.New("the value does not come from a ConfigMap")

// resolvedVariable is an environment variable as a new container would get it.
type resolvedVariable struct {
	value     string
	isSet     bool
	configMap map[string]string // all data of the ConfigMap that it refers to, or nil
}

// readVariable resolves the variable of one of etcdinit's flags.
func readVariable(ctx context.Context, c *kube.Cluster, container *core.Container, flag string) (resolvedVariable, error) {
	variable := podspec.FindVariable(container, podspec.VariableOf(flag))
	switch {
	case variable == nil:
		return resolvedVariable{}, nil
	case variable.ValueFrom == nil:
		return resolvedVariable{value: variable.Value, isSet: true}, nil
	case variable.ValueFrom.ConfigMapKeyRef == nil:
		return resolvedVariable{}, errUnreadSource
	}
	reference := variable.ValueFrom.ConfigMapKeyRef
	configMap, err := c.ConfigMap(ctx, reference.Name)
	if apierrors.IsNotFound(err) && reference.Optional != nil && *reference.Optional {
		return resolvedVariable{}, nil
	}
	if err != nil {
		return resolvedVariable{}, err
	}
	value, isSet := configMap.Data[reference.Key]
	return resolvedVariable{value: value, isSet: isSet, configMap: configMap.Data}, nil
}

// readEnvFrom returns the variables that a container imports with envFrom. It skips the sources that it cannot read, because
// no procedure needs that permission. The values include credentials, and must not be printed.
func readEnvFrom(ctx context.Context, c *kube.Cluster, container *core.Container) map[string]string {
	variables := map[string]string{}
	for _, source := range container.EnvFrom {
		if source.ConfigMapRef != nil {
			if configMap, err := c.ConfigMap(ctx, source.ConfigMapRef.Name); err == nil {
				for key, value := range configMap.Data {
					variables[source.Prefix+key] = value
				}
			}
		}
		if source.SecretRef != nil {
			if secret, err := c.Secret(ctx, source.SecretRef.Name); err == nil {
				for key, value := range secret.Data {
					variables[source.Prefix+key] = string(value)
				}
			}
		}
	}
	return variables
}

// readJobSetting returns the value of a flag of the backup job, "" if it is not set, or "unknown".
func readJobSetting(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob, flag string) string {
	if value := podspec.FlagValue(b.Args, flag); value != "" {
		return value
	}
	variable, err := readVariable(ctx, c, b.Container(), flag)
	if err != nil {
		return "unknown"
	}
	return variable.value
}
