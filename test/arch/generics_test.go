package arch

import (
	"go/types"
	"strings"
	"testing"
)

// maxGenericMethods admits thin layers such as loop.WorkQueue.
const maxGenericMethods = 12

// checkGenerics keeps large generic types behind interfaces. Go compiles all their methods again in every package that can reach them
// through fields or method signatures, exported or not. A Node reaches nearly every type that packages share.
func checkGenerics(t *testing.T, node *types.Package) {
	seen := map[types.Type]bool{}
	var visit func(typ types.Type, path string)
	visit = func(typ types.Type, path string) {
		if seen[typ] {
			return
		}
		seen[typ] = true
		if n, ok := typ.(*types.Named); ok {
			path += " > " + n.Obj().Name()
			// The paths of the standard library have no dot.
			if n.TypeArgs().Len() > 0 && n.NumMethods() > maxGenericMethods && strings.Contains(n.Obj().Pkg().Path(), ".") {
				t.Errorf("%s has %d methods and slows the build: put an interface into the path%s", n, n.NumMethods(), path)
				return
			}
		}
		for _, next := range mentionedBy(typ) {
			visit(next, path)
		}
	}
	visit(node.Scope().Lookup("Node").Type(), "")
}

// mentionedBy returns the types that the compiler reads along with a type.
func mentionedBy(typ types.Type) (all []types.Type) {
	switch typ := typ.(type) {
	case *types.Alias:
		return []types.Type{typ.Rhs()}
	case *types.Named:
		all = append(all, typ.Underlying())
		for m := range typ.Methods() {
			all = append(all, m.Type())
		}
	case *types.Interface:
		for m := range typ.Methods() {
			all = append(all, m.Type())
		}
	case *types.Struct:
		for f := range typ.Fields() {
			all = append(all, f.Type())
		}
	case *types.Tuple:
		for v := range typ.Variables() {
			all = append(all, v.Type())
		}
	case *types.Signature:
		return []types.Type{typ.Params(), typ.Results()}
	case *types.Map:
		return []types.Type{typ.Key(), typ.Elem()}
	case interface{ Elem() types.Type }:
		return []types.Type{typ.Elem()}
	}
	return all
}
