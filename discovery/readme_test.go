package discovery_test

import (
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// TestSourcesInManual checks that the manual has an example of each scheme, and that all are valid.
func TestSourcesInManual(t *testing.T) {
	withoutExample := everything()
	for _, block := range pagetest.Read(t, "../docs/dns.md").All("text source") {
		for source := range strings.FieldsSeq(block.Text) {
			if _, err := everything().Open(source, discovery.Env{}); err != nil {
				t.Errorf("example %s: %v", source, err)
			}
			scheme, _, _ := strings.Cut(source, ":")
			delete(withoutExample, scheme)
		}
	}
	for scheme := range withoutExample {
		t.Errorf("the scheme %s has no example", scheme)
	}
}
