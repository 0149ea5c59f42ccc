// Package run calls a plugin once, as section 2 of the contract in plugins/README.md requires. It
// does not parse the response. The package only forwards to the code that etcdinit itself uses.
//
// Deprecated: Use discovery/execplugin to call a plugin, and plugins/plugintest to test one.
package run
