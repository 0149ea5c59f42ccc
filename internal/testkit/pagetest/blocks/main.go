// Command blocks reads a Markdown page from standard input and prints its sh blocks, for use by shell
// scripts. Each block is printed as its name, a newline, its text and a NUL byte.
package main

import (
	"fmt"
	"io"
	"os"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

func main() {
	page, err := io.ReadAll(os.Stdin)
	if err != nil {
		panic(err)
	}
	for _, b := range pagetest.Parse(string(page)) {
		if b.Info == "sh" {
			fmt.Fprintf(os.Stdout, "%s\n%s\x00", b.Name, b.Text)
		}
	}
}
