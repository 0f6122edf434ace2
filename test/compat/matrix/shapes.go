package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/compat/wire"
)

// shape is a log that kbroker produces and Apache Kafka does not. docs/internals/log-shapes.md explains them.
type shape struct {
	// name is also the topic.
	name string
	// writes has a word for each batch, with commas between its records. k is a value of the key k, and -k its tombstone.
	// "(" begins a transaction, and COMMIT or ABORT ends it. A leading ~ marks what the broker then removes. The plain values
	// after "+" are written once it has done so.
	writes string
	// config is that of the topic, as words of the form name=value.
	config string
	// finish, if set, runs after the writes.
	finish func(*shapeBuilder, context.Context, shape) error
}

const (
	// compactedOnce keeps tombstones and markers for a day, and compactedFully removes them at once.
	compactedOnce  = "cleanup.policy=compact"
	compactedFully = "cleanup.policy=compact delete.retention.ms=500"
	tiered         = "remote.storage.enable=true local.retention.ms=1 remote.upload.interval.ms=1000 "
)

var shapes = []shape{
	{"last-tombstone", "a ~b,~c,~d ~-b ~-c,-d", compactedFully, nil},
	{"only-a-tombstone", "~a ~b ~-b -a", compactedFully, nil},
	{"markers-of-plain-data", "( ~a b COMMIT ( ~c ABORT ( ~d COMMIT ( a,d COMMIT", compactedOnce, nil},
	{"data-without-markers", "( a ~COMMIT ( ~b ~ABORT ( c ~COMMIT ( ~d ~COMMIT d", compactedFully, nil},
	{"last-tombstone-in-a-transaction", "a ~b,~c ( ~-b,-c COMMIT", compactedFully, nil},
	{"aborted-tail", "a ~b,~c ~-b,-c ( ~d ~e ABORT", compactedFully, nil},
	{"tier-last-tombstone", "~a b ~c ~-a -c", tiered + compactedFully, (*shapeBuilder).awaitOnlyInTier},
	{"tier-transactions", "( a ~COMMIT ( ~b ~ABORT ( ~c ~COMMIT ( -c COMMIT", tiered + compactedFully, (*shapeBuilder).awaitOnlyInTier},
	{"restored", "a ( b COMMIT c", tiered, (*shapeBuilder).deleteAndRestore},
	{"lost-records", "~a b ~c,~d e", "", (*shapeBuilder).acceptLoss},
	{"lost-tail", "a b ~c", "", (*shapeBuilder).acceptLoss},
	{"written-after-markers", "( a ~COMMIT ( b ~COMMIT + c", compactedFully, nil},
	{"written-after-a-tombstone", "a ~b ~-b + c", compactedFully, nil},
	{"written-after-an-abort", "a ~b ~-b ( ~c ~ABORT + d", compactedFully, nil},
	{"written-after-the-tier", "( a ~COMMIT ( b ~COMMIT + c", tiered + compactedFully, (*shapeBuilder).awaitOnlyInTier},
	{"written-after-a-loss", "a b ~c + d", "", (*shapeBuilder).acceptLoss},
	{"mirrored-markers-at-the-ends", "( ~gap COMMIT ( a,b COMMIT ( ~c ~d,~e ABORT f ( ~gap ABORT ( g COMMIT ( ~h ABORT", "", nil},
	{"mirrored-placeholders-at-the-ends", "( ~a,~b ~ABORT c ~gap ( ~d ~gap ~ABORT ~gap ( e ~COMMIT ( ~f ~ABORT", "", nil},
	{"mirrored-fetch-of-placeholders", "( " + strings.Repeat("~a,~b ", wholeFetch) + "ABORT c ( ~d ABORT e", "", nil},
	{"mirrored-fetch-of-aborts", "a " + strings.Repeat("( ~b ABORT ", wholeFetch) + "c", "", nil},
}

// entry is a record or a marker of a shape.
type entry struct {
	// key is COMMIT or ABORT for a marker. value is empty for a marker or a tombstone.
	key, value                            string
	removed, begins, inTransaction, flush bool
	// erases is set if the removed entries are erased after this one.
	erases bool
}

func (e entry) isMarker() bool { return e.key == "COMMIT" || e.key == "ABORT" }

