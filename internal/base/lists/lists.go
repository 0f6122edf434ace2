package lists

import (
	"cmp"
	"maps"
	"slices"
)

// SortedKeys returns the keys of a map in ascending order.
func SortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

// Without returns the elements of list that are not in others, in their order and in new memory, or nil if there are none.
// It is meant for short lists.
func Without[T comparable](list, others []T) (kept []T) {
	for _, v := range list {
		if !slices.Contains(others, v) {
			kept = append(kept, v)
		}
	}
	return kept
}
