package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
	"github.com/kbroker/kbroker/internal/cli/output"
)

const (
	// minDeliveryTimeout leaves the client time for a retry.
	minDeliveryTimeout = time.Second
	watchdogPeriod     = 100 * time.Millisecond
	// maxBufferedBytes bounds the records that wait for an acknowledgement. The largest record must fit.
	maxBufferedBytes = maxLine + 1<<20
)

// topicWriter produces to one topic.
type topicWriter struct {
	r        *transfer
	cl       *kgo.Client
	topic    string
	existing []kadm.TopicDetail // the topic, or empty if its metadata is not available yet
	refusals refusalLog
	flags    *writeFlags
	notes    *connectionNotes
	// placer is started for the first key, so that records without keys cost no request. It stays nil unless the topic needs it.
	placer     *keyPlacer
	hasSeenKey bool

	sending     context.Context // outlives an interrupt, so that the records that were read get written
	stopFeeding context.CancelFunc
	onAck       func(*kgo.Record, error)
	failure     atomic.Pointer[error] // the first one
	backlog     produceBacklog
	// incomplete is set by a feed that has sent all that it has, and knows that records may be missing from that.
	incomplete error
}

// writeRecords runs feed, waits for the records that it has sent and prints their number. The context of feed ends with
// the first record that fails.
func (r *transfer) writeRecords(
	ctx context.Context, f *writeFlags, topic string, feed func(context.Context, *topicWriter) error,
) error {
	w := &topicWriter{r: r, topic: topic, flags: f}
	if err := w.open(ctx, f); err != nil {
		return err
	}
	defer w.cl.Close()
	var err error
	if f.transactionalID == "" {
		err = w.run(ctx, feed)
	} else if err = w.transact(ctx, feed); err != nil {
		r.meter.records.Store(0)
		r.meter.bytes.Store(0)
	}
	count := r.meter.records.Load()
	result := map[string]any{"topic": topic, "records": count, "bytes": r.meter.bytes.Load()}
	if err == nil && w.incomplete != nil {
		result["incomplete"] = w.incomplete.Error()
		err = &command.ExitError{Code: command.ExitIncomplete, Err: w.incomplete}
	}
	switch {
	case r.JSON:
		_, _ = r.meter.Write(nil) // erases the progress line
		return errors.Join(output.WriteJSON(r.Out, result), err)
	case err != nil && count == 0:
		return err
	}
	return errors.Join(output.Say(r.Err, "wrote %s to %s", output.Plural(int(count), "record"), topic), err)
}

func (w *topicWriter) open(ctx context.Context, f *writeFlags) error {
	opts, err := f.options()
	if err != nil {
		return err
	}
	w.notes = &connectionNotes{w: w.r.Err}
	var batch atomic.Int32
	batch.Store(defaultBatch)
	w.cl, err = w.r.Connect(ctx, append(opts, kgo.AllowAutoTopicCreation(), kgo.WithHooks(w.notes, &w.backlog),
		kgo.WithLogger(&w.refusals),
		kgo.MaxBufferedBytes(maxBufferedBytes), kgo.ProducerBatchMaxBytesFn(func(string) int32 { return batch.Load() }))...)
	if err != nil {
		return err
	}
	w.notes.begin()
	ctx, cancel := context.WithTimeout(ctx, w.r.Timeout)
	defer cancel()
	if found, err := admin.MustExist(ctx, kadm.NewClient(w.cl), w.topic); err == nil { // otherwise the first record may create it
		w.existing = found
	}
	batch.Store(largestBatch(ctx, w.cl, w.topic))
	return nil
}

func (w *topicWriter) checkPartition(partition int32) error {
	if partition == anyPartition {
		return nil
	}
	return havePartitions(w.existing, []int32{partition})
}

