package admin

import (
	"fmt"
	"strconv"
)

// Figure is a sum whose parts may be unknown, such as the lag of a group while one leader is silent. The zero value is a known 0.
type Figure struct {
	// Sum covers the Known parts, so it is only a lower bound if others are Unknown.
	Sum            int64
	Known, Unknown int
}

// Add takes a negative number as unknown.
func (f *Figure) Add(n int64) {
	if n < 0 {
		f.Unknown++
		return
	}
	f.Sum += n
	f.Known++
}

// Total returns -1 if a part is unknown.
func (f Figure) Total() int64 {
	if f.Unknown > 0 {
		return -1
	}
	return f.Sum
}

// String returns the total, or else what is known of it. A lower bound of zero says nothing.
func (f Figure) String() string {
	switch {
	case f.Unknown == 0:
		return strconv.FormatInt(f.Sum, 10)
	case f.Sum == 0:
		return "unknown"
	}
	return fmt.Sprint("at least ", f.Sum)
}

// LowerBounds goes with a result under the name atLeast. It has what is known of the figures that are -1, by the names of their
// fields. So a script that reads only the field never takes a part for the whole.
type LowerBounds map[string]int64

// Put returns the value for a field, and keeps the lower bound if that value is unknown.
func (b *LowerBounds) Put(field string, f Figure) int64 {
	if f.Unknown > 0 && f.Sum > 0 {
		if *b == nil {
			*b = LowerBounds{}
		}
		(*b)[field] = f.Sum
	}
	return f.Total()
}

// Lackf warns that a part of the cluster could not be asked, and sets IsIncomplete.
func Lackf(c *Client, format string, a ...any) {
	if c.incomplete != nil {
		c.incomplete.Store(true)
	}
	c.Warnf(format, a...)
}

// IsIncomplete reports whether the client's lists may lack entries. An empty one then does not mean that there is none.
func IsIncomplete(c *Client) bool { return c.incomplete != nil && c.incomplete.Load() }
