package apps

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// numbered returns a record that does not fit into a small packet, even if it is compressed.
func numbered(topic string, number int) *kgo.Record {
	value := make([]byte, 2000)
	rand.Read(value)
	return &kgo.Record{Topic: topic, Key: []byte(strconv.Itoa(number)), Value: value}
}

func runFranz(ctx context.Context, r *Run, arrivals <-chan Application) error {
	g, ctx := errgroup.WithContext(ctx)
	forEach(ctx, arrivals, func(a Application) {
		g.Go(func() error { return franzApplication{a, r}.run(ctx) })
	})
	return g.Wait()
}

type franzApplication struct {
	Application
	r *Run
}

func (a franzApplication) run(ctx context.Context) error {
	switch a.Kind {
	case "producer":
		return a.repeat(ctx, a.produce)
	case "tenants":
		return a.repeat(ctx, a.produceForTenants, kgo.AllowAutoTopicCreation())
	case "transactions":
		return a.runTransactions(ctx, commitNumbered)
	case "table":
		return a.runTransactions(ctx, changeTable)
	case "consumer":
		return a.repeat(ctx, a.poll, kgo.ConsumeTopics(a.Topic))
	case "group":
		return a.repeat(ctx, a.pollAndCommit, kgo.ConsumeTopics(a.Topic), kgo.ConsumerGroup(a.Group))
	case "cache":
		return a.repeat(ctx, a.fillCache, kgo.ConsumeTopics(a.Topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	return fmt.Errorf("franz-go has no application of the kind %s", a.Kind)
}

func (a franzApplication) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(slices.Concat(opts, a.r.login.options(), []kgo.Opt{kit.Seeds(a.Bootstrap), kgo.Rack(a.Zone)})...)
}

// repeat takes one step after another with the same client.
func (a franzApplication) repeat(ctx context.Context, step func(context.Context, *kgo.Client, int), opts ...kgo.Opt) error {
	cl, err := a.newClient(append(opts, kgo.WithContext(ctx))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for number := 0; ctx.Err() == nil; number++ {
		step(ctx, cl, number)
		loop.Sleep(ctx, a.Pace, nil)
	}
	return nil
}

// report ignores the errors that the end of the run causes.
func (a franzApplication) report(ctx context.Context, number int, err error) {
	if err == nil {
		a.r.succeeded(a.Name, number)
	} else if ctx.Err() == nil {
		a.r.failed(a.Name, Error, err.Error())
	}
}

func (a franzApplication) produce(ctx context.Context, cl *kgo.Client, number int) {
	cl.Produce(ctx, numbered(a.Topic, number), func(_ *kgo.Record, err error) { a.report(ctx, number, err) })
}

// recordsPerTenant is the number of records after which the kind tenants names a new topic.
const recordsPerTenant = 50

func (a franzApplication) produceForTenants(ctx context.Context, cl *kgo.Client, number int) {
	if number%recordsPerTenant == 0 {
		cl.Produce(ctx, numbered(fmt.Sprint(a.Topic, "-", number), 0), nil)
	}
	sent := time.Now()
	cl.Produce(ctx, numbered(a.Topic, number), func(_ *kgo.Record, err error) {
		a.report(ctx, number, err)
		if took := time.Since(sent); took > longPause {
			a.report(ctx, number, fmt.Errorf("record %d took %.0f s", number, took.Seconds()))
		}
	})
}

func (a franzApplication) poll(ctx context.Context, cl *kgo.Client, number int) {
	a.report(ctx, number, cl.PollFetches(ctx).Err())
}

func (a franzApplication) pollAndCommit(ctx context.Context, cl *kgo.Client, number int) {
	fetches := cl.PollFetches(ctx)
	fetches.EachRecord(func(record *kgo.Record) { a.r.consumed(a.Name, record.Partition, record.Offset) })
	if err := fetches.Err(); err != nil {
		a.report(ctx, number, err)
	}
	if fetches.NumRecords() > 0 {
		a.report(ctx, number, cl.CommitRecords(ctx, fetches.Records()...))
	}
}

func (a franzApplication) fillCache(ctx context.Context, cl *kgo.Client, number int) {
	fetches := cl.PollFetches(ctx)
	fetches.EachRecord(func(record *kgo.Record) { a.r.cached(a.Name, rowOf(record)) })
	if err := fetches.Err(); err != nil {
		a.report(ctx, number, err)
	}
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
func (a franzApplication) runTransactions(ctx context.Context, do transaction) error {
	for number := 0; ctx.Err() == nil; number++ {
		cl, err := a.newClient(kgo.TransactionalID(a.Name))
		if err != nil {
			return err
		}
		closeClient := sync.OnceFunc(cl.Close)
		stop := context.AfterFunc(ctx, closeClient) // Nothing else ends the wait for a record that has been sent.
		for ; loop.Sleep(ctx, a.Pace, nil); number++ {
			err = do(ctx, cl, a.Name, number)
			if err != nil {
				break
			}
			a.r.succeeded(a.Name, number)
		}
		if ctx.Err() == nil {
			a.r.failed(a.Name, Crash, err.Error())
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

// writeFeed writes to the partitions of Feed in turn. It replaces its client after two seconds without an answer, and begins at the
// next broker.
func (r *Run) writeFeed(ctx context.Context) error {
	brokers := strings.Split(r.c.Bootstrap(), ",")
	for turn := 0; ctx.Err() == nil; turn++ {
		cl, err := kgo.NewClient(kgo.SeedBrokers(brokers[turn%len(brokers)]), kgo.DisableIdempotentWrite(), kgo.DisableClientMetrics(),
			kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		if err != nil {
			return err
		}
		for err == nil && loop.Sleep(ctx, r.pace, nil) {
			answered := make(chan error, 1)
			cl.Produce(ctx, numbered(Feed, 0), func(_ *kgo.Record, err error) { answered <- err })
			select {
			case err = <-answered:
			case <-time.After(2 * time.Second):
				err = context.DeadlineExceeded
			}
			if err == nil {
				r.succeeded(Feed, 0)
			}
		}
		cl.Close()
	}
	return nil
}
