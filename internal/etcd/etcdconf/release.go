package etcdconf

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/suggest"
)

const retention, compactionMode = "auto-compaction-retention", "auto-compaction-mode"

// Launch describes how etcd will get its configuration.
type Launch struct {
	// Command and Environ are etcd's command line and environment. Only exec sets them.
	Command, Environ []string
	// ConfigOut is true if the resolved configuration is written to a file.
	ConfigOut bool
}

// CheckVersion finds the problems that are known before discovery. version is that of the etcd that
// will run, or "" if it is unknown. A problem that depends on an unknown version is a warning.
//
// It adds an objection for a flag that this etcd lacks, and for a setting that the handoff cannot
// replace. The error is for a launch in which etcd would get other settings than the given ones.
func (c *Config) CheckVersion(version string, l Launch) (warnings []string, err error) {
	if len(l.Command) > 0 {
		if _, _, err := c.Exec(Handoff{Restart: true}, l.Command, l.Environ, os.DevNull); err != nil {
			return nil, err
		}
		if c.Objections.Refusal(Misleading) == nil { // otherwise it could repeat an objection in other words
			_, err := ExecArgs(Handoff{}, l.Command, os.DevNull)
			c.Objections.Add(Misleading, err)
		}
	}
	if l.ConfigOut || (len(l.Command) > 0 && c.File != "") {
		_, err := c.Resolved(Handoff{})
		if err != nil && c.File == "" {
			return nil, err
		}
		c.Objections.Add(Misleading, err)
	}
	v := &versionCheck{Config: c, version: version}
	v.minor, _ = Minor(version)
	if parts := strings.Split(version, "."); len(parts) > 2 {
		v.patch, err = strconv.Atoi(strings.TrimSuffix(parts[2], strings.TrimLeft(parts[2], digits)))
		v.patchKnown = err == nil
	}
	v.checkFlags(l.Command)
	if c.File != "" {
		c.Objections.Add(Fatal, v.checkOwnFile())
	} else if l.ConfigOut {
		if err := v.checkFileFromFlags(); err != nil {
			return nil, err
		}
	}
	return v.warnings, nil
}

// versionCheck compares a configuration with one release of etcd.
type versionCheck struct {
	*Config
	version      string
	minor, patch int // minor is 0 if the version is unknown
	patchKnown   bool
	warnings     []string
}

func (v *versionCheck) warnf(format string, args ...any) {
	v.warnings = append(v.warnings, fmt.Sprintf(format, args...))
}

// newerThanTable reports whether the release may have flags that were backported after the
// release from which the table was made.
func (v *versionCheck) newerThanTable() bool {
	if !v.patchKnown {
		return v.minor == 4
	}
	return v.patch > map[int]int{4: 23, 5: 35, 6: 16, 7: 3}[v.minor]
}

// checkFlags objects to each flag on which etcd would exit. Variables do not matter here, because etcd
// ignores unknown ones.
func (v *versionCheck) checkFlags(command []string) {
	all, _ := arguments(command)
	for _, a := range all {
		k := allKeys()[a.Name]
		switch {
		case isFlagWithoutKey(a.Name):
		case k.flagSince == 0:
			v.checkUnknownFlag(a.Name)
		case !v.canJudge(a.Name), k.flagSince <= v.minor && v.minor <= k.flagUntil:
		case k.flagSince == v.minor+1 && v.newerThanTable():
			v.warnf("--%s is a flag of etcd 3.%d. etcd %s exits unless the flag was backported", a.Name, k.flagSince, v.version)
		default:
			v.Objections.Add(Fatal, withHint(invalidf("etcd %s has no flag --%s", v.version, a.Name), "remove it from etcd's command line",
				fmt.Sprintf("the flag exists in etcd 3.%d to 3.%d", k.flagSince, k.flagUntil)))
		}
	}
}

// checkUnknownFlag examines a flag that no release in the table has. A newer etcd may have it, so it is
// an objection only if it looks like a misspelling, or if it may be meant as the data directory.
func (v *versionCheck) checkUnknownFlag(name string) {
	flags := slices.DeleteFunc(sortedKeys(allKeys()), func(flag string) bool { return allKeys()[flag].flagSince == 0 })
	right := suggest.Closest(name, append(flags, "config-file"))
	unknown := invalidf("--%s is not a known flag of etcd", name)
	switch {
	case right != "" && v.canJudge(name):
		v.Objections.Add(Fatal, withHint(invalidf("etcd %s has no flag --%s", v.version, name), "did you mean --"+right+"?"))
	case severityIfLost(right) == Misleading:
		v.Objections.AddLost(right, withHint(unknown, "did you mean --"+right+"?"))
	case v.DefaultDataDir:
		v.Objections.AddLost("data-dir", withHint(unknown, "correct the flag, or set data-dir",
			"without a data-dir, the data directory is "+v.DataDir))
	case v.canJudge(name):
		v.warnf("--%s is not a known flag of etcd %s. etcd exits if it lacks the flag", name, v.version)
	}
}