func (w *topicWriter) run(ctx context.Context, feed func(context.Context, *topicWriter) error) error {
	feeding, stopFeeding := context.WithCancel(ctx)
	defer stopFeeding()
	sending, stopSending := context.WithCancel(context.WithoutCancel(ctx))
	w.sending, w.stopFeeding, w.onAck = sending, stopFeeding, w.acknowledged
	var watchdog sync.WaitGroup
	watchdog.Go(func() { w.watch(ctx); stopSending() })
	err := feed(feeding, w)
	if w.placer != nil {
		w.placer.finish()
	}
	if w.failure.Load() != nil {
		err = nil // the failure has cut the feed short
	}
	_ = w.cl.Flush(sending) // it fails only after the watchdog has recorded why
	stopSending()
	watchdog.Wait()
	failure := w.failure.Load()
	if failure == nil {
		return err
	}
	refused := w.r.produceError(w.topic, *failure)
	if errors.Is(*failure, kerr.PolicyViolation) { // The client drops the broker's message.
		refused = cmp.Or(admin.New(w.cl).RefuseIfMirrored(ctx, w.topic), refused)
	}
	if code := w.refusals.code.Load(); code != nil && errors.Is(*failure, kgo.ErrRecordTimeout) {
		refused = fmt.Errorf("%w (its last refusal was %s)", refused, *code)
	} else if unreached := w.notes.neverReached(); unreached != nil && errors.Is(*failure, kgo.ErrRecordTimeout) {
		refused = fmt.Errorf("%w; %w", unreached, refused)
	}
	return errors.Join(err, refused)
}

// send takes ownership of a record. It blocks while the buffer is full.
func (w *topicWriter) send(rec *kgo.Record) {
	if rec.Key != nil && !w.hasSeenKey && !w.flags.choosePartitions() {
		w.hasSeenKey = true
		w.placer = startKeyPlacer(w, w.flags.sourceClient, rec)
	}
	if w.placer != nil {
		w.placer.input <- rec
		return
	}
	w.produce(rec)
}

func (w *topicWriter) produce(rec *kgo.Record) {
	rec.Topic = w.topic
	w.cl.Produce(w.sending, rec, w.onAck)
}

func (w *topicWriter) acknowledged(rec *kgo.Record, err error) {
	if err != nil {
		w.fail(err)
		return
	}
	w.r.meter.count(rec)
	w.backlog.add(rec.Partition, 0, 1)
}

func (w *topicWriter) fail(err error) {
	w.failure.CompareAndSwap(nil, new(err))
	w.stopFeeding()
}

// watch fails the write when a partition acknowledges nothing within --timeout. The client's own delivery timeout would
// fail a long queue on a slow link, and never gives up a record that is in flight.
func (w *topicWriter) watch(ctx context.Context) {
	limit := max(w.r.Timeout, minDeliveryTimeout)
	var overall stallClock // covers the records that still wait for metadata
	hinted := false
	for admin.Sleep(w.sending, watchdogPeriod) == nil {
		pending, now := w.cl.BufferedProduceRecords(), time.Now()
		if max(overall.observe(pending, w.r.meter.records.Load(), now), w.backlog.longestStall(now)) >= limit {
			w.fail(kgo.ErrRecordTimeout)
			return
		}
		if ctx.Err() != nil && pending > 0 && !hinted {
			hinted = true
			w.r.Progressf("waiting for the acknowledgement of %s; a second Ctrl-C ends at once", output.Plural(int(pending), "record"))
		}
	}
}

// transact is run within one transaction, which it aborts on any failure.
func (w *topicWriter) transact(ctx context.Context, feed func(context.Context, *topicWriter) error) error {
	beginning, cancel := context.WithTimeout(ctx, w.r.Timeout)
	defer cancel()
	if err := admin.BeginTransaction(beginning, w.cl); err != nil {
		return command.Explain(fmt.Errorf("begin the transaction: %w", err))
	}
	err := w.run(ctx, feed)
	ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), w.r.Timeout)
	defer cancel()
	if err == nil {
		if err := w.cl.EndTransaction(ctx, kgo.TryCommit); err != nil {
			return fmt.Errorf("the commit was not confirmed: %w", w.r.produceError(w.topic, err))
		}
		return nil
	}
	if w.cl.AbortBufferedRecords(ctx) != nil || w.cl.EndTransaction(ctx, kgo.TryAbort) != nil {
		return fmt.Errorf("%w; nothing is committed, and the cluster aborts the transaction after --transaction-timeout", err)
	}
	return fmt.Errorf("%w; the transaction was aborted", err)
}
