//go:build e2e && linux

// Command floor only makes the file-system calls of a script. No program that writes the same
// bytes with the same syncs can be faster.
//
//	floor SCRIPT DIR
package main

import (
	"fmt"
	"os"

	"github.com/etcdinit/etcdinit/e2e/bench/internal/replay"
)

func main() {
	if err := replay.Run(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "floor:", err)
		os.Exit(1)
	}
}
