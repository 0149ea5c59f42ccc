package systemd_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

const debianSteps = "With Debian's package"

// A listen URL could turn the reader's TLS off or open a private port, and a user could lock etcd out of its data.
func TestLinesForTheReadersUnitSetNoListenerOrUser(t *testing.T) {
	setting := regexp.MustCompile(`(?im)^[^#\n]*listen[-_][a-z_-]+urls.*|^\s*(User|Group|DynamicUser)=.*`)
	copied := map[string]string{}
	for path, unit := range etcdUnits(t) {
		if strings.HasSuffix(path, ".conf") {
			copied[path] = unit
		}
	}
	for _, path := range glob(t, "README.md", "../../docs/add-to-unit.md", "../../docs/hosts/*.md") {
		for _, block := range pagetest.Read(t, path).Blocks {
			if block.Heading != debianSteps { // These steps replace the package's own cluster.
				copied[path] += block.Text + "\n"
			}
		}
	}
	assert.Contains(t, copied, "../../docs/add-to-unit.md")
	for path, text := range copied {
		for _, line := range setting.FindAllString(text, -1) {
			t.Errorf("%s replaces a setting of the reader: %s", path, line)
		}
	}
}

// The manual puts a join's and a restore's settings into etcdinit.env, so each drop-in that it shows must load that file.
func TestDropInsOnPagesLoadTheSettings(t *testing.T) {
	const want = "\nEnvironmentFile=-/etc/etcd/etcdinit.env\n"
	checked := 0
	for _, path := range glob(t, "../../docs/add-to-unit.md", "../../docs/hosts/README.md") {
		for _, block := range pagetest.Read(t, path).Blocks {
			if startsEtcd(block.Text) {
				checked++
				assert.Contains(t, block.Text, want, "%s, %s", path, block.Heading)
			}
		}
	}
	assert.NotZero(t, checked)
}

// A member that waits for a restore in place must not give up while the reader restarts the others.
func TestDropInsOnPagesWaitWithoutLimit(t *testing.T) {
	for _, path := range glob(t, "../../docs/add-to-unit.md", "../../docs/hosts/README.md") {
		dropIn := pagetest.Read(t, path).All("ini")[0].Text
		assert.Regexp(t, `(ETCDINIT_TIMEOUT|--timeout)=0\s`, dropIn, path)
		assert.Contains(t, dropIn, "TimeoutStartSec=infinity", path)
	}
}
