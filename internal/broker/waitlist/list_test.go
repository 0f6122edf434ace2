package waitlist

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// The intrusive list against a plain slice, under random pushes, removals and takes.
func TestWaitListAgainstSlice(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var list List[int]
	var model []*Entry[int]
	values := func() []int {
		out := []int(nil)
		for _, w := range model {
			out = append(out, w.Value)
		}
		return out
	}
	for step := range 20_000 {
		switch op := rng.IntN(10); {
		case op < 5:
			w := &Entry[int]{Value: step}
			list.Push(w)
			model = append(model, w)
		case op < 9 && len(model) > 0:
			i := rng.IntN(len(model))
			list.Remove(model[i])
			list.Remove(model[i]) // a second removal changes nothing
			model = slices.Delete(model, i, i+1)
		default:
			odd := func(v int) bool { return v%2 == 1 }
			var want []int
			model = slices.DeleteFunc(model, func(w *Entry[int]) bool {
				if odd(w.Value) {
					want = append(want, w.Value)
				}
				return odd(w.Value)
			})
			require.Equal(t, want, list.RemoveIf(nil, odd))
		}
		require.Equal(t, values(), list.all())
		require.Equal(t, len(model) == 0, list.Empty())
	}
}

func TestWaitCanParkAgain(t *testing.T) {
	var list List[string]
	w := &Entry[string]{Value: "a"}
	list.Push(w)
	require.Equal(t, []string{"a"}, list.RemoveIf(nil, func(string) bool { return true }))
	require.False(t, w.Listed())
	list.Push(w)
	require.Equal(t, []string{"a"}, list.all())
}

// all returns what the list holds and leaves it there.
func (l *List[T]) all() []T {
	var out []T
	for w := l.head; w != nil; w = w.next {
		out = append(out, w.Value)
	}
	return out
}