// entries returns what is written, by offset.
func (s shape) entries() (list []entry) {
	var begins, open bool
	for batch := range strings.FieldsSeq(s.writes) {
		if batch == "(" {
			begins, open = true, true
			continue
		}
		if batch == "+" {
			continue
		}
		if batch == "|" {
			list[len(list)-1].erases = true
			continue
		}
		for word := range strings.SplitSeq(batch, ",") {
			e := entry{key: strings.TrimLeft(word, "~-"), removed: word[0] == '~', begins: begins, inTransaction: open}
			if !e.isMarker() && !strings.Contains(word, "-") {
				e.value = samples(len(list), len(list)+1)[0]
			}
			list, begins, open = append(list, e), false, open && !e.isMarker()
		}
		list[len(list)-1].flush = true
	}
	return list
}

// remaining returns the values that a consumer gets, and the offset after the last of them.
func (s shape) remaining() (values []string, next int64) {
	for offset, e := range s.entries() {
		if !e.removed && !e.isMarker() {
			values, next = append(values, e.value), int64(offset+1)
		}
	}
	return values, next
}

// lacksLastRecord reports whether the last record that a consumer would get from the untouched log is aborted or lost, and
// therefore removed. A client that commits only what it has delivered then keeps a lag until the next write.
func (s shape) lacksLastRecord(isolation string) bool {
	for _, e := range slices.Backward(s.entries()) {
		if e.key == "ABORT" && isolation == readCommitted {
			return false
		}
		if !e.isMarker() {
			return e.removed
		}
	}
	return false
}

// untouched is a topic with the same writes and nothing removed. That is how they stay in Apache Kafka's active segment.
func (s shape) untouched() string { return s.name + "-untouched" }

// withStore gives the broker a tier in a directory that is removed with the cluster.
func withStore(o *kafka.Options) error {
	dir, err := os.MkdirTemp("", "kbroker-shapes-")
	o.Dir, o.Config["remote.log.storage.url"] = dir, "file://"+filepath.ToSlash(filepath.Join(dir, "store"))
	if err != nil {
		return err
	}
	return os.Mkdir(filepath.Join(dir, "store"), 0o755)
}

// shapeBuilder makes a broker produce shapes, with the means of a user.
type shapeBuilder struct {
	job    *job
	modern *modernClient
	// restoring is held during a restore. The shapes are built at the same time, and a broker refuses a second restore.
	restoring sync.Mutex
}

func (b *shapeBuilder) build(ctx context.Context, s shape) error {
	if s.isErased() {
		return b.buildErased(ctx, s)
	}
	if s.isMirrored() {
		return b.finishMirrored(ctx, s)
	}
	first := s
	first.writes, _, _ = strings.Cut(s.writes, "+")
	if err := errors.Join(b.write(ctx, s.name, first.entries()), b.write(ctx, s.untouched(), s.entries())); err != nil {
		return err
	}
	if err := b.configure(ctx, s); err != nil { // only now, so that a pause between the writes changes nothing
		return err
	}
	if s.finish != nil {
		if err := s.finish(b, ctx, first); err != nil {
			return err
		}
	}
	if err := b.writeAgain(ctx, s, len(first.entries())); err != nil {
		return err
	}
	return eventually(ctx, func() error { return b.checkRemoved(ctx, s.name, s.entries()) })
}

// configure applies the settings, and has a compacted topic compacted once. Later writes stay in its active segment.
func (b *shapeBuilder) configure(ctx context.Context, s shape) error {
	if s.config == "" {
		return nil
	}
	args := []string{"config", "alter", "topic", s.name}
	for setting := range strings.FieldsSeq(s.config) {
		args = append(args, "--set", setting)
	}
	err := b.command(ctx, args...)
	if err != nil || !strings.Contains(s.config, compactedOnce) {
		return err
	}
	return b.command(ctx, "compaction", "run", s.name, "--wait")
}

