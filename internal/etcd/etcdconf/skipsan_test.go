package etcdconf

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

func TestSkippedSANFollowsTheRelease(t *testing.T) {
	const (
		stableKey, oldKey = "peer-transport-security: {skip-client-san-verification: true}", skipSANFlag + ": true"

		stableVariable = "ETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION=true"
		oldVariable    = "ETCD_EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION=true"
		useOldFlag     = "Use --" + skipSANFlag + " or its variable, without a configuration file"
	)
	for _, tt := range []struct {
		version, file string
		environ       []string
		skips         bool
		warning       string
	}{
		{version: "3.4.23", file: stableKey, warning: useOldFlag},
		{version: "3.5.35", file: stableKey, warning: useOldFlag},
		{version: "3.5.35", file: oldKey, warning: useOldFlag},
		{version: "3.5.35", environ: []string{stableVariable}, warning: useOldFlag},
		{version: "3.5.35", environ: []string{oldVariable}, skips: true},
		{version: "3.5.35", environ: []string{oldVariable, stableVariable}, skips: true},
		{version: "3.6.16", file: stableKey, skips: true},
		{version: "3.6.16", file: oldKey, skips: true},
		{version: "3.6.16", environ: []string{oldVariable}, skips: true},
		{version: "3.6.16", environ: []string{stableVariable}, skips: true},
		{version: "3.7.5", file: stableKey, skips: true},
		{version: "3.7.5", file: oldKey, warning: "Use peer-transport-security.skip-client-san-verification"},
		{version: "3.7.5", environ: []string{oldVariable}, warning: "Use " + stableSkipSANFlag},
		{version: "3.7.5", environ: []string{oldVariable, stableVariable}, skips: true},
		{version: "3.99.0", file: stableKey, skips: true},
		{file: stableKey, skips: true, warning: "Set --etcd-version"},
	} {
		t.Run(fmt.Sprint(tt.version, tt.file, tt.environ), func(t *testing.T) {
			if tt.file != "" {
				tt.file = static + tt.file
			}
			c, _, err := load(t, tt.file, nil /* flags */, append(tt.environ, "ETCD_DATA_DIR=/data")...)
			require.NoError(t, err)

			warnings, err := c.CheckVersion(tt.version, Launch{})

			require.NoError(t, err)
			assert.Equal(t, tt.skips, c.PeerTLS.SkipClientSAN)
			assert.Equal(t, tt.warning != "", len(warnings) > 0, warnings)
			assert.Contains(t, fmt.Sprint(warnings), tt.warning)
		})
	}
}

// etcd exits on a flag that it lacks, so a flag on its own command line cannot be ignored.
func TestSkippedSANFlagNeedsNoVersion(t *testing.T) {
	for _, configOut := range []bool{false, true} {
		c, _, err := load(t, "", []Flag{{skipSANFlag, "true"}}, "ETCD_DATA_DIR=/data")
		require.NoError(t, err)

		warnings, err := c.CheckVersion("" /* version */, Launch{ConfigOut: configOut})

		require.NoError(t, err)
		assert.True(t, c.PeerTLS.SkipClientSAN)
		assert.Equal(t, configOut, len(warnings) > 0, warnings)
	}
}

func TestSkippedSANWorksInTheResolvedFileOfAnOldRelease(t *testing.T) {
	const version = "3.5.35"
	c, _, err := load(t, "", []Flag{{skipSANFlag, "true"}}, "ETCD_DATA_DIR=/data")
	require.NoError(t, err)
	_, err = c.CheckVersion(version, Launch{ConfigOut: true})
	require.NoError(t, err)
	resolved, err := c.ResolvedFile(Handoff{})
	require.NoError(t, err)
	c, _, err = load(t, string(resolved), nil /* flags */)
	require.NoError(t, err)

	warnings, err := c.CheckVersion(version, Launch{})

	require.NoError(t, err)
	assert.Empty(t, warnings)
	assert.True(t, c.PeerTLS.SkipClientSAN)
}

func TestHintsNameTheReleasesThatReadAKey(t *testing.T) {
	file := filepath.Join(t.TempDir(), "etcd.yaml")
	require.NoError(t, os.WriteFile(file, []byte(static+stableSkipSANFlag+": true\n"), 0o600))

	c, err := Read(file, []Flag{{skipSANFlag, "true"}}, nil /* environ */)

	require.NoError(t, err)
	require.Len(t, c.Objections, 2)
	assert.Equal(t, []string{"it belongs to peer-transport-security, as skip-client-san-verification (from etcd 3.6 on)"},
		exit.Describe(c.Objections[0].Err).Hints)
	assert.Equal(t, []string{"put it into the file (only in etcd 3.6), or remove it"}, exit.Describe(c.Objections[1].Err).Hints)
}
