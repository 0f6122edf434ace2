package apps

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/internal/load"
)

// Table is the compacted topic of a cluster in zones. The package's comment says how it is written.
const Table = "table"

// keyLifetime is after how many transactions an odd key is deleted.
const keyLifetime = 8

func tableKey(writer string, number int) string { return fmt.Sprint(writer, "/", number) }
func deletes(number int) bool                   { return number%2 == 1 }
func aborts(number int) bool                    { return number%5 == 4 }

// row is a record of the table.
type row struct {
	partition int32
	offset    int64
	key       string
	deleted   bool
}

func rowOf(r *kgo.Record) row { return row{r.Partition, r.Offset, string(r.Key), r.Value == nil} }

// cache is what a consumer has made of the table. It is safe for concurrent use.
type cache struct {
	mu sync.Mutex
	// present has every key that was read, and is false for a deleted one.
	present map[string]bool
	next    map[int32]int64
	// wrong describes a record that the consumer should not have got.
	wrong error
}

func newCache() *cache {
	return &cache{present: map[string]bool{}, next: map[int32]int64{}}
}

func (c *cache) apply(r row) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, digits, _ := strings.Cut(r.key, "/")
	number, err := strconv.Atoi(digits)
	if r.deleted {
		number += keyLifetime
	}
	_, seen := c.present[r.key]
	switch {
	case err != nil || aborts(number):
		c.wrong = kit.Wrongf("%+v was never committed", r)
	case r.offset < c.next[r.partition]:
		c.wrong = kit.Wrongf("%+v is out of order", r)
	case seen && !r.deleted:
		c.wrong = kit.Wrongf("%+v was written twice", r)
	}
	c.present[r.key] = !r.deleted
	c.next[r.partition] = r.offset + 1
}

// check returns an error unless the cache has the keys that are true in want, and none of those that are false.
func (c *cache) check(want map[string]bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.wrong != nil {
		return c.wrong
	}
	for key, present := range want {
		if present && !c.present[key] {
			return fmt.Errorf("the key %s is missing", key)
		}
		if !present && c.present[key] {
			return fmt.Errorf("the deleted key %s is there", key)
		}
	}
	return nil
}

func (r *Run) cached(name string, read row) {
	r.caches[name].apply(read)
	r.succeeded(name, int(read.offset))
}

// settledKeys returns the keys that the acknowledged transactions have set for good (true) or deleted (false).
func (r *Run) settledKeys() map[string]bool {
	keys := map[string]bool{}
	for _, writer := range r.Named("table") {
		for _, s := range r.successesOf(writer) {
			if aborts(s.number) {
				continue
			}
			if deletes(s.number) {
				keys[tableKey(writer, s.number-keyLifetime)] = false
			}
			if later := s.number + keyLifetime; !deletes(later) || aborts(later) {
				keys[tableKey(writer, s.number)] = true
			}
		}
	}
	return keys
}

// AwaitCaches waits until each cache has all that was committed before the call. So it notices a single partition that is stuck.
func (r *Run) AwaitCaches() {
	r.c.T.Helper()
	want := r.settledKeys()
	for name, c := range r.caches {
		r.c.Await("the table of "+name, func(context.Context) error { return c.check(want) })
	}
}

// verifyTable reads the table from its start in each zone, and thus from each replica, after the cleaner has worked on it.
func (r *Run) verifyTable() {
	deletedEarly := r.firstDeletedKey()
	want := r.settledKeys()
	for _, zone := range ZoneNames {
		r.c.Await("the compacted table in zone "+zone, func(ctx context.Context) error {
			records, err := load.Read(ctx, r.c.ClientOptions(kgo.Rack(zone)), Table, true)
			if err != nil {
				return err
			}
			fresh := newCache()
			for _, record := range records {
				fresh.apply(rowOf(record))
				if read := rowOf(record); read.key == deletedEarly && !read.deleted {
					return fmt.Errorf("the cleaner has not removed the value of %s", read.key)
				}
			}
			return fresh.check(want)
		})
	}
}

// firstDeletedKey returns the first key that a writer has both set and deleted.
func (r *Run) firstDeletedKey() string {
	writer := r.Named("table")[0]
	committed := map[int]bool{}
	for _, s := range r.successesOf(writer) {
		committed[s.number] = !aborts(s.number)
		if committed[s.number] && deletes(s.number) && committed[s.number-keyLifetime] {
			return tableKey(writer, s.number-keyLifetime)
		}
	}
	r.c.T.Fatalf("%s has deleted no key", writer)
	return ""
}
