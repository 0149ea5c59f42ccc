//go:build e2e

package flags_test

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// The patterns of this file match cases as MINOR/FLAG/SHAPE.

// isException reports whether a case is not compared.
func isException(name string) bool {
	return matches(name,
		// The handoff replaces these settings. Discovery is over when etcd starts, and the members are in its data.
		`/(discovery.*|initial-cluster|initial-cluster-state)/`,
		// The handoff fills these settings in.
		`/(name|advertise-client-urls)/empt`,
		// etcdinit never passes this flag on. It would make each member a cluster of its own.
		`/force-new-cluster/`,
		// --log-format is etcdinit's own flag. Only the variable reaches etcd.
		`/log-format/(usual|empty|emptied|repeated|two_words|unreadable)$`,
		// etcdinit parses these flags for its own use, so an unreadable value is status 20 at every start.
		`/(log-level|(peer-)?auto-tls|(peer-)?client-cert-auth|.*-san-verification)/unreadable$`,
		// No file can have these flags, whatever their value is.
		`/raft-.*-timeout/unreadable`,
		// Half of a key pair is status 20 on an empty disk. The file has the same half, and etcd may exit only
		// when it serves.
		`/(cert|key|(peer-)?client-cert|(peer-)?client-key)-file/empt`,
		// The same holds if the half is in a variable that this release ignores.
		`^3\.4/(peer-)?client-(cert|key)-file/variable$`,
		// 3.4 exits on a repeated URL and on an empty level. The file gets what later releases make of them.
		`^3\.4/(.*-urls/listed_twice|log-level/empt)`,
		// 3.4 accepts only one value here. The file has the same values, so etcd exits with it too.
		`^3\.4/log-output/list$`,
		// The table knows only minors, and 3.4 got this flag after the pinned release.
		`^3\.4/next-cluster-version-compatible/usual$`,
		// etcd joins both values to one that it does not know.
		`/v2-deprecation/repeated$`,
		// A started etcd would listen on this machine's default ports.
		`^3\.4/listen-(peer|client)-urls/empty$`,
	)
}

// startsWithFile reports whether etcd starts with the file although it exits with the flag. init still
// refuses an empty disk, and warns a member with data.
func startsWithFile(name string) bool {
	return matches(name,
		// The handoff replaces the value with the member's own.
		`/(initial-advertise-peer|advertise-client)-urls/unreadable`,
		// These settings are left out of the file. The proxy is off, and the timeouts have no key.
		`/(proxy.*|raft-.*-timeout)/`,
		// etcd does not check this key.
		`/v2-deprecation/`,
	)
}

// mayBeRefused reports whether no file can carry a flag. The revocation lists need a known release.
func mayBeRefused(flag string, knownRelease bool) bool {
	return matches(flag, `^raft-.*-timeout$`) || (!knownRelease && matches(flag, `-crl-file$`))
}

func matches(name string, patterns ...string) bool {
	return regexp.MustCompile(strings.Join(patterns, "|")).MatchString(name)
}

// meaning returns a field of a configuration in a form that is equal if the effect is.
func meaning(config effective, field string) string {
	value := config[field]
	compacts := !slices.Contains([]string{"", "0", `"0s"`}, config["AutoCompactionRetention"]+config[startLine+"auto-compaction-retention"])
	switch {
	case isNotCompared(field):
		return ""
	case !compacts && (strings.HasPrefix(field, "AutoCompaction") || strings.HasPrefix(field, startLine+"auto-compaction")):
		return ""
	case strings.HasPrefix(field, "ExperimentalDistributedTracing") && config["ExperimentalEnableDistributedTracing"] != "true":
		return ""
	case field == "Dir":
		return cmp.Or(value, config["Name"]+".etcd")
	case field == "LogLevel":
		return cmp.Or(value, "info")
	case field == "TlsMinVersion":
		return cmp.Or(value, "TLS1.2")
	}
	return value
}

// startLine is the prefix of the fields that a started etcd logs first.
const startLine = "starting an etcd server: "

// isNotCompared reports whether the handoff replaces a field, or whether the field is no setting.
func isNotCompared(field string) bool {
	return matches(field, `^(InitialCluster|ClusterState)$`, `: (initial-cluster|initial-cluster-state|initial-cluster-token)$`,
		`^(FlagsExplicitlySet|ListenMetricsUrlsJSON)$`, `: (ts|caller|member-initialized)$`)
}
