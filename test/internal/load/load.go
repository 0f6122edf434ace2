package load

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The topics of a load.
const (
	plainTopic     = "load"
	txnTopic       = "load-txn"
	compactedTopic = "load-compacted"
	partitions     = 3
)

// Patience bounds every wait. It only has to be long enough for a busy machine.
const Patience = 2 * time.Minute

// Options describes a load.
type Options struct {
	// Client holds the seeds and the login. Topics, groups and transactional ids begin with "load".
	Client []kgo.Opt
	// Replicas is the replication factor of the topics.
	Replicas int
	// Interval is the pause between two writes. The other clients pause several times as long.
	Interval time.Duration
	// ConsumerGroup and ShareGroup add a group of KIP-848 and of KIP-932 to the classic one.
	ConsumerGroup, ShareGroup bool
	// KafkaRefusals, if set, returns how many commits Apache Kafka has logged as refused. A coordinator of Kafka that has just been
	// replaced may refuse one from its old state. That many commits are sent again, and have to succeed then.
	KafkaRefusals func() int
}

// Load is a running load. Its methods are for one goroutine.
type Load struct {
	options Options
	// ctx ends at the first failure, which is its cause.
	ctx     context.Context
	fail    context.CancelCauseFunc
	clients []*kgo.Client
	running sync.WaitGroup
	// shareMayRepeat is set by AllowShareRepeats.
	shareMayRepeat atomic.Bool

	admin            *kadm.Client
	plain            plainWriter
	txn              txnWriter
	writers, readers []*worker
	idleOffset       int64
}

// worker repeats the rounds of one client.
type worker struct {
	name string
	// done counts the records or transactions that the client has finished.
	done  *atomic.Int64
	quit  atomic.Bool
	ended chan struct{}
}

// NewClient returns a client that retries for as long as a node may be away, and notices changes at once. Its records name
// their partitions.
func NewClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.FetchMaxWait(250 * time.Millisecond), kgo.DisableClientMetrics(),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.RequestRetries(math.MaxInt32), kgo.RetryTimeout(Patience),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(),
	}, opts...)...)
}

// Start creates the topics and returns once every client is at work. The caller has to call Close.
func Start(ctx context.Context, o Options) (*Load, error) {
	l := &Load{options: o}
	l.ctx, l.fail = context.WithCancelCause(ctx)
	if err := l.start(); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

func (l *Load) start() error {
	cl, err := l.client()
	if err != nil {
		return err
	}
	l.admin = kadm.NewClient(cl)
	l.admin.SetTimeoutMillis(int32(Patience.Milliseconds()))
	for _, topic := range []string{plainTopic, txnTopic, compactedTopic} {
		settings := map[string]*string{"min.insync.replicas": new(fmt.Sprint(max(1, l.options.Replicas-1)))}
		if topic == compactedTopic {
			settings["cleanup.policy"], settings["segment.ms"], settings["min.cleanable.dirty.ratio"] = new("compact"), new("5000"), new("0.01")
		}
		if _, err := l.admin.CreateTopic(l.ctx, partitions, int16(l.options.Replicas), settings, topic); err != nil {
			return fmt.Errorf("create %s: %w", topic, err)
		}
	}
	if err := errors.Join(l.startReaders(cl), l.startWriters()); err != nil {
		return err
	}
	return l.AwaitProgress()
}

func (l *Load) connect(opts ...kgo.Opt) (*kgo.Client, error) {
	return NewClient(slices.Concat(l.options.Client, opts, []kgo.Opt{kgo.WithContext(l.ctx)})...)
}

// client is connect for a client that Close ends.
func (l *Load) client(opts ...kgo.Opt) (*kgo.Client, error) {
	cl, err := l.connect(opts...)
	if err == nil {
		l.clients = append(l.clients, cl)
	}
	return cl, err
}

func (l *Load) repeat(name string, done *atomic.Int64, pause time.Duration, round func(context.Context) error) *worker {
	w := &worker{name: name, done: done, ended: make(chan struct{})}
	l.running.Go(func() {
		defer close(w.ended)
		for ; !w.quit.Load() && l.ctx.Err() == nil; time.Sleep(pause) {
			if err := round(l.ctx); err != nil {
				l.fail(fmt.Errorf("%s: %w", name, err))
			}
		}
	})
	return w
}

// eventually returns nil once check does. Otherwise it returns the load's failure, or check's last error.
func (l *Load) eventually(check func() error) error {
	for deadline := time.Now().Add(Patience); ; time.Sleep(20 * time.Millisecond) {
		if err := check(); l.ctx.Err() != nil {
			return context.Cause(l.ctx)
		} else if err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

func (l *Load) await(w *worker, goal int64) error {
	return l.eventually(func() error {
		if done := w.done.Load(); done < goal {
			return fmt.Errorf("%s stands still at %d of %d", w.name, done, goal)
		}
		return nil
	})
}

// AwaitProgress returns once the writers have written more and the groups have read some of that, or the load has failed.
func (l *Load) AwaitProgress() error {
	written := l.plain.done.Load()
	for _, w := range l.writers {
		if err := l.await(w, w.done.Load()+abortEvery); err != nil {
			return err
		}
	}
	for _, w := range l.readers {
		if err := l.await(w, written+1); err != nil {
			return err
		}
	}
	return l.advanceIdleGroup()
}

// Close ends the clients without any check.
func (l *Load) Close() {
	l.fail(nil)
	for _, cl := range l.clients {
		cl.Close()
	}
	l.clients = nil
	l.running.Wait()
}
