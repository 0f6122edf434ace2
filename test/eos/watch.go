package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// watcher reads a topic from its start with read_committed and passes every record to a ledger. It is safe for concurrent use.
type watcher struct {
	cl    *kgo.Client
	topic string

	mu struct {
		sync.Mutex
		ledger ledger
		// wrong is the first record that should not be there.
		wrong error
		// ends are the offsets after the last records seen, markers included.
		ends [partitions]int64
		// seen is when the last record came.
		seen time.Time
		// records counts them, without the markers.
		records int
	}
}

func newWatcher(bootstrap, topic string, l ledger) (*watcher, error) {
	from := map[int32]kgo.Offset{}
	for p := range int32(partitions) {
		from[p] = kgo.NewOffset().AtStart()
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.MetadataMinAge(200*time.Millisecond))
	if err != nil {
		return nil, err
	}
	w := &watcher{cl: cl, topic: topic}
	w.mu.ledger, w.mu.seen = l, time.Now()
	return w, nil
}

// run reads until ctx ends.
func (w *watcher) run(ctx context.Context) {
	for ctx.Err() == nil {
		fs := w.cl.PollFetches(ctx)
		w.mu.Lock()
		fs.EachRecord(w.addLocked)
		w.mu.Unlock()
	}
	w.cl.Close()
}

func (w *watcher) addLocked(r *kgo.Record) {
	w.mu.seen = time.Now()
	w.mu.ends[r.Partition] = r.Offset + 1
	if r.Attrs.IsControl() || w.mu.wrong != nil {
		return
	}
	w.mu.records++
	if err := w.mu.ledger.add(r.Partition, string(r.Key), string(r.Value)); err != nil {
		w.mu.wrong = fmt.Errorf("%s at offset %d: %w", w.topic, r.Offset, err)
	}
}

// progress is how the output compares with the input.
type progress struct {
	// wrong is the first record that should not be there, missing what is not there yet.
	wrong, missing error
	// silent is for how long nothing has come.
	silent time.Duration
	// records is how many have come.
	records int
}

func (w *watcher) compare(sent []int64) progress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return progress{w.mu.wrong, w.mu.ledger.missing(sent), time.Since(w.mu.seen), w.mu.records}
}

// readUpTo returns once everything below the offsets was read.
func (w *watcher) readUpTo(ctx context.Context, ends kadm.ListedOffsets) error {
	for {
		behind := false
		w.mu.Lock()
		ends.Each(func(o kadm.ListedOffset) { behind = behind || w.mu.ends[o.Partition] < o.Offset })
		at := w.mu.ends
		w.mu.Unlock()
		if !behind {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is read up to %v only: %w", w.topic, at, ctx.Err())
		case <-time.After(10 * time.Millisecond):
		}
	}
}
