package app

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"

	"github.com/urfave/cli/v2"
)

// serverModule is the etcd whose packages write the seed.
const serverModule = "go.etcd.io/etcd/server/v3"

type versions struct {
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"`
	Etcd     string `json:"etcd"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// readVersions takes from the build information what the arguments leave empty.
func readVersions(version, revision string) versions {
	v := versions{
		Version: cmp.Or(version, "(devel)"), Revision: revision, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH,
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return v
	}
	if version == "" && info.Main.Version != "" {
		v.Version = info.Main.Version
	}
	if revision == "" {
		v.Revision = builtRevision(info)
	}
	for _, dep := range info.Deps {
		if dep.Path == serverModule {
			v.Etcd = dep.Version
		}
	}
	return v
}

// builtRevision returns the commit that the Go command has recorded, or "" if there is none.
func builtRevision(info *debug.BuildInfo) string {
	var commit, suffix string
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			suffix = "-dirty"
		}
	}
	if commit != "" {
		return commit + suffix
	}
	// After "go install …@main", only the module's pseudo-version has the commit.
	if m := regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`).FindStringSubmatch(info.Main.Version); m != nil {
		return m[1]
	}
	return ""
}

func (a *app) versionCommand() command {
	return command{
		name:             "version",
		usage:            "print the version",
		description:      "Prints the version of etcdinit and of the etcd Go module that it uses to seed data directories.",
		flags:            []cli.Flag{outputFlag()},
		ignoresVariables: true,
		run: func(*cli.Context) error {
			v := readVersions(a.Version, a.Revision)
			return a.print(v, fmt.Sprintf("etcdinit version: %s\nRevision: %s\netcd module: %s\nGo version: %s\nPlatform: %s",
				v.Version, cmp.Or(v.Revision, "unknown (built without its repository)"), v.Etcd, v.Go, v.Platform))
		},
	}
}
