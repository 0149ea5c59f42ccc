package main

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestArguments(t *testing.T) {
	root := fstest.MapFS{
		"a/a_test.go": {Data: []byte(`package a
			func TestDirect(t *testing.T)     { ci.OnlyIn(t, ci.Crash) }
			func TestByHelper(t *testing.T)   { t.Run("", disk{}.crash) }
			func TestOtherStage(t *testing.T) { ci.AlsoIn(ci.Slow) }
			func TestOnlyAsks(t *testing.T)   { _ = ci.In(ci.Crash) }`)},
		"a/helper_test.go": {Data: []byte("package a; func (disk) crash(*testing.T) { ci.AlsoIn(ci.Crash) }")},
		"b/b_test.go":      {Data: []byte("package b; func TestUndeclared(*testing.T) { crash() }")},
	}
	got, err := arguments(root, "crash")
	require.NoError(t, err)
	assert.Equal(t, []string{"-run=^(TestByHelper|TestDirect)$", "./a"}, got)

	_, err = arguments(root, "matrix")
	assert.ErrorContains(t, err, `no test declares the stage "matrix"`)
}

// A test would run nowhere if its stage ignored declarations, or if it had the build tag e2e and no
// declaration, in a package that the stage scenarios does not test.
func TestEveryTestHasAStage(t *testing.T) {
	root := os.DirFS("../..")
	read := func(name string) string {
		text, err := fs.ReadFile(root, name)
		require.NoError(t, err)
		return string(text)
	}
	script := func(stage string) string {
		_, rest, _ := strings.Cut(read(".ci/stages"), "\nstage_"+stage+"() {")
		body, _, _ := strings.Cut(rest, "\nstage ")
		return body
	}
	packages, err := readPackages(root)
	require.NoError(t, err)
	require.Contains(t, packages, "e2e")
	for dir, p := range packages {
		var declared []string
		for stage := range p.declarers {
			declared = append(declared, p.testsIn(stage)...)
			if stage != "generate" {
				assert.Contains(t, script(stage), "declared_tests", "a test in %s declares the stage %s", dir, stage)
			}
		}
		if strings.HasPrefix(dir+"/", "e2e/") || strings.Contains(script("scenarios"), " ./"+dir+" ") {
			continue
		}
		names, err := fs.Glob(root, strings.TrimPrefix(dir+"/*_test.go", "./"))
		require.NoError(t, err)
		for _, name := range names {
			if source := read(name); strings.HasPrefix(source, "//go:build e2e") {
				for _, test := range regexp.MustCompile(`(?m)^func (Test\w*)`).FindAllStringSubmatch(source, -1) {
					assert.Contains(t, declared, test[1], "no stage runs this test in %s: call ci.AlsoIn", name)
				}
			}
		}
	}
}
