// Package waitlist has the list in which requests wait. Its entries are part of the requests, so waiting allocates nothing.
package waitlist

// Entry is an element of a List. It must not be copied while it is listed.
type Entry[T any] struct {
	next, prev *Entry[T]
	listed     bool
	Value      T
}

// Listed reports whether the entry is in a list.
func (e *Entry[T]) Listed() bool { return e.listed }

// Next returns the entry that has arrived next, or nil.
func (e *Entry[T]) Next() *Entry[T] { return e.next }

// List has its entries in order of arrival. A request that times out leaves it in constant time, and an empty list costs one
// pointer. The last entry's next is nil, and the head's prev is the last entry.
//
// Its owner's lock guards it. Waiters are removed under that lock and woken after it, because their callbacks may wait again.
type List[T any] struct{ head *Entry[T] }

// First returns the oldest entry, or nil.
func (l *List[T]) First() *Entry[T] { return l.head }

// Empty reports whether nothing waits.
func (l *List[T]) Empty() bool { return l.head == nil }

// Push adds an entry that is in no list.
func (l *List[T]) Push(e *Entry[T]) {
	e.next, e.listed = nil, true
	if l.head == nil {
		l.head, e.prev = e, e
		return
	}
	last := l.head.prev
	last.next, e.prev, l.head.prev = e, last, e
}

// Remove takes an entry out. It does nothing if the entry is not listed.
func (l *List[T]) Remove(e *Entry[T]) {
	if !e.listed {
		return
	}
	if e == l.head {
		l.head = e.next
	} else {
		e.prev.next = e.next
	}
	if e.next != nil {
		e.next.prev = e.prev
	} else if l.head != nil { // It was the last one.
		l.head.prev = e.prev
	}
	e.next, e.prev, e.listed = nil, nil, false
}

// Len counts the entries one by one.
func (l *List[T]) Len() (n int) {
	for e := l.head; e != nil; e = e.next {
		n++
	}
	return n
}

// RemoveIf removes the matching entries, and appends their values to out.
func (l *List[T]) RemoveIf(out []T, which func(T) bool) []T {
	for e := l.head; e != nil; {
		next := e.next
		if which(e.Value) {
			l.Remove(e)
			out = append(out, e.Value)
		}
		e = next
	}
	return out
}
