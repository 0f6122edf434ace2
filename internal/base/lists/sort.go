package lists

import (
	"cmp"
	"iter"
	"slices"
	"sort"
)

// Sort puts a list in ascending order.
func Sort[T cmp.Ordered](list []T) {
	if len(list) > 1 {
		sort.Slice(list, func(i, j int) bool { return cmp.Less(list[i], list[j]) })
	}
}

// SortFunc puts a list in the order of compare.
func SortFunc[T any](list []T, compare func(a, b T) int) {
	if len(list) > 1 {
		sort.Slice(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
	}
}

// SortStableFunc is like SortFunc, but equal elements keep their order.
func SortStableFunc[T any](list []T, compare func(a, b T) int) {
	if len(list) > 1 {
		sort.SliceStable(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
	}
}

// Sorted returns a copy of a list in ascending order, or nil if it is empty.
func Sorted[T cmp.Ordered](list []T) (sorted []T) {
	sorted = append(sorted, list...)
	Sort(sorted)
	return sorted
}

// SortedFunc returns the values of a sequence in the order of compare, or nil if there are none.
func SortedFunc[T any](values iter.Seq[T], compare func(a, b T) int) []T {
	sorted := slices.Collect(values)
	SortFunc(sorted, compare)
	return sorted
}

// SortedKeys returns the keys of a map in ascending order, or nil if there are none.
//
//go:noinline
func SortedKeys[K cmp.Ordered, V any](m map[K]V) (keys []K) {
	for key := range m {
		keys = append(keys, key)
	}
	Sort(keys)
	return keys
}
