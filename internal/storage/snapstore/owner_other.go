//go:build !unix

package snapstore

import "os"

// giveToOwnerOf does nothing: only Unix has root.
func giveToOwnerOf(string, *os.File) {}
