package findings

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEveryFindingHasACodeFromTheCatalog(t *testing.T) {
	relevant := regexp.MustCompile(`Problem|Finding`)
	fset, packages := token.NewFileSet(), map[string][]*ast.File{}
	for _, top := range []string{"internal", "cleaner", "partition", "replication", "txncoord"} {
		require.NoError(t, filepath.WalkDir(root+top, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			if err != nil || !relevant.Match(text) {
				return err
			}
			file, err := parser.ParseFile(fset, path, text, parser.SkipObjectResolution)
			packages[filepath.Dir(path)] = append(packages[filepath.Dir(path)], file)
			return err
		}))
	}
	used := map[string]token.Pos{}
	for _, files := range packages {
		s := scanPackage(files)
		for _, pos := range s.missing {
			t.Errorf("%s: this finding needs a code, written as a string literal", fset.Position(pos))
		}
		for _, literal := range s.codes {
			used[strings.Trim(literal.Value, `"`)] = literal.Pos()
		}
	}
	for _, section := range catalog {
		for _, e := range section.entries {
			assert.True(t, used[e.Code].IsValid(), "nothing reports %s", e.Code)
			delete(used, e.Code)
		}
	}
	for code, pos := range used {
		t.Errorf("%s: the catalog has no entry for %q", fset.Position(pos), code)
	}
}

func TestTheScanNoticesAMissingCode(t *testing.T) {
	for _, source := range []string{
		`var p = model.Problem{Message: "m"}`,
		`var p = []private.Problem{{Message: "m"}}`,
		`var p = model.Problem{Code: "disk-" + state}`,
		`type kind struct{ code model.FindingCode; text string }; var k = &kind{text: "m"}`,
		`func add(a, b bool, code model.FindingCode) { add(a, b, message) }`,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; "+source, 0)
		require.NoError(t, err)
		require.Len(t, scanPackage([]*ast.File{file}).missing, 1, source)
	}
}

// scan follows codes through one package by their syntax alone, because checking the types would need a build of the whole program.
type scan struct {
	// structs are the types that have a code, and parameters are those of the functions that take one.
	structs    map[string]bool
	parameters map[callee]*ast.FieldList

	codes   []*ast.BasicLit
	missing []token.Pos
}

type callee struct {
	name     string
	isMethod bool
}

func scanPackage(files []*ast.File) *scan {
	s := &scan{
		structs:    map[string]bool{"model.Problem": true, "private.Problem": true, "admin.Finding": true},
		parameters: map[callee]*ast.FieldList{},
	}
	for _, visit := range []func(ast.Node){s.declaration, s.use} {
		for _, file := range files {
			for n := range ast.Preorder(file) {
				visit(n)
			}
		}
	}
	return s
}

func (s *scan) declaration(n ast.Node) {
	switch n := n.(type) {
	case *ast.TypeSpec:
		if t, ok := n.Type.(*ast.StructType); ok && codePosition(t.Fields) >= 0 {
			s.structs[n.Name.Name] = true
		}
	case *ast.FuncDecl:
		s.function(callee{n.Name.Name, n.Recv != nil}, n.Type, n)
	case *ast.AssignStmt:
		if f, ok := n.Rhs[0].(*ast.FuncLit); ok {
			s.function(callee{name: nameOf(n.Lhs[0])}, f.Type, f)
		}
	}
}

func (s *scan) function(name callee, signature *ast.FuncType, body ast.Node) {
	if codePosition(signature.Params) >= 0 {
		s.parameters[name] = signature.Params
	}
	if i := codePosition(signature.Results); i >= 0 {
		for n := range ast.Preorder(body) {
			if r, ok := n.(*ast.ReturnStmt); ok && i < len(r.Results) {
				s.code(r.Results[i])
			}
		}
	}
}

func (s *scan) use(n ast.Node) {
	switch n := n.(type) {
	case *ast.CompositeLit:
		s.composite(n, n.Type)
	case *ast.CallExpr:
		_, isMethod := n.Fun.(*ast.SelectorExpr)
		parameters := s.parameters[callee{nameOf(n.Fun), isMethod}]
		if nameOf(n.Fun) == "Problems" && len(n.Args) == 4 { // waits.Set takes codes from other packages
			s.code(n.Args[0])
		}
		// A call with too few arguments is to another type's method of that name.
		if i := codePosition(parameters); i >= 0 && len(n.Args) >= max(i+1, parameters.NumFields()-1) {
			s.code(n.Args[i])
		}
	case *ast.AssignStmt:
		for i, value := range n.Rhs {
			if literal, ok := value.(*ast.BasicLit); ok && literal.Kind == token.STRING && strings.EqualFold(nameOf(n.Lhs[i]), "code") {
				s.code(value)
			}
		}
	}
}

func (s *scan) composite(n *ast.CompositeLit, of ast.Expr) {
	if list, ok := of.(*ast.ArrayType); ok {
		for _, element := range n.Elts {
			if inner, ok := element.(*ast.CompositeLit); ok && inner.Type == nil {
				s.composite(inner, list.Elt)
			}
		}
	}
	if of == nil || len(n.Elts) == 0 || !s.structs[qualifiedName(of)] {
		return
	}
	i := slices.IndexFunc(n.Elts, func(element ast.Expr) bool {
		field, ok := element.(*ast.KeyValueExpr)
		return ok && strings.EqualFold(nameOf(field.Key), "code")
	})
	if i < 0 {
		s.missing = append(s.missing, n.Pos())
		return
	}
	s.code(n.Elts[i].(*ast.KeyValueExpr).Value)
}

// code accepts a literal, or something that passes a code on, such as t.code or impairmentCode(i).
func (s *scan) code(value ast.Expr) {
	if literal, ok := value.(*ast.BasicLit); ok {
		s.codes = append(s.codes, literal)
	} else if !strings.HasSuffix(strings.ToLower(nameOf(value)), "code") {
		s.missing = append(s.missing, value.Pos())
	}
}

// codePosition returns the index of the field, parameter or result that is a model.FindingCode, or -1.
func codePosition(fields *ast.FieldList) int {
	if fields == nil {
		return -1
	}
	position := 0
	for _, f := range fields.List {
		if nameOf(f.Type) == "FindingCode" {
			return position
		}
		position += max(1, len(f.Names))
	}
	return -1
}

func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.CallExpr:
		return nameOf(e.Fun)
	}
	return ""
}

// qualifiedName returns the name of a type with its package, if the source names one.
func qualifiedName(e ast.Expr) string {
	if s, ok := e.(*ast.SelectorExpr); ok {
		return nameOf(s.X) + "." + s.Sel.Name
	}
	return nameOf(e)
}
