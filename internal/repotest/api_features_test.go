package repotest

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A feature is one thing that an importer can depend on: a function, a method, a type, a field, a
// constant or a variable. It is written as one line of Go without parameter names. The files in
// api/ are Go declarations too, so the same code reads them and the source.

// diffAPI compares the features in the text of an API file with those of the package in dir.
func diffAPI(recorded string, module fs.FS, dir string) (added, lost []string, err error) {
	file, err := parser.ParseFile(token.NewFileSet(), apiFile(dir), "package api;"+recorded, parser.SkipObjectResolution)
	if err != nil {
		return nil, nil, err
	}
	want := features(file.Decls, nil)
	have, err := packageFeatures(module, dir)
	if err != nil {
		return nil, nil, err
	}
	for _, feature := range have {
		if !slices.Contains(want, feature) {
			added = append(added, feature)
		}
	}
	for _, feature := range want {
		if !slices.Contains(have, feature) && !isDefinedAlias(feature, want) {
			lost = append(lost, feature)
		}
	}
	return added, lost, nil
}

// isDefinedAlias reports whether feature is an alias whose definition is also recorded. Such an
// alias points into an internal package. The definition is promised, and the package's name is not.
func isDefinedAlias(feature string, recorded []string) bool {
	name, _, _ := strings.Cut(feature, " = ")
	return name != feature && strings.HasPrefix(name, "type ") && slices.ContainsFunc(recorded, func(other string) bool {
		return strings.HasPrefix(other, name+" ") && !strings.HasPrefix(other, name+" = ")
	})
}

