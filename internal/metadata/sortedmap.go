package metadata

import (
	"iter"

	"github.com/tidwall/btree"
)

// sortedMap is a persistent ordered map on a copy-on-write B-tree. mapPut and mapRemove cost O(log n) and return a map that
// shares all untouched nodes with the receiver. The zero value is empty and can only be read.
//
// The first edit of a batch copies the tree. Later edits with the same token change that copy in place, so a token must
// not be used again once its map is published.
type sortedMap[K, V any] struct {
	tree  any
	ops   *treeOps[mapEntry[K]]
	owner *editToken
}

// treeOps hides the library's generic type. Go compiles the methods of a generic type again in every package that can reach it, and
// most packages reach an Image. For the same reason sortedMap and radixTree have functions instead of methods.
type treeOps[E any] struct {
	empty       func() any
	len         func(tree any) int
	get         func(tree any, e E) (E, bool)
	set, delete func(tree any, e E)
	scan        func(tree any, visit func(E) bool)
	ascend      func(tree any, from E, visit func(E) bool)
	fork        func(tree any) any
}

// newTreeOps returns the operations on trees of one order. If a generic function called it, each tree would be compiled twice.
func newTreeOps[E any](less func(a, b E) bool) *treeOps[E] {
	return &treeOps[E]{
		empty:  func() any { return btree.NewBTreeGOptions(less, btree.Options{Degree: treeDegree, NoLocks: true}) },
		len:    func(t any) int { return t.(*btree.BTreeG[E]).Len() },
		get:    func(t any, e E) (E, bool) { return t.(*btree.BTreeG[E]).Get(e) },
		set:    func(t any, e E) { t.(*btree.BTreeG[E]).Set(e) },
		delete: func(t any, e E) { t.(*btree.BTreeG[E]).Delete(e) },
		scan:   func(t any, visit func(E) bool) { t.(*btree.BTreeG[E]).Scan(visit) },
		ascend: func(t any, from E, visit func(E) bool) { t.(*btree.BTreeG[E]).Ascend(from, visit) },
		fork: func(t any) any {
			// Copy writes to its receiver. Several goroutines build on one published image, so each copies the header first.
			header := *t.(*btree.BTreeG[E])
			return header.Copy()
		},
	}
}

// mapEntry has an untyped value, so that maps with one type of key share the compiled code of their tree.
type mapEntry[K any] struct {
	key   K
	value any
}

// editToken identifies one batch of edits. It has a size so that no two live tokens share an address.
type editToken struct{ _ byte }

// treeDegree gives nodes of 15 to 31 entries. Larger nodes make every edit copy more.
const treeDegree = 16

func byKey[K any](cmp func(a, b K) int) func(a, b mapEntry[K]) bool {
	return func(a, b mapEntry[K]) bool { return cmp(a.key, b.key) < 0 }
}

func newSortedMap[K, V any](ops *treeOps[mapEntry[K]]) sortedMap[K, V] {
	return sortedMap[K, V]{tree: ops.empty(), ops: ops}
}

func mapLen[K, V any](m sortedMap[K, V]) int {
	if m.tree == nil {
		return 0
	}
	return m.ops.len(m.tree)
}

func mapGet[K, V any](m sortedMap[K, V], key K) (v V, ok bool) {
	if m.tree == nil {
		return v, false
	}
	e, ok := m.ops.get(m.tree, mapEntry[K]{key: key})
	v, _ = e.value.(V)
	return v, ok
}

// mapFrom iterates in order over the entries with keys at or above start; over all when start is nil.
//
//go:noinline
func mapFrom[K, V any](m sortedMap[K, V], start *K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		visit := func(e mapEntry[K]) bool { return yield(e.key, e.value.(V)) }
		switch {
		case m.tree == nil:
		case start == nil:
			m.ops.scan(m.tree, visit)
		default:
			m.ops.ascend(m.tree, mapEntry[K]{key: *start}, visit)
		}
	}
}

// mapPut sets key to v.
func mapPut[K, V any](m sortedMap[K, V], t *editToken, key K, v V) sortedMap[K, V] {
	m = mapEditable(m, t)
	m.ops.set(m.tree, mapEntry[K]{key, v})
	return m
}

// mapRemove deletes key; a missing one changes nothing.
func mapRemove[K, V any](m sortedMap[K, V], t *editToken, key K) sortedMap[K, V] {
	m = mapEditable(m, t)
	m.ops.delete(m.tree, mapEntry[K]{key: key})
	return m
}

// mapEditable returns the map with a tree that the batch owns.
func mapEditable[K, V any](m sortedMap[K, V], t *editToken) sortedMap[K, V] {
	if m.owner == t {
		return m
	}
	return sortedMap[K, V]{tree: m.ops.fork(m.tree), ops: m.ops, owner: t}
}
