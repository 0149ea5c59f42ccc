package systemd_test

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

func TestCleanUpNamesEveryInstalledFile(t *testing.T) {
	const manual = "../../docs/install-systemd.md"
	cleanUp := pagetest.ReadSection(t, manual+"#clean-up").Text
	for _, page := range []string{manual, "../../docs/backup.md"} {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		files := regexp.MustCompile(`/etc/etcd/(\w[\w.-]*\w)`).FindAllStringSubmatch(string(text), -1)
		require.NotEmpty(t, files, page)
		for _, file := range files {
			assert.Regexp(t, "`"+regexp.QuoteMeta(file[1])+"\\*?`", cleanUp, page)
		}
	}
}
