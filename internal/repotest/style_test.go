package repotest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"
)

const (
	fieldInHeader  = "assign the field or element before the if or switch, not in its header"
	mixedOperators = "add parentheses where && and || mix, or name the parts of the condition"
	severalValues  = "assign each value in a statement of its own"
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

		"a, b := 1, f()":                    severalValues,
		"s.a, s.b = x.a, y.b":               severalValues,
		"a, b, c = u.a, u.b, u.c":           severalValues,
		"if a, b := f(), g(); a == b {}":    severalValues,
		"a, b := f()":                       "",
		"s[i], s[j] = s[j], s[i]":           "",
		"a, b = b, a+b":                     "",
		"host, port := u.Host, u.Port()":    "",
		"head, rest := s[0], s[1:]":         "",
		"for i, j := 0, n; i < j; i++ {}":   "",
		"for ; i < j; i, j = i+1, j-1 {}":   "",
		"for i := 0; ; i++ { a, b = 1, 2 }": severalValues,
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
	// A clause of a for loop has room for only one statement.
	loopClauses := map[ast.Stmt]bool{}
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
		case *ast.ForStmt:
			loopClauses[n.Init] = true
			loopClauses[n.Post] = true
		case *ast.AssignStmt:
			check(len(n.Rhs) > 1 && !loopClauses[n] && !isSwap(n) && !isPair(n), severalValues)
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

// isSwap reports whether a value depends on an earlier target, so that the assignment cannot be split.
func isSwap(a *ast.AssignStmt) bool {
	targets := map[string]bool{}
	for i, value := range a.Rhs {
		for node := range ast.Preorder(value) {
			if e, ok := node.(ast.Expr); ok && targets[types.ExprString(e)] {
				return true
			}
		}
		targets[types.ExprString(a.Lhs[i])] = true
	}
	return false
}

// isPair reports whether a assigns two parts of one value, such as u.Host and u.Port.
func isPair(a *ast.AssignStmt) bool {
	whole := partOf(a.Rhs[0])
	return len(a.Rhs) == 2 && whole != "" && whole == partOf(a.Rhs[1])
}

// partOf returns the value of which e is a field, a getter, an element or a slice, or "".
func partOf(e ast.Expr) string {
	if call, ok := e.(*ast.CallExpr); ok && len(call.Args) == 0 {
		e = call.Fun
	}
	switch e := e.(type) {
	case *ast.SelectorExpr:
		return types.ExprString(e.X)
	case *ast.IndexExpr:
		return types.ExprString(e.X)
	case *ast.SliceExpr:
		return types.ExprString(e.X)
	}
	return ""
}
