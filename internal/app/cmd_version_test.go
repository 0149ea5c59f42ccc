package app

import (
	"runtime/debug"
	"testing"
)

func TestBuiltRevision(t *testing.T) {
	const commit = "0123456789abcdef0123456789abcdef01234567"
	clone := func(modified string) debug.BuildInfo {
		return debug.BuildInfo{Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: commit}, {Key: "vcs.modified", Value: modified}}}
	}
	module := func(version string) debug.BuildInfo { return debug.BuildInfo{Main: debug.Module{Version: version}} }
	for name, c := range map[string]struct {
		info debug.BuildInfo
		want string
	}{
		"a clone":                 {clone("false"), commit},
		"a changed clone":         {clone("true"), commit + "-dirty"},
		"a commit before any tag": {module("v0.0.0-20260102030405-0123456789ab"), commit[:12]},
		"a commit after a tag":    {module("v1.2.4-0.20260102030405-0123456789ab"), commit[:12]},
		"a tag":                   {module("v1.2.3"), ""},
		"an archive":              {module("(devel)"), ""},
	} {
		if got := builtRevision(&c.info); got != c.want {
			t.Errorf("%s: the revision is %q, want %q", name, got, c.want)
		}
	}
}
