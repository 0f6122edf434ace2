package typed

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
	walkNamed(node.Scope().Lookup("Node").Type(), func(n *types.Named, path string) bool {
		// The paths of the standard library have no dot.
		large := n.TypeArgs().Len() > 0 && n.NumMethods() > maxGenericMethods && strings.Contains(n.Obj().Pkg().Path(), ".")
		if large {
			t.Errorf("%s has %d methods and slows the build: put an interface into the path%s", n, n.NumMethods(), path)
		}
		return !large
	})
}

// checkDataPlane keeps the many small generic types inside the broker from the packages that only pass requests to it.
func checkDataPlane(t *testing.T, broker *types.Package) {
	inside := broker.Scope().Lookup("Broker").Type()
	walkNamed(broker.Scope().Lookup("DataPlane").Type(), func(n *types.Named, path string) bool {
		if n == inside {
			t.Errorf("a request or result mentions the whole broker, which slows the build: cut the path%s", path)
		}
		return n != inside
	})
}

// walkNamed calls enter once for each named type that root reaches. It skips what lies behind a type for which enter returns false.
func walkNamed(root types.Type, enter func(n *types.Named, path string) bool) {
	seen := map[types.Type]bool{}
	var visit func(typ types.Type, path string)
	visit = func(typ types.Type, path string) {
		if seen[typ] {
			return
		}
		seen[typ] = true
		if n, ok := typ.(*types.Named); ok {
			if path += " > " + n.Obj().Name(); !enter(n, path) {
				return
			}
		}
		for _, next := range mentionedBy(typ) {
			visit(next, path)
		}
	}
	visit(root, "")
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
