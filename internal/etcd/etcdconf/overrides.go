package etcdconf

import (
	"strconv"
	"strings"
)

// WithoutCorruptCheck returns the overrides that turn etcd's initial corruption check off. There are
// none if it is off already.
func (c *Config) WithoutCorruptCheck() []Flag {
	const flag, gate = "experimental-initial-corrupt-check", "InitialCorruptCheck"
	var overrides []Flag
	if c.enabled(flag) {
		overrides = append(overrides, Flag{flag, "false"})
	}
	gates := strings.Split(c.settings["feature-gates"].value, ",")
	changed := false
	for i, entry := range gates {
		name, value, _ := strings.Cut(entry, "=")
		if on, _ := strconv.ParseBool(strings.TrimSpace(value)); on && strings.TrimSpace(name) == gate {
			gates[i] = gate + "=false"
			changed = true
		}
	}
	if changed {
		overrides = append(overrides, Flag{"feature-gates", strings.Join(gates, ",")})
	}
	return overrides
}

// WithoutStartDefrag returns the overrides that keep etcd from defragmenting at its start. place names
// the setting if it can make etcd defragment a database of this size, and is "" otherwise.
//
// A threshold of 0 gets an override, too. It may come from the previous run's --env-file, and hide the
// threshold that etcd would get without that file.
func (c *Config) WithoutStartDefrag(dbSize int64) (overrides []Flag, place string) {
	for _, flag := range []string{"bootstrap-defrag-threshold-megabytes", "experimental-bootstrap-defrag-threshold-megabytes"} {
		s := c.settings[flag]
		megabytes, err := strconv.ParseInt(s.value, 0, 64)
		if err != nil || megabytes > dbSize>>20 {
			continue
		}
		overrides = append(overrides, Flag{flag, "0"})
		if megabytes > 0 {
			place = s.place
		}
	}
	return overrides, place
}
