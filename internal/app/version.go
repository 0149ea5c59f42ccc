package app

import (
	"cmp"
	"fmt"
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

// readVersions reads the build information. A version from the linker takes precedence.
func readVersions(linked, revision string) versions {
	v := versions{Version: cmp.Or(linked, "(devel)"), Revision: revision, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return v
	}
	if linked == "" && info.Main.Version != "" {
		v.Version = info.Main.Version
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && v.Revision == "" {
			v.Revision = s.Value
		}
	}
	for _, dep := range info.Deps {
		if dep.Path == serverModule {
			v.Etcd = dep.Version
		}
	}
	return v
}

func (a *app) versionCommand() command {
	return command{
		name:             "version",
		usage:            "print the version",
		description:      "Prints the version of etcdinit and of the etcd module whose packages write the seed.",
		flags:            []cli.Flag{outputFlag()},
		ignoresVariables: true,
		run: func(*cli.Context) error {
			v := readVersions(a.Version, a.Revision)
			return a.print(v, fmt.Sprintf("etcdinit version: %s\nRevision: %s\netcd module: %s\nGo version: %s\nPlatform: %s",
				v.Version, cmp.Or(v.Revision, "unknown (built without its repository)"), v.Etcd, v.Go, v.Platform))
		},
	}
}
