// Command blocks prints the sh blocks of the page on its standard input, for shell scripts. Each block
// is its name, a newline, its text and a NUL.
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
