package repotest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
)

const (
	fieldInHeader  = "assign the field or element before the if or switch, not in its header"
	mixedOperators = "add parentheses where && and || mix, or name the parts of the condition"
)

// TestOneThingPerStatement checks the product's code for statements that do several things at once.
// It reads the files of every platform, and those of the plugins that are separate modules.
func TestOneThingPerStatement(t *testing.T) {
	checked := 0
	for _, name := range files(t) {
		isTest := strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "e2e/") || strings.Contains(name, "/testdata/")
		if path.Ext(name) != ".go" || isTest {
			continue
		}
		checked++
		denseStatements(t, name, read(t, name), func(at token.Position, rule string) {
			t.Errorf("%s: %s", at, rule)
		})
	}
	if checked == 0 {
		t.Error("found no Go file")
	}
}

func TestDenseStatements(t *testing.T) {
	for code, want := range map[string]string{
		"if s.n, err = f(); err != nil {}":     fieldInHeader,
		"if a {} else if s.n += 1; s.n > 0 {}": fieldInHeader,
		"if s.n++; s.n > 0 {}":                 fieldInHeader,
		"if m[k] = v; ok {}":                   fieldInHeader,
		"switch *p = f(); {}":                  fieldInHeader,
		"switch s.v = f(); s.v.(type) {}":      fieldInHeader,
		"if n, err = f(); err != nil {}":       "",

		"_ = a && b || c":   mixedOperators,
		"_ = a || b && c":   mixedOperators,
		"_ = (a && b) || c": "",
		"_ = a && (b || c)": "",
	} {
		var got []string
		source := fmt.Sprintf("package p\nfunc _() { %s }", code)
		denseStatements(t, "p.go", source, func(_ token.Position, rule string) { got = append(got, rule) })
		if strings.Join(got, "; ") != want {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}

// denseStatements calls report for each place in source that breaks a rule.
func denseStatements(t *testing.T, name, source string, report func(at token.Position, rule string)) {
	t.Helper()
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		check := func(broken bool, rule string) {
			if broken {
				report(set.Position(node.Pos()), rule)
			}
		}
		switch n := node.(type) {
		case *ast.IfStmt:
			check(assignsField(n.Init), fieldInHeader)
		case *ast.SwitchStmt:
			check(assignsField(n.Init), fieldInHeader)
		case *ast.TypeSwitchStmt:
			check(assignsField(n.Init), fieldInHeader)
		case *ast.BinaryExpr:
			check(n.Op == token.LOR && (isAnd(n.X) || isAnd(n.Y)), mixedOperators)
		}
	}
}

// assignsField reports whether s changes anything but a plain variable.
func assignsField(s ast.Stmt) bool {
	var targets []ast.Expr
	switch s := s.(type) {
	case *ast.AssignStmt:
		targets = s.Lhs
	case *ast.IncDecStmt:
		targets = []ast.Expr{s.X}
	}
	return slices.ContainsFunc(targets, func(target ast.Expr) bool {
		_, isVariable := target.(*ast.Ident)
		return !isVariable
	})
}

func isAnd(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}
