package pagetest

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSectionText(t *testing.T) {
	const (
		first = "## Root's `password`\n```sh\n# comment\n```\n"
		last  = "### Last\ntext\n"
		page  = "# Title\n" + first + last
	)
	assert.Equal(t, first, sectionText(page, "roots-password"))
	assert.Equal(t, last, sectionText(page, "last"))
	assert.Empty(t, sectionText(page, "comment"))
}
