package launch

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestEtcdGetsNoSecretOfS3(t *testing.T) {
	secrets := []string{
		"AWS_ACCESS_KEY_ID=x", "AWS_SECRET_ACCESS_KEY=x", "AWS_ACCESS_KEY=x", "AWS_SECRET_KEY=x",
		"AWS_SESSION_TOKEN=x", "AWS_CONTAINER_AUTHORIZATION_TOKEN=x",
		"MINIO_ROOT_USER=x", "MINIO_ROOT_PASSWORD=x", "MINIO_ACCESS_KEY=x", "MINIO_SECRET_KEY=x",
	}
	assert.Empty(t, withoutCredentials(secrets))
}

func TestEtcdKeepsOtherVariables(t *testing.T) {
	others := []string{
		"AWS_REGION=x", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=x", "AWS_WEB_IDENTITY_TOKEN_FILE=x",
		"MINIO_ALIAS=x", "ETCD_INITIAL_CLUSTER_TOKEN=x", "CONSUL_HTTP_TOKEN=x",
	}
	assert.Equal(t, others, withoutCredentials(others))
}
