package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// testPackage describes the functions and methods in a directory's test files. It knows them only by
// name, so an ambiguous name can add a test to a stage, but never removes one.
type testPackage struct {
	declarers map[string][]string // for each stage, the functions that declare it
	users     map[string][]string // for each identifier, the functions that contain it
}

// readPackages returns the packages by directory. It ignores build tags.
func readPackages(root fs.FS) (map[string]*testPackage, error) {
	packages := map[string]*testPackage{}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && (entry.Name()[0] == '.' || entry.Name() == "testdata"):
			return fs.SkipDir
		case !strings.HasSuffix(name, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		dir := path.Dir(name)
		if packages[dir] == nil {
			packages[dir] = &testPackage{declarers: map[string][]string{}, users: map[string][]string{}}
		}
		for _, declaration := range file.Decls {
			if function, ok := declaration.(*ast.FuncDecl); ok {
				packages[dir].add(function)
			}
		}
		return nil
	})
	return packages, err
}

func (p *testPackage) add(function *ast.FuncDecl) {
	ast.Inspect(function, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.Ident:
			p.users[node.Name] = append(p.users[node.Name], function.Name.Name)
		case *ast.CallExpr:
			if stage := declaredStage(node); stage != "" {
				p.declarers[stage] = append(p.declarers[stage], function.Name.Name)
			}
		}
		return true
	})
}

// declaredStage returns "" if the call is not a declaration.
func declaredStage(call *ast.CallExpr) string {
	switch types.ExprString(call.Fun) {
	case "ci.OnlyIn", "ci.AlsoIn":
		constant := types.ExprString(call.Args[len(call.Args)-1])
		return strings.ToLower(strings.TrimPrefix(constant, "ci."))
	case "lengthy.Cases":
		return "slow"
	case "golden.Update", "golden.Compare", "golden.CompareSet":
		return "generate"
	}
	return ""
}

// testsIn returns the tests that declare a stage, directly or through helpers.
func (p *testPackage) testsIn(stage string) []string {
	var tests []string
	seen := map[string]bool{}
	for queue := slices.Clone(p.declarers[stage]); len(queue) > 0; queue = queue[1:] {
		function := queue[0]
		if seen[function] {
			continue
		}
		seen[function] = true
		queue = append(queue, p.users[function]...)
		if strings.HasPrefix(function, "Test") {
			tests = append(tests, function)
		}
	}
	slices.Sort(tests)
	return tests
}
