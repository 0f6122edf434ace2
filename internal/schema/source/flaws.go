package source

import (
	"errors"
	"fmt"
	"slices"
)

// maxFlaws bounds the flaws of each weight that are kept.
const maxFlaws = 1000

// Flaw is a breach of a format's specification that does not keep a schema from being used.
type Flaw struct {
	// Text has no line number, so that it is the same in each version that has the flaw.
	Text string
	// Minor is set if other registries accept the flaw in a new schema.
	Minor bool
}

// Flaws collects the flaws of a schema.
type Flaws struct {
	List []Flaw
	// Incomplete is set if there are more than List holds.
	Incomplete     bool
	minor, serious int
}

// Add notes a flaw.
func (f *Flaws) Add(format string, args ...any) { f.add(&f.serious, false, format, args) }

// AddMinor notes a flaw that other registries accept.
func (f *Flaws) AddMinor(format string, args ...any) { f.add(&f.minor, true, format, args) }

func (f *Flaws) add(count *int, minor bool, format string, args []any) {
	if *count++; *count > maxFlaws {
		f.Incomplete = true
		return
	}
	f.List = append(f.List, Flaw{fmt.Sprintf("%.1000s", fmt.Sprintf(format, args...)), minor})
}

// Clone returns flaws that can be added to without changing f.
func (f Flaws) Clone() Flaws {
	f.List = slices.Clip(f.List)
	return f
}

// Err returns the first flaw, or nil.
func (f Flaws) Err() error {
	if len(f.List) == 0 {
		return nil
	}
	return errors.New(f.List[0].Text)
}