// canJudge reports whether the table shows what etcd does with a flag. That needs a known release, and
// a flag that reaches etcd. Exec removes the discovery flags.
func (v *versionCheck) canJudge(flag string) bool {
	return oldestMinor <= v.minor && v.minor <= NewestMinor && !strings.HasPrefix(flag, "discovery")
}

// isFlagWithoutKey reports whether etcd accepts a flag that is not in the table. Most of these are
// obsolete, and etcd ignores them. It also ignores --config, but that may be meant as --config-file.
func isFlagWithoutKey(flag string) bool {
	return slices.Contains(append(ObsoleteFlags(), "config-file", "version", "help", "h", "force", "snapshot"), flag)
}

// fileSince returns the first release that reads a key from a file as Resolved writes it, if an
// earlier release already has the flag.
func (k key) fileSince() (minor, patch int, late bool) {
	if k.kind == list && strings.Contains(k.flag, "-cert-allowed-") {
		return 5, 15, true // 3.5.14 reads one text instead of a sequence
	}
	return k.since, 0, k.flagSince > 0 && k.flagSince < k.since
}

// checkFileFromFlags refuses a setting that would be lost when flags become a file.
func (v *versionCheck) checkFileFromFlags() error {
	for _, flag := range sortedKeys(v.settings) {
		k := allKeys()[flag]
		place := v.place(flag)
		minor, patch, late := k.fileSince()
		switch {
		case !late || !v.goesToFile(flag) || (k.kind == boolean && !v.enabled(flag)):
		case v.minor == 0, v.minor == minor && patch > 0 && !v.patchKnown:
			v.warnf("%s has no effect in the file of --config-out before etcd 3.%d.%d. Set --etcd-version to check this", place, minor, patch)
		case v.minor < minor, v.minor == minor && v.patch < patch:
			return withHint(invalidf("--config-out would lose %s", place), "use --env-file or exec instead of --config-out",
				fmt.Sprintf("etcd %s does not read %s from a file; 3.%d.%d does", v.version, k.yamlPath(), minor, patch))
		}
	}
	return nil
}

// checkOwnFile reports keys of the user's file that do not work as written in etcd 3.4 and 3.5.
func (v *versionCheck) checkOwnFile() error {
	if v.minor > 5 {
		return nil
	}
	// 3.5.14 is the first release whose file has the keys for allowed certificates.
	tooOld := v.minor == 4 || (v.patchKnown && v.patch < 14)
	for _, flag := range sortedKeys(v.settings) {
		if tooOld && strings.Contains(flag, "-cert-allowed-") && v.settings[flag].value != "" {
			v.warnf("%s is not enforced: etcd %s does not read it from a file", v.place(flag), v.version)
		}
	}
	s := v.settings[retention]
	if s.value == "" || v.settings[compactionMode].value != "" {
		return nil
	}
	const hint = "add auto-compaction-mode: periodic"
	hours, _ := strconv.Atoi(s.value)
	period, _ := time.ParseDuration(s.value)
	switch {
	case hours > 0:
		v.warnf("%s has no effect in etcd 3.4 and 3.5 without a mode; %s", s.place, hint)
	case period != 0 && v.minor == 0:
		v.warnf("%s makes etcd 3.4 and 3.5 exit without a mode; %s", s.place, hint)
	case period != 0:
		return withHint(invalidf("%s needs a mode in etcd %s", s.place, v.version), hint)
	}
	return nil
}

// enabled reports whether a boolean setting is given and true.
func (c *Config) enabled(flag string) bool {
	on, err := strconv.ParseBool(c.settings[flag].value)
	return err == nil && on
}

// EnableV2 reports whether the configuration sets enable-v2 to true. Only 3.4 and 3.5 have it.
func (c *Config) EnableV2() bool { return c.enabled("enable-v2") }

// SkipsV2Check reports whether etcd 3.6 is told to start although there are v2 keys.
func (c *Config) SkipsV2Check() bool {
	return c.settings["v2-deprecation"].value == "write-only-skip-check"
}

// NextClusterVersionCompatible reports whether etcd 3.4 is allowed to open the data of 3.5.
func (c *Config) NextClusterVersionCompatible() bool {
	return c.enabled("next-cluster-version-compatible")
}

// DataVariables returns the settings that a temporary etcd needs to open this member's data and to
// apply its log as the member would. They are variables, because etcd ignores those that it does not
// know, but exits on an unknown flag. The quota is left to the caller.
// max-request-bytes and max-txn-ops are not needed, because they limit only new requests.
func (c *Config) DataVariables() []string {
	var environ []string
	for _, flag := range []string{
		"max-learners", "v2-deprecation", "next-cluster-version-compatible", // checked when the data is opened
		"bcrypt-cost", "experimental-enable-lease-checkpoint", "experimental-enable-lease-checkpoint-persist", "feature-gates", // used by apply
	} {
		value := c.settings[flag].value
		if flag == "feature-gates" {
			value = strings.Join(slices.DeleteFunc(strings.Split(value, ","), func(gate string) bool {
				return !strings.HasPrefix(strings.TrimSpace(gate), "LeaseCheckpoint")
			}), ",")
		}
		if value != "" {
			environ = append(environ, variable(flag)+"="+value)
		}
	}
	return environ
}
