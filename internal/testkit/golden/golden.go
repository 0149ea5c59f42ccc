// Package golden has the switch with which tests rewrite the generated files that they compare with.
// A test that uses it must be listed in the Makefile's target generate.
package golden

import "os"

// Update reports whether tests rewrite their generated files. "make generate" sets the variable.
func Update() bool { return os.Getenv("UPDATE_GENERATED") == "1" }
