package systemd_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// etcdinit cannot reach a particular member through a client URL that all members share.
func TestKeptClientURLsMustBeSeparate(t *testing.T) {
	keepsURL := regexp.MustCompile("keep [^.]*(`advertise-client-urls`|advertised URLs)")
	for _, anchor := range []string{"configure-etcd", "with-tls", "without-dns-records"} {
		text := strings.Join(strings.Fields(pagetest.ReadSection(t, "../../docs/add-to-unit.md#"+anchor).Text), " ")
		assert.Regexp(t, keepsURL, text)
		assert.Contains(t, text, "a separate URL for each member", anchor)
	}
}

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
