package state

import "github.com/tidwall/btree"

// tree and table hide the library's generic types. If State named them, every package that can reach a State would compile all their
// methods again, which takes seconds a package.
type tree[E any] interface {
	Len() int
	Get(E) (E, bool)
	Set(E) (E, bool)
	Delete(E) (E, bool)
	Scan(func(E) bool)
	Ascend(E, func(E) bool)
	Descend(E, func(E) bool)
}

type table[V any] interface {
	Len() int
	Get(string) (V, bool)
	Set(string, V)
	Delete(string) (V, bool)
	Scan(func(string, V) bool)
	Min() (string, V, bool)
	Keys() []string
}

func newTree[E any](less func(a, b E) bool) tree[E] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

func copyTree[E any](t tree[E]) tree[E] { return t.(*btree.BTreeG[E]).Copy() }

func newTable[V any]() table[V] { return &typedTable[V]{new(btree.Map[string, any])} }

func copyTable[V any](t table[V]) table[V] { return &typedTable[V]{t.(*typedTable[V]).m.Copy()} }

// typedTable implements table. Its tree has untyped values, so that all tables share the compiled code.
type typedTable[V any] struct{ m *btree.Map[string, any] }

func (t *typedTable[V]) Len() int                { return t.m.Len() }
func (t *typedTable[V]) Keys() []string          { return t.m.Keys() }
func (t *typedTable[V]) Set(key string, value V) { t.m.Set(key, value) }

func (t *typedTable[V]) Get(key string) (V, bool) {
	found, _ := t.m.Get(key)
	value, ok := found.(V)
	return value, ok
}

func (t *typedTable[V]) Delete(key string) (V, bool) {
	found, _ := t.m.Delete(key)
	value, ok := found.(V)
	return value, ok
}

func (t *typedTable[V]) Min() (string, V, bool) {
	key, found, _ := t.m.Min()
	value, ok := found.(V)
	return key, value, ok
}

func (t *typedTable[V]) Scan(visit func(string, V) bool) {
	t.m.Scan(func(key string, value any) bool { return visit(key, value.(V)) })
}
