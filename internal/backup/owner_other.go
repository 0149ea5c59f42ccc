//go:build !unix

package backup

import "os"

// giveToOwnerOf does nothing: only Unix has root.
func giveToOwnerOf(string, *os.File) {}
