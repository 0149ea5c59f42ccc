package handoff

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/base/smallfile"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

func TestCheckEnvFileReplaceable(t *testing.T) {
	const secret = "AWS_SECRET_ACCESS_KEY=hunter2\n"
	const oldest = "ETCD_NAME=a\nETCD_INITIAL_CLUSTER_STATE=existing\nETCD_INITIAL_CLUSTER=\nETCD_DISCOVERY=\nETCD_DISCOVERY_SRV=\n" +
		"ETCD_DISCOVERY_ENDPOINTS=\nETCD_DISCOVERY_TOKEN=\nETCD_FORCE_NEW_CLUSTER=\n"
	own := string(etcdconf.EnvFile(etcdconf.Handoff{Name: "a", DataDir: "/data", InitialCluster: "a=http://a:2380", Bootstraps: true}))
	for name, tt := range map[string]struct {
		content string
		want    exit.Status
	}{
		"empty":                     {"", exit.Done},
		"comments":                  {"# filled in later\n\n#" + secret, exit.Done},
		"name and state":            {"ETCD_NAME=a\nETCD_INITIAL_CLUSTER_STATE=new", exit.Done},
		"advertised URLs":           {"ETCD_INITIAL_ADVERTISE_PEER_URLS=x\r\nETCD_ADVERTISE_CLIENT_URLS=y\r\n", exit.Done},
		"zeros after a power cut":   {"\x00\x00\x00", exit.Done},
		"ours":                      {own, exit.Done},
		"ours in the oldest format": {oldest, exit.Done},
		"ours with appended lines":  {own + secret + "ETCD_FORCE_NEW_CLUSTER=false\n", exit.Done},
		"ours with CRLF":            {strings.ReplaceAll(own, "\n", "\r\n"), exit.Done},
		"a secret":                  {"ETCD_NAME=a\n" + secret, exit.Config},
		"a listener":                {"ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:2379", exit.Config},
		"one of our two lines":      {"ETCD_FORCE_NEW_CLUSTER=\n" + secret, exit.Config},
		"our lines as comments":     {"#ETCD_DISCOVERY_TOKEN=\n#ETCD_FORCE_NEW_CLUSTER=\n" + secret, exit.Config},
		"a shell's file":            {"\ufeffexport " + secret, exit.Config},
		"Latin-1":                   {"PASSWORD=hunter2\xe4\n", exit.Config},
		"UTF-16":                    {"\xff\xfeA\x00=\x001\x00", exit.Config},
		"too long to check":         {strings.Repeat("\n", 10001) + secret, exit.Config},
		"too large to check":        {strings.Repeat("\n", smallfile.Limit) + secret, exit.Config},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "env")
			require.NoError(t, os.WriteFile(path, []byte(tt.content), 0o600))

			err := CheckEnvFileReplaceable(path)

			assert.Equal(t, tt.want, exit.Of(err))
			assert.NotContains(t, fmt.Sprint(err), "hunter2")
		})
	}
	for _, noFile := range []string{"", filepath.Join(t.TempDir(), "missing"), t.TempDir(), "/dev/zero"} {
		assert.NoError(t, CheckEnvFileReplaceable(noFile))
	}
}
