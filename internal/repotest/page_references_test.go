package repotest

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestMessagesAndCommentsNameExistingHeadings(t *testing.T) {
	enterRoot(t)
	reference := regexp.MustCompile(`"([A-Z][^"\\\n]+)\\?" in (?:docs/|the manual's )([\w/-]+\.md)`)
	checked := 0
	for _, name := range files(t) {
		if strings.Contains(name, "/testdata/") {
			continue
		}
		for _, match := range reference.FindAllStringSubmatch(read(t, name), -1) {
			checked++
			hasHeading := strings.Contains(read(t, path.Join("docs", match[2])), "# "+match[1]+"\n")
			assert.True(t, hasHeading, "%s names %s, which has no such heading", name, match[0])
		}
	}
	assert.NotZero(t, checked)
}

// An installed program or chart can be older than the manual that its user reads.
func TestPagesKeepTheTitlesOfReleasedMessages(t *testing.T) {
	enterRoot(t)
	for page, titles := range map[string][]string{
		"docs/backup.md":                {"Restore", "Go back to a snapshot", "Give up a restore in place"},
		"docs/operations-kubernetes.md": {"A volume is lost", "Go back to a snapshot"},
		"docs/hosts/kubeadm.md":         {"Add the prefix"},
	} {
		for _, title := range titles {
			assert.Contains(t, read(t, page), `"`+title+`"`, page)
		}
	}
}