// writeAgain writes the entries from an offset on, once the first removal shows that the log was compacted.
func (b *shapeBuilder) writeAgain(ctx context.Context, s shape, from int) error {
	entries := s.entries()
	settled := slices.IndexFunc(entries[:from], func(e entry) bool { return e.removed }) + 1
	if err := eventually(ctx, func() error { return b.checkRemoved(ctx, s.name, entries[:settled]) }); err != nil {
		return err
	}
	for _, e := range entries[from:] {
		if err := b.modern.ProduceSync(ctx, &kgo.Record{Topic: s.name, Key: []byte(e.key), Value: []byte(e.value)}).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

func (b *shapeBuilder) write(ctx context.Context, topic string, entries []entry, settings ...string) error {
	config := map[string]string{}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		config[name] = value
	}
	if err := createTopic(ctx, b.job, topic, 1, config); err != nil {
		return err
	}
	transactional, err := newModernClient(b.job, kgo.TransactionalID(topic))
	if err != nil {
		return err
	}
	defer transactional.Close()
	var batch []*kgo.Record
	for offset, e := range entries {
		producer, r := b.modern, &kgo.Record{Topic: topic, Key: []byte(e.key)}
		if e.inTransaction {
			producer = transactional
		}
		if e.value != "" {
			r.Value = []byte(e.value)
		}
		if e.begins {
			err = producer.BeginTransaction()
		}
		switch {
		case e.isMarker(): // the marker is written after the response
			err = errors.Join(producer.EndTransaction(ctx, e.key == "COMMIT"), awaitOffset(ctx, b.modern.admin.ListEndOffsets, topic, offset+1))
		case e.flush:
			err, batch = errors.Join(err, producer.ProduceSync(ctx, append(batch, r)...).FirstErr()), nil
		default:
			batch = append(batch, r)
		}
		if err == nil && e.erases {
			err = b.eraseRemoved(ctx, topic, entries[:offset+1])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitOffset waits until a listed offset of a topic's only partition has a value.
func awaitOffset(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topic string, want int) error {
	return eventually(ctx, func() error {
		listed, err := list(ctx, topic)
		if got, _ := listed.Lookup(topic, 0); got.Offset != int64(want) {
			return errors.Join(err, got.Err, fmt.Errorf("the listed offset is %d, want %d", got.Offset, want))
		}
		return nil
	})
}

// checkRemoved returns an error if the broker serves an entry that it is to remove.
func (b *shapeBuilder) checkRemoved(ctx context.Context, topic string, entries []entry) error {
	conn, err := wire.Dial(ctx, b.job.bootstrap())
	if err != nil {
		return err
	}
	defer conn.Close()
	for offset, e := range entries {
		if !e.removed {
			continue
		}
		req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = int64(offset), 1<<20
		req.Version, req.MinBytes, req.MaxWaitMillis = 12, 1, 2000
		req.ReplicaID = -2 // A consumer would get a marker in place of a removed tail.
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		resp, err := conn.Request(ctx, req)
		if err != nil {
			return err
		}
		got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: p.FetchOffset},
			&resp.(*kmsg.FetchResponse).Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if got.Err != nil || slices.ContainsFunc(got.Records, func(r *kgo.Record) bool { return r.Offset == p.FetchOffset }) {
			return errors.Join(got.Err, fmt.Errorf("offset %d is not removed", offset))
		}
	}
	return nil
}

func (b *shapeBuilder) awaitOnlyInTier(ctx context.Context, s shape) error {
	return awaitOffset(ctx, b.modern.admin.ListLocalLogStartOffsets, s.name, len(s.entries()))
}

func (b *shapeBuilder) deleteAndRestore(ctx context.Context, s shape) error {
	if err := b.awaitOnlyInTier(ctx, s); err != nil {
		return err
	}
	if _, err := b.modern.admin.DeleteTopic(ctx, s.name); err != nil {
		return err
	}
	b.restoring.Lock()
	defer b.restoring.Unlock()
	return b.command(ctx, "tier", "restore", s.name)
}

func (b *shapeBuilder) restoreAndLeave(ctx context.Context, s shape) error {
	if err := b.deleteAndRestore(ctx, s); err != nil {
		return err
	}
	return b.command(ctx, "tier", "leave", s.name)
}

// acceptLoss damages the records that are to be removed, and gives them up.
func (b *shapeBuilder) acceptLoss(ctx context.Context, s shape) error {
	f, err := os.OpenFile(filepath.Join(b.job.cluster.Nodes()[0].LogDir(), s.name+"-0", fmt.Sprintf("%020d.log", 0)), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	data, err := io.ReadAll(f)
	for _, e := range s.entries() {
		if e.removed && err == nil {
			_, err = f.WriteAt([]byte("damage"), int64(bytes.Index(data, []byte(e.value))))
		}
	}
	if err != nil {
		return err
	}
	return b.command(ctx, "scrub", s.name, "--accept-loss")
}

func (b *shapeBuilder) command(ctx context.Context, args ...string) error {
	program, err := b.job.kbroker()
	if err != nil {
		return err
	}
	return runIn(ctx, b.job.log, b.job.dir, program, append(args, "--bootstrap", b.job.bootstrap())...)
}
