package etcdconf

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// TestKeyThatIsNoText: the YAML library would describe these keys by their Go types.
func TestKeyThatIsNoText(t *testing.T) {
	for _, line := range []string{"name: {{ inventory_hostname }}", "[a]: b", "~: b", "18446744073709551615: b"} {
		_, file, err := load(t, "data-dir: /d\n"+line+"\n", nil)
		require.ErrorContains(t, err, file+":2: ", line)
		assert.ErrorContains(t, err, "key", line)
		assert.NotContains(t, err.Error(), "interface", line)
		assert.NotContains(t, err.Error(), "type", line)
	}
}

func TestIPv4InBrackets(t *testing.T) {
	for flag, value := range map[string]string{
		"listen-client-urls": "http://127.0.0.1:2379,http://[192.0.2.1]:2379",
		"initial-cluster":    "a=http://[192.0.2.1]:2379",
	} {
		c, _, err := load(t, "", []Flag{{"data-dir", "/d"}, {flag, value}})
		if err == nil {
			err = c.Objections.RefusalAtLeast(Harmless)
		}
		if err == nil || !strings.Contains(strings.Join(exit.Describe(err).Hints, "\n"), "remove the brackets: http://192.0.2.1:2379") {
			t.Errorf("%s: got %v", flag, err)
		}
	}
}
