// Command stagetests prints the arguments with which go test runs the tests that declare a stage with
// ci.OnlyIn or ci.AlsoIn: a -run flag, and the packages. It must run in the project's root.
//
//	stagetests STAGE
//
// A test that calls lengthy.Cases belongs to the stage slow. For "make generate", a test that uses the
// package golden belongs to "generate".
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "stagetests:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: stagetests STAGE")
	}
	selection, err := arguments(os.DirFS("."), args[0])
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(os.Stdout, strings.Join(selection, " "))
	return err
}

func arguments(root fs.FS, stage string) ([]string, error) {
	packages, err := readPackages(root)
	if err != nil {
		return nil, err
	}
	var tests, dirs []string
	for _, dir := range slices.Sorted(maps.Keys(packages)) {
		if found := packages[dir].testsIn(stage); len(found) > 0 {
			tests = append(tests, found...)
			dirs = append(dirs, "./"+dir)
		}
	}
	if len(tests) == 0 {
		return nil, fmt.Errorf("no test declares the stage %q", stage)
	}
	return append([]string{"-run=^(" + strings.Join(tests, "|") + ")$"}, dirs...), nil
}
