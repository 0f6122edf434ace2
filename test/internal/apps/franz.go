package apps

import (
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// pace returns the time between two records of an application. A cluster in zones has more nodes and applications on the same machine.
func (r *Run) pace() time.Duration {
	if len(r.caches) > 0 {
		return 600 * time.Millisecond
	}
	return 200 * time.Millisecond
}

// FranzGo runs in the test's own process, and needs no installation.
var FranzGo = Library{"franz", writers, runFranz}

// numbered returns a record that does not fit into a small packet, even if it is compressed.
func numbered(topic string, number int) *kgo.Record {
	value := make([]byte, 2000)
	rand.Read(value)
	return &kgo.Record{Topic: topic, Key: []byte(strconv.Itoa(number)), Value: value}
}

func runFranz(ctx context.Context, bootstrap string, r *Run) error {
	g, ctx := errgroup.WithContext(ctx)
	repeat := func(name string, step func(cl *kgo.Client, name string, number int) error, opts ...kgo.Opt) {
		g.Go(func() error {
			cl, err := kgo.NewClient(append(opts, kit.Seeds(bootstrap), kgo.WithContext(ctx))...)
			if err != nil {
				return err
			}
			defer cl.Close()
			for number := 0; loop.Sleep(ctx, r.pace(), nil); number++ {
				if err := step(cl, name, number); err != nil {
					r.note(fmt.Sprint(name, ": ", err))
				}
			}
			return nil
		})
	}
	report := func(name string, number int, err error) error {
		if err == nil {
			r.succeeded(name, number)
		}
		return err
	}
	repeat("franz-producer", func(cl *kgo.Client, name string, number int) error {
		cl.Produce(ctx, numbered(name, number), func(_ *kgo.Record, err error) { report(name, number, err) })
		return nil
	})
	g.Go(func() error { return runTransactions(ctx, bootstrap, r, "franz-transactions", commitNumbered) })
	poll := func(cl *kgo.Client, name string, number int) error {
		return report(name, number, cl.PollFetches(ctx).Err())
	}
	repeat("franz-consumer", poll, kgo.ConsumeTopics(Feed))
	repeat("franz-group", func(cl *kgo.Client, name string, number int) error {
		fetches := cl.PollFetches(ctx)
		if fetches.NumRecords() == 0 {
			return fetches.Err()
		}
		return report(name, number, cl.CommitRecords(ctx, fetches.Records()...))
	}, kgo.ConsumeTopics(Feed), kgo.ConsumerGroup("franz-group"))
	if cacheZone := r.cacheZone("franz"); cacheZone != "" {
		for _, zone := range ZoneNames {
			repeat("franz-rack-"+zone, poll, kgo.ConsumeTopics(Feed), kgo.Rack(zone))
		}
		g.Go(func() error { return runTransactions(ctx, bootstrap, r, "franz-table", changeTable) })
		repeat("franz-cache", func(cl *kgo.Client, name string, _ int) error {
			fetches := cl.PollFetches(ctx)
			fetches.EachRecord(func(record *kgo.Record) { r.cached(name, rowOf(record)) })
			return fetches.Err()
		}, kgo.ConsumeTopics(Table), kgo.Rack(cacheZone), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	return g.Wait()
}

// transaction runs one numbered transaction of an application.
type transaction func(ctx context.Context, cl *kgo.Client, name string, number int) error

func commitNumbered(ctx context.Context, cl *kgo.Client, name string, number int) error {
	return transact(ctx, cl, kgo.TryCommit, numbered(name, number))
}

func changeTable(ctx context.Context, cl *kgo.Client, name string, number int) error {
	records := []*kgo.Record{{Topic: Table, Key: []byte(tableKey(name, number)), Value: []byte("v")}}
	if deletes(number) {
		records = append(records, &kgo.Record{Topic: Table, Key: []byte(tableKey(name, number-keyLifetime))})
	}
	return transact(ctx, cl, kgo.TransactionEndTry(!aborts(number)), records...)
}

// runTransactions starts over with a new producer after an error, which aborts the open transaction.
func runTransactions(ctx context.Context, bootstrap string, r *Run, name string, do transaction) error {
	for number := 0; ctx.Err() == nil; number++ {
		cl, err := kgo.NewClient(kit.Seeds(bootstrap), kgo.TransactionalID(name))
		if err != nil {
			return err
		}
		closeClient := sync.OnceFunc(cl.Close)
		stop := context.AfterFunc(ctx, closeClient) // Nothing else ends the wait for a record that has been sent.
		for ; loop.Sleep(ctx, r.pace(), nil); number++ {
			if err := do(ctx, cl, name, number); err != nil {
				r.note(fmt.Sprint(name, ": ", err))
				break
			}
			r.succeeded(name, number)
		}
		stop()
		closeClient()
	}
	return nil
}

func transact(ctx context.Context, cl *kgo.Client, end kgo.TransactionEndTry, records ...*kgo.Record) error {
	err := cl.BeginTransaction()
	if err == nil {
		err = cl.ProduceSync(ctx, records...).FirstErr()
	}
	if err == nil {
		err = cl.EndTransaction(ctx, end)
	}
	return err
}

// feed writes the topic of the readers. It replaces its client after two seconds without an answer, and begins at the next broker.
func feed(ctx context.Context, brokers []string, pace time.Duration) error {
	for turn := 0; ctx.Err() == nil; turn++ {
		cl, err := kgo.NewClient(kgo.SeedBrokers(brokers[turn%len(brokers)]), kgo.DisableIdempotentWrite(), kgo.DisableClientMetrics())
		if err != nil {
			return err
		}
		for err == nil && loop.Sleep(ctx, pace, nil) {
			answered := make(chan error, 1)
			cl.Produce(ctx, numbered(Feed, 0), func(_ *kgo.Record, err error) { answered <- err })
			select {
			case err = <-answered:
			case <-time.After(2 * time.Second):
				err = context.DeadlineExceeded
			}
		}
		cl.Close()
	}
	return nil
}
