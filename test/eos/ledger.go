package main

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/kbroker/kbroker/test/internal/kit"
)

// partitions is how many each topic has.
const partitions = 4

// keys is how many different keys the records have.
const keys = 10

// The n-th record of an input partition has the value n. Keys repeat in a cycle.
func keyOf(n int64) string { return "k" + strconv.FormatInt(n%keys, 10) }

// ledger compares output with input. It is told of every committed record in the order of its partition.
type ledger interface {
	// add accepts the next record, or returns what is wrong with it.
	add(partition int32, key, value string) error
	// missing describes the output that is still due for an input with these record counts. It returns nil if there is none.
	// The error wraps kit.ErrWrongData if no further record can make the output right.
	missing(sent []int64) error
}

func mismatchf(isBehind bool, format string, a ...any) error {
	if isBehind {
		return fmt.Errorf(format, a...)
	}
	return kit.Wrongf(format, a...)
}

// copies expects every partition to be a copy of the input's: 0, 1, 2 and so on.
type copies struct{ next [partitions]int64 }

func (c *copies) add(p int32, key, value string) error {
	n, err := strconv.ParseInt(value, 10, 64)
	want := c.next[p]
	switch {
	case err != nil || key != keyOf(n):
		return fmt.Errorf("partition %d: nobody has sent %s=%s", p, key, value)
	case n < want:
		return fmt.Errorf("partition %d: record %d is there again, after %d", p, n, want-1)
	case n > want:
		return fmt.Errorf("partition %d: after record %d comes %d", p, want-1, n)
	}
	c.next[p]++
	return nil
}

func (c *copies) missing(sent []int64) error {
	var errs []error
	for p, n := range sent {
		if c.next[p] != n {
			errs = append(errs, mismatchf(c.next[p] < n, "partition %d has %d of %d records", p, c.next[p], n))
		}
	}
	return errors.Join(errs...)
}

// totals expects, after each input record, the count and the sum of the values of its key.
type totals struct{ byKey map[string]total }

type total struct{ count, sum int64 }

func (t *totals) add(_ int32, key, value string) error {
	var got total
	if _, err := fmt.Sscanf(value, "%d %d", &got.count, &got.sum); err != nil {
		return fmt.Errorf("key %s: %q is no total: %w", key, value, err)
	}
	last := t.byKey[key]
	if got.count != last.count+1 {
		return fmt.Errorf("key %s: after the total of %d records comes that of %d", key, last.count, got.count)
	}
	if got.sum < last.sum {
		return fmt.Errorf("key %s: the sum falls from %d to %d", key, last.sum, got.sum)
	}
	if t.byKey == nil {
		t.byKey = map[string]total{}
	}
	t.byKey[key] = got
	return nil
}

func (t *totals) missing(sent []int64) error {
	want := map[string]total{}
	for _, end := range sent {
		for n := range end {
			w := want[keyOf(n)]
			want[keyOf(n)] = total{w.count + 1, w.sum + n}
		}
	}
	var errs []error
	for i := range int64(keys) {
		if key := keyOf(i); t.byKey[key] != want[key] {
			errs = append(errs, mismatchf(t.byKey[key].count < want[key].count, "key %s has the total %v of %v", key, t.byKey[key], want[key]))
		}
	}
	return errors.Join(errs...)
}
