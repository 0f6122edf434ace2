package lists

import "slices"

// Without returns the elements of list that are not in others, in their order and in new memory, or nil if there are none.
// It is meant for short lists.
//
//go:noinline
func Without[T comparable](list, others []T) (kept []T) {
	for _, v := range list {
		if !slices.Contains(others, v) {
			kept = append(kept, v)
		}
	}
	return kept
}

// UseRest calls use with the rest of a list whose first elements may be gone at any moment, like the segments of a log under retention.
// If use fails and another element has gone meanwhile, it is called again. It is never called with an empty list.
func UseRest[T any](list []T, gone func(T) bool, use func(rest []T) error) error {
	for ; len(list) > 0; list = list[1:] {
		if gone(list[0]) {
			continue
		}
		if err := use(list); err == nil || !gone(list[0]) {
			return err
		}
	}
	return nil
}
