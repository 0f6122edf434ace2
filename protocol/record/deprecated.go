package record

import (
	"bytes"
)

// This file keeps the names of earlier releases, so that programs written against them still compile.

// Begin starts on a batch and returns the outlines of all its records. Finish must not be called after an error.
//
// Deprecated: Use Rewriter.Scan, which does not hold all keys in memory.
func (w *Rewriter) Begin(b Batch) ([]Outline, error) {
	var all []Outline
	err := w.Scan(b, func(chunk []Outline) {
		for _, o := range chunk {
			o.Key = bytes.Clone(o.Key)
			all = append(all, o)
		}
	})
	return all, err
}
