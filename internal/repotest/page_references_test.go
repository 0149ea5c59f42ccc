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
