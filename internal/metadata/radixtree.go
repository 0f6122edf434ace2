package metadata

import (
	"slices"
	"strings"
)

// radixTree is a persistent map from strings to values that also finds all keys that are prefixes of a given string.
// A lookup costs O(len(key)) whatever the number of keys, and allocates nothing. ACLs need both, because they are looked
// up for every topic of every request.
//
// The nil pointer is the empty tree, and the zero V means "no value". Nodes are never changed once they are returned.
type radixTree[V comparable] struct {
	// label is the part of the key between the parent and this node.
	label string
	value V
	// initials[i] is the first byte of children[i].label.
	initials string
	children []*radixTree[V]
}

// radixChild returns the subtree in which the rest of a key continues, or nil.
func radixChild[V comparable](t *radixTree[V], rest string) *radixTree[V] {
	if rest != "" {
		if i := strings.IndexByte(t.initials, rest[0]); i >= 0 {
			return t.children[i]
		}
	}
	return nil
}

func radixGet[V comparable](t *radixTree[V], key string) (value V) {
	for ; t != nil && strings.HasPrefix(key, t.label); t = radixChild(t, key) {
		if key = key[len(t.label):]; key == "" {
			return t.value
		}
	}
	return value
}

// radixPrefixes visits the values of all keys that are prefixes of key, shortest first. whole is set for key itself.
func radixPrefixes[V comparable](t *radixTree[V], key string, visit func(value V, whole bool)) {
	var none V
	for ; t != nil && strings.HasPrefix(key, t.label); t = radixChild(t, key) {
		if key = key[len(t.label):]; t.value != none {
			visit(t.value, key == "")
		}
	}
}

// radixContains reports whether any value passes the test.
func radixContains[V comparable](t *radixTree[V], test func(V) bool) bool {
	if t == nil {
		return false
	}
	var none V
	if t.value != none && test(t.value) {
		return true
	}
	for _, c := range t.children {
		if radixContains(c, test) {
			return true
		}
	}
	return false
}

// radixWith returns a tree in which key has the value; the zero value removes the key. Only the path to the key is copied.
func radixWith[V comparable](t *radixTree[V], key string, value V) *radixTree[V] {
	if t == nil {
		return radixCompact(&radixTree[V]{label: key, value: value})
	}
	shared := 0
	for shared < min(len(key), len(t.label)) && key[shared] == t.label[shared] {
		shared++
	}
	n := *t
	if shared < len(t.label) {
		lower := *t
		lower.label = t.label[shared:]
		n = radixTree[V]{label: t.label[:shared], initials: lower.label[:1], children: []*radixTree[V]{&lower}}
	}
	if rest := key[shared:]; rest == "" {
		n.value = value
	} else {
		radixReplaceChild(&n, rest[:1], radixWith(radixChild(&n, rest), rest, value))
	}
	return radixCompact(&n)
}

// radixReplaceChild sets or, with nil, removes a child of a node that is not shared yet.
func radixReplaceChild[V comparable](t *radixTree[V], initial string, c *radixTree[V]) {
	i := strings.Index(t.initials, initial)
	switch {
	case i >= 0 && c != nil:
		t.children = slices.Clone(t.children)
		t.children[i] = c
	case i >= 0:
		t.initials, t.children = t.initials[:i]+t.initials[i+1:], slices.Concat(t.children[:i], t.children[i+1:])
	case c != nil:
		t.initials, t.children = t.initials+initial, slices.Concat(t.children, []*radixTree[V]{c})
	}
}

// radixCompact drops a node that has no value and does not branch, so that removals give memory back.
func radixCompact[V comparable](t *radixTree[V]) *radixTree[V] {
	var none V
	switch {
	case t.value != none || len(t.children) > 1:
		return t
	case len(t.children) == 0:
		return nil
	}
	merged := *t.children[0]
	merged.label = t.label + merged.label
	return &merged
}