// packageFeatures lists the features of a package. An alias of an internal type stands for the
// definition, the fields and the methods of that type.
func packageFeatures(module fs.FS, dir string) ([]string, error) {
	pkg, err := parsePackage(module, dir)
	if err != nil {
		return nil, err
	}
	aliases := map[string]string{} // "roster.Seat" to "Seat"
	for _, feature := range features(pkg.decls, nil) {
		name, target, _ := strings.Cut(feature, " = ")
		qualifier, _, _ := strings.Cut(target, ".")
		if name, ok := strings.CutPrefix(name, "type "); ok && pkg.internal[qualifier] != "" {
			aliases[target] = name
		}
	}
	all := slices.DeleteFunc(features(pkg.decls, aliases), func(feature string) bool {
		name, target, _ := strings.Cut(feature, " = ")
		return name == "type "+target
	})
	for target := range aliases {
		qualifier, name, _ := strings.Cut(target, ".")
		behind, err := parsePackage(module, pkg.internal[qualifier])
		if err != nil {
			return nil, err
		}
		maps.Copy(pkg.internal, behind.internal)
		names := maps.Clone(aliases)
		for _, spec := range typeSpecs(behind.decls) {
			qualified := qualifier + "." + spec.Name.Name
			names[spec.Name.Name] = cmp.Or(aliases[qualified], qualified)
		}
		all = append(all, features(declsOfType(behind.decls, name), names)...)
	}
	for _, feature := range all {
		for _, word := range goName.FindAllString(feature, -1) {
			if qualifier, _, ok := strings.Cut(word, "."); ok && pkg.internal[qualifier] != "" {
				return nil, fmt.Errorf("%s exposes the internal name %s without an exported alias: %s", dir, word, feature)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

type sourcePackage struct {
	decls    []ast.Decl
	internal map[string]string // the directories of the imported internal packages, by name
}

func parsePackage(module fs.FS, dir string) (sourcePackage, error) {
	pkg := sourcePackage{internal: map[string]string{}}
	mod, err := fs.ReadFile(module, "go.mod")
	if err != nil {
		return pkg, err
	}
	modulePath := strings.Fields(string(mod))[1]
	names, err := fs.Glob(module, path.Join(dir, "*.go"))
	if err != nil {
		return pkg, err
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := fs.ReadFile(module, name)
		if err != nil {
			return pkg, err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			return pkg, err
		}
		pkg.decls = append(pkg.decls, file.Decls...)
		for _, spec := range file.Imports {
			imported, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), modulePath+"/")
			if !ours || !slices.Contains(strings.Split(imported, "/"), "internal") {
				continue
			}
			qualifier := path.Base(imported)
			if spec.Name != nil {
				qualifier = spec.Name.Name
			}
			pkg.internal[qualifier] = imported
		}
	}
	return pkg, nil
}

func typeSpecs(decls []ast.Decl) []*ast.TypeSpec {
	var specs []*ast.TypeSpec
	for _, decl := range decls {
		if group, ok := decl.(*ast.GenDecl); ok && group.Tok == token.TYPE {
			for _, spec := range group.Specs {
				specs = append(specs, spec.(*ast.TypeSpec))
			}
		}
	}
	return specs
}

// declsOfType selects the definition and the methods of one type.
func declsOfType(decls []ast.Decl, name string) []ast.Decl {
	var selected []ast.Decl
	for _, spec := range typeSpecs(decls) {
		if spec.Name.Name == name {
			selected = append(selected, &ast.GenDecl{Tok: token.TYPE, Specs: []ast.Spec{spec}})
		}
	}
	for _, decl := range decls {
		if method, ok := decl.(*ast.FuncDecl); ok && method.Recv != nil && baseName(method.Recv.List[0].Type) == name {
			selected = append(selected, method)
		}
	}
	return selected
}

// goName matches an identifier with its qualifier, if it has one.
var goName = regexp.MustCompile(`(\pL\w*\.)?\pL\w*`)

// baseName is the name of a receiver's or an embedded field's type.
func baseName(expr ast.Expr) string {
	name := goName.FindString(types.ExprString(expr))
	return name[strings.Index(name, ".")+1:]
}

// publicNames maps the names of internal types to the names that importers use.
type publicNames map[string]string

// features lists the exported features of decls, sorted.
func features(decls []ast.Decl, names publicNames) []string {
	var all []string
	for _, spec := range typeSpecs(decls) {
		if spec.Name.IsExported() {
			all = append(all, names.typeFeatures(spec)...)
		}
	}
	for _, decl := range decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			if !decl.Name.IsExported() {
				continue
			}
			signature := decl.Name.Name + names.typeParams(decl.Type.TypeParams) + strings.TrimPrefix(names.format(decl.Type), "func")
			if decl.Recv == nil {
				all = append(all, "func "+signature)
			} else if receiver := decl.Recv.List[0].Type; ast.IsExported(baseName(receiver)) {
				all = append(all, "func ("+names.format(receiver)+") "+signature)
			}
		case *ast.GenDecl:
			if decl.Tok == token.CONST || decl.Tok == token.VAR {
				all = append(all, names.valueFeatures(decl)...)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// typeFeatures has one feature for each field of a struct, because a struct may grow. An interface
// is a single feature, because a new method breaks its implementations.
func (n publicNames) typeFeatures(spec *ast.TypeSpec) []string {
	head := "type " + n.format(spec.Name) + n.typeParams(spec.TypeParams)
	if spec.Assign.IsValid() {
		return []string{head + " = " + n.format(spec.Type)}
	}
	structure, ok := spec.Type.(*ast.StructType)
	if !ok {
		return []string{head + " " + n.format(spec.Type)}
	}
	all := []string{head + " struct{}"}
	for _, field := range structure.Fields.List {
		typ := n.format(field.Type)
		if field.Tag != nil {
			typ += " " + field.Tag.Value
		}
		if len(field.Names) == 0 && ast.IsExported(baseName(field.Type)) {
			all = append(all, head+" struct{ "+typ+" }")
		}
		for _, name := range field.Names {
			if name.IsExported() {
				all = append(all, head+" struct{ "+name.Name+" "+typ+" }")
			}
		}
	}
	return all
}

// valueFeatures includes the value of a constant, and leaves out the text of an error variable.
func (n publicNames) valueFeatures(group *ast.GenDecl) []string {
	var all []string
	var source *ast.ValueSpec // a constant without a value repeats the last one that has a value
	for index, spec := range group.Specs {
		spec := spec.(*ast.ValueSpec)
		if group.Tok == token.VAR || len(spec.Values) > 0 {
			source = spec
		}
		for i, name := range spec.Names {
			if !name.IsExported() {
				continue
			}
			feature, value := group.Tok.String()+" "+name.Name, ""
			if source.Type != nil {
				feature += " " + n.format(source.Type)
			}
			if i < len(source.Values) {
				value = publicNames{"iota": strconv.Itoa(index)}.format(source.Values[i])
			}
			switch {
			case group.Tok == token.CONST:
				if result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, value); err == nil && result.Value != nil {
					value = result.Value.ExactString()
				}
				feature += " = " + value
			case source.Type != nil:
			case strings.HasPrefix(value, "errors.New("):
				feature += " error"
			default:
				feature += " = " + value
			}
			all = append(all, feature)
		}
	}
	return all
}

func (n publicNames) typeParams(list *ast.FieldList) string {
	if list == nil {
		return ""
	}
	var params []string
	for _, field := range list.List {
		for _, name := range field.Names {
			params = append(params, name.Name+" "+n.format(field.Type))
		}
	}
	return "[" + strings.Join(params, ", ") + "]"
}

// format prints an expression on one line, with public type names and without parameter names.
func (n publicNames) format(expr ast.Expr) string {
	ast.Inspect(expr, func(node ast.Node) bool {
		if signature, ok := node.(*ast.FuncType); ok {
			dropNames(signature.Params)
			dropNames(signature.Results)
		}
		return true
	})
	return goName.ReplaceAllStringFunc(types.ExprString(expr), func(name string) string { return cmp.Or(n[name], name) })
}

func dropNames(list *ast.FieldList) {
	if list == nil {
		return
	}
	var unnamed []*ast.Field
	for _, field := range list.List {
		for range max(1, len(field.Names)) {
			unnamed = append(unnamed, &ast.Field{Type: field.Type})
		}
	}
	list.List = unnamed
}
