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
	Set(string, V) (V, bool)
	Delete(string) (V, bool)
	Scan(func(string, V) bool)
	Min() (string, V, bool)
	Keys() []string
	Values() []V
}

func newTree[E any](less func(a, b E) bool) tree[E] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

func copyTree[E any](t tree[E]) tree[E] { return t.(*btree.BTreeG[E]).Copy() }

func newTable[V any]() table[V] { return new(btree.Map[string, V]) }

func copyTable[V any](t table[V]) table[V] { return t.(*btree.Map[string, V]).Copy() }
