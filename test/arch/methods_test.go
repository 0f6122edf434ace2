package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	// maxMethods is the limit for every type that largeTypes does not list.
	maxMethods = 130
	// maxRoom is how far a listed type may be below its limit before that has to be lowered.
	maxRoom = 20
)

// largeTypes has the limits of the types that are larger. They only go down: a type that has reached its limit gives a responsibility,
// together with its state, to another type.
var largeTypes = map[string]int{
	"internal/broker.Broker":    172,
	"internal/tier.Partition":   158,
	"partition/segment.Segment": 145,
}

// requestTables have methods for each kind of request, so they grow with the protocol and have no limit.
var requestTables = map[string]bool{
	"internal/controller.view":    true,
	"internal/server/api.Service": true,
	"protocol/private.version":    true,
}

// methodCounts collects methods by type. A type is named by its directory, a dot and its name.
type methodCounts struct {
	declared map[string]int
	// wrappers lists, for each type, the types that work on its state.
	wrappers map[string][]string
}

func newMethodCounts() methodCounts { return methodCounts{map[string]int{}, map[string][]string{}} }

func (c methodCounts) addFile(t *testing.T, name string, content []byte) {
	file, err := parser.ParseFile(token.NewFileSet(), name, content, parser.SkipObjectResolution)
	require.NoError(t, err)
	prefix := path.Dir(name) + "."
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.FuncDecl:
			if n.Recv != nil {
				c.declared[prefix+localTypeName(n.Recv.List[0].Type)]++
			}
		case *ast.TypeSpec:
			for _, wrapped := range wrappedTypes(n.Type) {
				if owner := localTypeName(wrapped); owner != "" {
					c.wrappers[prefix+owner] = append(c.wrappers[prefix+owner], prefix+n.Name.Name)
				}
			}
		}
	}
}

// wrappedTypes returns the types on whose state the methods of a type work: those that it embeds, and the owner of a type without
// state of its own, such as "type points struct{ p *Partition }" or "type points Partition".
func wrappedTypes(definition ast.Expr) (wrapped []ast.Expr) {
	s, isStruct := definition.(*ast.StructType)
	if !isStruct {
		return []ast.Expr{definition}
	}
	for _, field := range s.Fields.List {
		if len(field.Names) == 0 || s.Fields.NumFields() == 1 {
			wrapped = append(wrapped, field.Type)
		}
	}
	return wrapped
}

// localTypeName returns "" for a type of another package, whose private state an embedding type cannot reach.
func localTypeName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.StarExpr:
		return localTypeName(e.X)
	case *ast.IndexExpr:
		return localTypeName(e.X)
	case *ast.IndexListExpr:
		return localTypeName(e.X)
	}
	return ""
}

// total includes the methods of all types that embed or wrap a type, because they work on its state as if they were its own.
func (c methodCounts) total(name string, seen map[string]bool) int {
	if seen[name] {
		return 0
	}
	seen[name] = true
	n := c.declared[name]
	for _, wrapper := range c.wrappers[name] {
		n += c.total(wrapper, seen)
	}
	return n
}

func TestLargeTypesDoNotGrow(t *testing.T) {
	counts := newMethodCounts()
	sourceFiles(t, func(name string, content []byte) {
		if !strings.HasSuffix(name, "_test.go") && !strings.HasPrefix(name, "test/") {
			counts.addFile(t, name, content)
		}
	}, ".go")
	for name := range counts.declared {
		if n, limit := counts.total(name, map[string]bool{}), max(maxMethods, largeTypes[name]); n > limit && !requestTables[name] {
			t.Errorf("%s and the types that embed or wrap it have %d methods, more than %d: give a responsibility to another type", name, n, limit)
		}
	}
	for name, limit := range largeTypes {
		n := counts.total(name, map[string]bool{})
		t.Logf("%s has %d of %d methods", name, n, limit)
		assert.LessOrEqual(t, limit, n+maxRoom, "%s has shrunk: lower its limit", name)
	}
}

func TestMethodsOfEmbeddingTypesCount(t *testing.T) {
	counts := newMethodCounts()
	counts.addFile(t, "p/p.go", []byte(`package p
		type log struct{}
		type editor struct{ *log }
		type committer[T any] struct{ editor }
		type user struct{ log *log; position int }
		func (*log) read() {}
		func (editor) edit() {}
		func (*committer[T]) commit() {}
		func (user) use() {}`))
	require.Equal(t, 3, counts.total("p.log", map[string]bool{}))
}

func TestMethodsOfStatelessWrappersCount(t *testing.T) {
	counts := newMethodCounts()
	counts.addFile(t, "p/p.go", []byte(`package p
		type log struct{}
		type points struct{ l *log }
		type saver struct{ p points }
		type holes log
		type pair struct{ from, to *log }
		func (*log) read() {}
		func (points) take() {}
		func (saver) save() {}
		func (*holes) fill() {}
		func (pair) move() {}`))
	require.Equal(t, 4, counts.total("p.log", map[string]bool{}))
}
