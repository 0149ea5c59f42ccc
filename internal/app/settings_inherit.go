package app

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/app/settings"
)

// The groups of settings that commands name in command.settingsFromHost. Each group lists its members, so that
// a new flag is not inherited until it is added here.

func discoverySettings() []string {
	return []string{"size", "discovery", "dns-server", "resolv-conf", "plugin-dir", "self-ip", "self-name", "interface"}
}

func tlsSettings() []string { return []string{"cacert", "cert", "key", skipVerify} }

// clusterSettings are the settings with which a command finds a running cluster and logs in.
func clusterSettings() []string {
	return slices.Concat(discoverySettings(), tlsSettings(), settings.LoginFlagNames(), []string{"endpoints"})
}
