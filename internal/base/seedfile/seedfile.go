// Package seedfile defines the file names in a data directory that package seed writes and other
// packages mention in messages. They are part of the stored format.
package seedfile

// The names are relative to the data directory.
const (
	Metadata      = "member/etcdinit-seed.json"
	DiskIDDir     = ".etcdinit-disk"
	RemovalNote   = ".etcdinit-removal.json"
	OldDataPrefix = "etcdinit-before-rebirth-" // The old cluster's ID follows.
)

// PluginDirPrefix begins the name of a plugin's temporary working directory, which is in the data directory if
// TMPDIR points there.
const PluginDirPrefix = "etcdinit-plugin-"
