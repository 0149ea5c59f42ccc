package repotest

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/golden"
)

// No test can provoke every field and value, so this one finds their names in the product's source.
func TestFieldsAndValuesInSource(t *testing.T) {
	enterRoot(t)
	// The kubectl plugin has no JSON output. Its structs describe the messages of etcdinit and Kubernetes.
	notProduct := regexp.MustCompile(`^(e2e|tools|cmd/etcdinit-demo|cmd/kubectl-etcdinit)/|` +
		`(^|/)internal/(.*/)?(testkit|\w+test)/|/testdata/|_test\.go$`)
	var fields, values []string
	for _, name := range files(t) {
		if path.Ext(name) != ".go" || notProduct.MatchString(name) {
			continue
		}
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, name, read(t, name), parser.SkipObjectResolution)
		require.NoError(t, err)
		var withoutComments strings.Builder // The parser has dropped them.
		require.NoError(t, format.Node(&withoutComments, positions, file))
		fields = append(fields, encodedFields(file)...)
		values = append(values, enumeratedValues(file)...)
		values = append(values, literalNames(name, withoutComments.String())...)
	}
	// etcd chooses the names in its own responses, so they are left out.
	etcdResponse := regexp.MustCompile(`^(etcdclient\.|barrier\.(etcdVersion|ProbeResult\.readMembers) )`)
	golden.CompareSet(t, "internal/repotest/testdata/json-fields.golden", slices.DeleteFunc(fields, etcdResponse.MatchString))
	golden.CompareSet(t, "internal/repotest/testdata/strings.golden", values)
}

// encodedFields lists a file's JSON and YAML names, each under the type or function that declares it.
func encodedFields(file *ast.File) (lines []string) {
	ast.Inspect(file, func(node ast.Node) bool {
		var owner string
		switch node := node.(type) {
		case *ast.TypeSpec:
			owner = node.Name.Name
		case *ast.ValueSpec:
			owner = node.Names[0].Name
		case *ast.FuncDecl:
			owner = node.Name.Name
			if node.Recv != nil {
				owner = strings.TrimPrefix(types.ExprString(node.Recv.List[0].Type), "*") + "." + owner
			}
		default:
			return true
		}
		lines = append(lines, fieldsOfDeclaration(file.Name.Name+"."+owner, node)...)
		return false
	})
	return lines
}

// fieldsOfDeclaration numbers the structs after the first, so that one cannot stand in for another.
func fieldsOfDeclaration(owner string, declaration ast.Node) (lines []string) {
	count := 0
	for node := range ast.Preorder(declaration) {
		object, isStruct := node.(*ast.StructType)
		if !isStruct || !slices.ContainsFunc(object.Fields.List, func(f *ast.Field) bool { return f.Tag != nil }) {
			continue
		}
		count++
		prefix := owner
		if count > 1 {
			prefix = fmt.Sprint(owner, "#", count)
		}
		for _, field := range object.Fields.List {
			for _, name := range encodedNames(field) {
				lines = append(lines, prefix+" "+name)
			}
		}
	}
	return lines
}

// encodedNames returns the names under which a field is encoded.
func encodedNames(field *ast.Field) (names []string) {
	var tag reflect.StructTag
	if field.Tag != nil {
		tag = reflect.StructTag(strings.Trim(field.Tag.Value, "`"))
	}
	if yamlName, _, _ := strings.Cut(tag.Get("yaml"), ","); yamlName != "" {
		names = append(names, yamlName+" (YAML)")
	}
	jsonName, _, _ := strings.Cut(tag.Get("json"), ",")
	if jsonName == "-" || (jsonName == "" && names != nil) {
		return names
	}
	if field.Names == nil {
		return append(names, cmp.Or(jsonName, "embeds "+types.ExprString(field.Type)))
	}
	for _, goName := range field.Names {
		if goName.IsExported() {
			names = append(names, cmp.Or(jsonName, goName.Name))
		}
	}
	return names
}

// enumeratedValues lists the string constants of exported types, such as actions, states and rules.
// Reasons have their own list in package exit.
func enumeratedValues(file *ast.File) (lines []string) {
	for node := range ast.Preorder(file) {
		spec, isValue := node.(*ast.ValueSpec)
		if !isValue || spec.Type == nil {
			continue
		}
		typeName := types.ExprString(spec.Type)
		owner := file.Name.Name + "." + typeName
		if !ast.IsExported(typeName) || owner == "exit.Reason" {
			continue
		}
		for _, value := range spec.Values {
			if literal, ok := value.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				lines = append(lines, "value "+owner+" "+literal.Value)
			}
		}
	}
	return lines
}

// literalPatterns find the names that are plain strings in the files whose paths have a prefix.
var literalPatterns = []struct {
	kind, pathPrefix string
	pattern          *regexp.Regexp
}{
	{"protocol header", "internal/start/barrier/", regexp.MustCompile(`"((?:Etcdinit|X)-[\w-]+)"`)},
	{"protocol path", "internal/start/barrier/", regexp.MustCompile(`"(/etcdinit/[^"]+)"`)},
	{"variable", "", regexp.MustCompile(`"((?:ETCDINIT|ETCDCTL|AWS|SNAPSHOT)_\w+)"`)},
	{"step", "internal/start/agent/", regexp.MustCompile(`\.(?:span|endSpan)\("([^"]+)"`)},
	{"field of verify", "internal/app/cmd_verify", regexp.MustCompile("`,\"(\\w+)\":")},
	{"field of an error", "internal/app/fail.go", regexp.MustCompile(`zap\.\w+\("(\w+)"`)},
	{"field of a message", "internal/report/exit/message.go", regexp.MustCompile(`add\("(\w+)"`)},
}

func literalNames(file, source string) (lines []string) {
	for _, p := range literalPatterns {
		if strings.HasPrefix(file, p.pathPrefix) {
			for _, match := range p.pattern.FindAllStringSubmatch(source, -1) {
				lines = append(lines, p.kind+" "+match[1])
			}
		}
	}
	return lines
}
