package exit_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/etcdinit/etcdinit/internal/testkit/golden"
)

// variable stands for a part of a first line that is known only at run time.
const variable = "…"

// TestReasons lists every reason in the source of internal/ with the constant text of its first line,
// so that a review sees a new reason and each change of wording. It checks the length of that text.
// Package diagnosis renders its messages in full.
func TestReasons(t *testing.T) {
	packages := map[string][]*ast.File{}
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err == nil {
			packages[file.Name.Name] = append(packages[file.Name.Name], file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	values := declaredReasons(t)
	for name, files := range packages {
		for _, literal := range comparedLiterals(files) {
			t.Errorf("%s: a reason is compared with %s, and not with a constant", name, literal)
		}
		findMessages(files, func(reason, msg ast.Expr) {
			text := constantText(msg)
			if n := utf8.RuneCountInString(strings.ReplaceAll(text, variable, "")); n > 100 {
				t.Errorf("%s: a first line of %d characters: %s", name, n, text)
			}
			if reason == nil {
				return
			}
			if r, ok := values[lastName(reason)]; !ok {
				t.Errorf("%s: the reason %s is not a constant of reasons.go", name, types.ExprString(reason))
			} else {
				lines = append(lines, fmt.Sprintf("%-32s %-12s %s\n", r, name, text))
			}
		})
	}
	slices.Sort(lines)
	got := strings.Join(slices.Compact(lines), "")
	const path = "testdata/reasons.golden"
	if golden.Update() {
		if err = os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(path); err != nil || string(want) != got {
		t.Errorf("the reasons differ from %s (%v): run make generate, and review the difference", path, err)
	}
}

func TestDocumentedReasons(t *testing.T) {
	page, err := os.ReadFile("../../../docs/troubleshooting.md")
	if err != nil {
		t.Fatal(err)
	}
	reasons := declaredReasons(t)
	if len(reasons) == 0 {
		t.Error("found no reason")
	}
	for _, reason := range reasons {
		if !strings.Contains(string(page), "`"+reason+"`") {
			t.Errorf("docs/troubleshooting.md lacks the reason %s", reason)
		}
	}
}

// declaredReasons returns the value of each constant by its name.
func declaredReasons(t *testing.T) map[string]string {
	t.Helper()
	source, err := os.ReadFile("reasons.go")
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]string{}
	for _, m := range regexp.MustCompile(`(\w+) +Reason = "(.+)"`).FindAllStringSubmatch(string(source), -1) {
		values[m[1]] = m[2]
	}
	return values
}

// comparedLiterals returns the string literals that are compared with a reason. A typo in one would compile.
func comparedLiterals(files []*ast.File) (literals []string) {
	isReason := regexp.MustCompile(`^(exit\.ReasonOf\(.*\)|reason|\w+\.Reason)$`)
	compare := func(x, y ast.Expr) {
		if l, ok := y.(*ast.BasicLit); ok && x != nil && l.Value != `""` && isReason.MatchString(types.ExprString(x)) {
			literals = append(literals, l.Value)
		}
	}
	for _, file := range files {
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BinaryExpr:
				if n.Op == token.EQL || n.Op == token.NEQ {
					compare(n.X, n.Y)
				}
			case *ast.SwitchStmt:
				for _, statement := range n.Body.List {
					if clause, ok := statement.(*ast.CaseClause); ok && len(clause.List) > 0 {
						compare(n.Tag, clause.List[0])
					}
				}
			}
			return true
		})
	}
	return literals
}

// findMessages calls found with the reason and the first line of each message of a package. Either may
// be nil. It knows four forms: a literal of exit.Error or exit.Message, assignments to the fields, a
// call of a function with a parameter named reason, and a return from a function with such a result.
func findMessages(files []*ast.File, found func(reason, msg ast.Expr)) {
	visit := func(root ast.Node, f func(ast.Node)) {
		ast.Inspect(root, func(n ast.Node) bool { f(n); return true })
	}
	parameters := map[string][]string{}
	for _, file := range files {
		visit(file, func(n ast.Node) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				parameters[n.Name.Name] = fieldNames(n.Type.Params)
				results := fieldNames(n.Type.Results)
				visit(n, func(inner ast.Node) {
					if ret, ok := inner.(*ast.ReturnStmt); ok && file.Name.Name == "exit" {
						report(results, ret.Results, found)
					}
				})
			case *ast.AssignStmt:
				if f, ok := n.Rhs[0].(*ast.FuncLit); ok {
					parameters[lastName(n.Lhs[0])] = fieldNames(f.Type.Params)
				}
			}
		})
	}
	for _, file := range files {
		visit(file, func(n ast.Node) {
			var names []string
			var values []ast.Expr
			switch n := n.(type) {
			case *ast.CompositeLit:
				for _, element := range n.Elts {
					if kv, ok := element.(*ast.KeyValueExpr); ok && n.Type != nil && strings.HasPrefix(types.ExprString(n.Type), "exit.") {
						names, values = append(names, lastName(kv.Key)), append(values, kv.Value)
					}
				}
			case *ast.BlockStmt:
				reportAssignments(n.List, found)
			case *ast.CaseClause:
				reportAssignments(n.Body, found)
			case *ast.CommClause:
				reportAssignments(n.Body, found)
			case *ast.CallExpr:
				if list := parameters[lastName(n.Fun)]; slices.Contains(list, "reason") {
					names, values = list, n.Args
				}
			}
			report(names, values, found)
		})
	}
}

// reportAssignments takes consecutive assignments as one message, until a name is assigned again.
func reportAssignments(statements []ast.Stmt, found func(reason, msg ast.Expr)) {
	var names []string
	var values []ast.Expr
	flush := func() {
		report(names, values, found)
		names = nil
		values = nil
	}
	for _, statement := range statements {
		a, ok := statement.(*ast.AssignStmt)
		if !ok || len(a.Lhs) != len(a.Rhs) {
			flush()
			continue
		}
		for i, target := range a.Lhs {
			if slices.Contains(names, lastName(target)) {
				flush()
			}
			names = append(names, lastName(target))
			values = append(values, a.Rhs[i])
		}
	}
	flush()
}

// report picks the reason and the first line from named values.
func report(names []string, values []ast.Expr, found func(reason, msg ast.Expr)) {
	var reason, msg ast.Expr
	for i, name := range names[:min(len(names), len(values))] {
		switch name {
		case "Reason", "reason":
			if regexp.MustCompile(`^("[a-z0-9-]+"|(exit\.)?Reason[A-Z]\w+)$`).MatchString(types.ExprString(values[i])) {
				reason = values[i]
			}
		case "Msg", "msg", "format", "cause":
			msg = values[i]
		}
	}
	if reason != nil || slices.Contains(names, "Msg") {
		found(reason, msg)
	}
}

func fieldNames(list *ast.FieldList) (names []string) {
	if list == nil {
		return nil
	}
	for _, field := range list.List {
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
	}
	return names
}

// lastName is the name of an identifier, or the last name of a selector.
func lastName(e ast.Expr) string {
	text := types.ExprString(e)
	return text[strings.LastIndexByte(text, '.')+1:]
}

// constantText is the text of a string expression, with variable in place of all that is not a literal.
func constantText(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return regexp.MustCompile(`%(\[\d])?[a-z]`).ReplaceAllString(text, variable)
		}
	case *ast.BinaryExpr:
		return constantText(e.X) + constantText(e.Y)
	case *ast.CallExpr:
		if types.ExprString(e.Fun) == "fmt.Sprintf" {
			return constantText(e.Args[0])
		}
	}
	return variable
}
