package main

import (
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	discover "github.com/hashicorp/go-discover"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/plugins"
)

// mockEC2 serves one instance for each address, where "" is an instance without an address. It returns
// the parameters for that server. They include a region and keys, so that the SDK never queries the
// instance metadata service.
func mockEC2(t *testing.T, addresses ...string) map[string]string {
	t.Helper()
	var instances strings.Builder
	for i, address := range addresses {
		if address != "" {
			address = "<privateIpAddress>" + address + "</privateIpAddress>"
		}
		fmt.Fprintf(&instances, "<item><instanceId>i-%d</instanceId>%s</item>", i, address)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, "<DescribeInstancesResponse><reservationSet><item><reservationId>r-0</reservationId>"+
			"<instancesSet>%s</instancesSet></item></reservationSet></DescribeInstancesResponse>", &instances)
	}))
	t.Cleanup(server.Close)
	return map[string]string{
		"provider": "aws", "endpoint": server.URL, "region": "eu-west-1", "access_key_id": "mock", "secret_access_key": "mock",
		"tag_key": "etcd", "tag_value": "eu",
	}
}

// isolateAWS hides the user's AWS settings from the SDK.
func isolateAWS(t *testing.T) {
	t.Helper()
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", t.TempDir()+"/config")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", t.TempDir()+"/credentials")
	t.Setenv("AWS_PROFILE", "")
}

func TestOnlyProblemsReachStderr(t *testing.T) {
	isolateAWS(t)
	const skipped = "provider aws found 1 of the members; it logged: [DEBUG] discover-aws: Instance i-1 has no private ip\n"
	for _, tt := range []struct {
		name      string
		addresses []string
		size      int
		want      string
	}{
		{"complete", []string{"192.0.2.10"}, 1, ""},
		{"waiting for instances", []string{"192.0.2.10"}, 3, ""},
		{"a member was skipped", []string{"192.0.2.10", ""}, 2, skipped},
		{"no size", []string{"192.0.2.10", ""}, 0, skipped},
		{"another instance was skipped", []string{"192.0.2.10", ""}, 1, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var stderr strings.Builder
			p := plugin{providers: discover.Providers, stderr: &stderr}
			peers, err := p.discover(t.Context(), plugins.Request{Size: tt.size, Parameters: mockEC2(t, tt.addresses...)})
			require.NoError(t, err)
			assert.Len(t, peers, 1)
			assert.Equal(t, tt.want, stderr.String())
		})
	}
}

// With static keys, the provider only logs that it cannot load its configuration, and then sends an unsigned request.
func TestErrorIncludesTheLoggedCause(t *testing.T) {
	isolateAWS(t)
	t.Setenv("AWS_PROFILE", "misspelt")
	p := plugin{providers: discover.Providers}
	_, err := p.discover(t.Context(), plugins.Request{Size: 1, Parameters: mockEC2(t, "192.0.2.10")})
	assert.ErrorContains(t, err, "unable to load SDK config")
	assert.ErrorContains(t, err, "misspelt")
}

func TestStandardLoggerIsCaptured(t *testing.T) {
	var problems problemLog
	problems.capture()
	log.Print("[INFO] discover-aws: Retrieved 3 Task Descriptions and 0 Failures")
	assert.Empty(t, problems.suffix())
	for _, n := range []int{1, 1, 2, 3, 4} {
		log.Printf("[ERR] mdns: %d", n)
	}
	assert.Equal(t, "; it logged: [ERR] mdns: 1; [ERR] mdns: 2; [ERR] mdns: 3", problems.suffix())
}
