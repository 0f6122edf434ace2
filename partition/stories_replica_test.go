package partition_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/storage/journal"
	"github.com/kbroker/kbroker/internal/storage/segwriter"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// replica is the log of a story. It stands in for the broker around that log, for the producers, and for another replica.
type replica struct {
	t        *testing.T
	disk     *disk
	log      *partition.Partition // nil while it is not open
	settings map[string]string
	// checkpoints has what the log directory knows about the log.
	checkpoints partition.Options
	journal     []journalEntry
	epoch       int32
	// sent has the batches of the idempotent producers by their values, and sequences has their next sequence numbers.
	sent      map[string]record.Batch
	sequences map[int64]int32
	// expected has the acknowledged records that nobody has removed. Those below durableEnd must survive a power failure.
	expected   []acknowledged
	durableEnd int64
	// firstOffsets has the offset at which each value was first acknowledged, unless the end of the log was cut there since.
	firstOffsets map[string]int64
	// harmed is set once the story has damaged a file.
	harmed bool
	// said has the answers to the present command.
	said []string
}

type acknowledged struct {
	offset int64
	value  string
	// batch is nil if the record may or may not be there, because its removal was interrupted.
	batch record.Batch
}

func (a acknowledged) isIn(list []acknowledged) bool {
	return slices.ContainsFunc(list, func(other acknowledged) bool { return other.offset == a.offset && other.value == a.value })
}

type journalEntry struct {
	journal.Range
	data []byte
}

func newReplica(t *testing.T, without string) *replica {
	r := &replica{t: t, disk: newDisk(t, without), settings: map[string]string{}, sent: map[string]record.Batch{}, sequences: map[int64]int32{}}
	r.firstOffsets, r.checkpoints.CleanShutdown = map[string]int64{}, true
	require.NoError(t, r.open())
	return r
}

var longName = regexp.MustCompile(folder + `/[\w.-]+`)

// play returns the answers to the commands, and with trace also their file operations.
func (r *replica) play(commands []string, trace bool) string {
	var out strings.Builder
	for _, line := range commands {
		r.disk.operations, r.said = nil, nil
		err := r.do(strings.Fields(line))
		if err != nil {
			message := strings.ReplaceAll(err.Error(), kerr.KafkaStorageError.Error(), kerr.KafkaStorageError.Message)
			r.say("error: %s", longName.ReplaceAllStringFunc(message, shortName))
		}
		if trace {
			r.said = append(r.disk.operations, r.said...)
		}
		if trace || len(r.said) > 0 {
			out.WriteString(strings.Join(append([]string{"> " + line}, r.said...), "\n  ") + "\n")
		}
		if r.log != nil && r.disk.left == nil {
			maps.DeleteFunc(r.firstOffsets, func(_ string, offset int64) bool { return offset >= r.log.LogEndOffset() })
			r.durableEnd = r.log.Durability().End()
			r.checkpoints.HighWatermark = r.log.HighWatermark()
			r.checkpoints.RecoveryPoint = r.log.RecoveryPoint()
		}
	}
	return out.String()
}

func (r *replica) say(format string, args ...any) {
	r.said = append(r.said, fmt.Sprintf(format, args...))
}

func (r *replica) number(word string) int64 {
	n, err := strconv.ParseInt(word, 10, 64)
	require.NoError(r.t, err)
	return n
}

func (r *replica) do(words []string) (err error) {
	switch verb, args := words[0], words[1:]; verb {
	case "set":
		r.settings[args[0]] = args[1]
		r.log.SetConfig(r.config())
	case "append":
		for _, value := range args {
			err = errors.Join(err, r.send(r.batch(record.Options{}, value)))
		}
	case "produce", "transaction":
		id := r.number(args[0])
		for _, value := range args[1:] {
			o := record.Options{Idempotent: true, ProducerID: id, BaseSequence: r.sequences[id], Transactional: verb == "transaction"}
			r.sent[value] = r.batch(o, value)
			r.sequences[id]++
			err = errors.Join(err, r.send(r.sent[value]))
		}
	case "retry":
		return r.send(r.sent[args[0]])
	case "commit", "abort":
		_, err = r.log.AppendMarker(model.Marker{ProducerID: r.number(args[0]), Commit: verb == "commit"}, r.epoch)
		r.log.SetHighWatermark(r.log.LogEndOffset())
	case "lead":
		r.epoch = int32(r.number(args[0]))
		return r.log.BecomeLeader(r.epoch)
	case "roll":
		_, err = r.log.Roll()
	case "flush":
		return r.log.Flush()
	case "attach":
		return errors.Join(r.log.Durability().Attach(), r.log.Flush())
	case "journal":
		return r.syncThroughJournal()
	case "point":
		return r.advancePoint()
	case "wait":
		d, err := time.ParseDuration(args[0])
		require.NoError(r.t, err)
		time.Sleep(d)
		r.log.Upkeep(time.Now())
	case "repair":
		for _, d := range r.log.Damage() {
			err = errors.Join(err, r.log.Repair(r.t.Context(), d, partition.RepairOptions{Source: r.otherReplica}))
		}
	case "truncate", "delete-records", "retain", "compact":
		return r.remove(verb, args)
	default:
		return r.harm(verb, args)
	}
	return err
}

// remove has the commands that take records out of the log.
func (r *replica) remove(verb string, args []string) (err error) {
	log := r.log.By(removal.Operator("the story"))
	gone := func(a acknowledged) bool { return a.offset < log.LogStartOffset() }
	switch verb {
	case "truncate":
		if len(args) > 1 {
			log = r.log.By(removal.None())
		}
		err = log.Truncate(r.number(args[0]))
		gone = func(a acknowledged) bool { return a.offset >= log.LogEndOffset() }
	case "delete-records":
		err = log.SetLogStartOffset(r.number(args[0]))
	case "retain":
		_, err = log.Retain(time.Now())
	case "compact":
		err = r.compact(args)
		gone = func(a acknowledged) bool { return err == nil && slices.Contains(args, a.value) }
	}
	// After a kill in the middle, the records may stay or go.
	for i, a := range r.expected {
		if gone(a) && r.disk.left != nil {
			r.expected[i].batch = nil
		}
	}
	if r.disk.left == nil {
		r.expected = slices.DeleteFunc(r.expected, gone)
	}
	return err
}

// harm has the commands that stop and start the log, or damage its files.
func (r *replica) harm(verb string, args []string) (err error) {
	d := r.disk
	r.harmed = r.harmed || slices.Contains([]string{"lose", "shorten", "garble"}, verb)
	switch verb {
	case "fail", "full":
		d.failNext(strings.Join(args, " "), verb == "full")
	case "kill-before":
		d.killBefore = strings.Join(args, " ")
	case "close":
		err = r.log.Close()
		r.checkpoints.CleanShutdown, r.checkpoints.RecoveryPoint = err == nil, r.log.RecoveryPoint()
		r.durableEnd, r.log = r.log.RecoveryPoint(), nil
	case "kill":
		d.kill()
		r.log = nil
	case "power-cut":
		d.cutPower(args[min(1, len(args)):])
		r.log = nil
	case "open":
		return r.open()
	case "lose":
		for _, name := range args {
			require.NoError(r.t, d.mem.Remove(d.find(name)))
		}
	case "shorten":
		content := d.read(args[0])
		return vfs.WriteFile(d.mem, d.find(args[0]), content[:int64(len(content))-r.number(args[1])])
	case "garble":
		d.writeAt(args[0], []byte("?"), int64(bytes.LastIndex(d.read(args[0]), []byte(args[1]))))
	default:
		require.Failf(r.t, "unknown command", "%s", verb)
	}
	return err
}

func (r *replica) config() *config.Topic {
	cfg, err := config.Default().Topic(r.settings)
	require.NoError(r.t, err)
	return cfg
}

func (r *replica) open() (err error) {
	r.disk.breakRule()
	for _, e := range r.journal {
		if slices.Contains(r.disk.files(), e.ID.FileName()) {
			r.disk.writeAt(fmt.Sprint(e.Segment, ".log"), e.data, e.Pos)
			r.say("the journal has replayed the records below offset %d", e.End)
		}
	}
	o := r.checkpoints
	o.FS, o.Dir, o.TP, o.Config, o.Files = r.disk, folder, model.TopicPartition{Topic: "t"}, r.config(), segment.NewCache(100)
	o.SetAside = func(from, to int64, _ io.Reader, _ int64) error {
		r.say("offsets %d to %d are set aside", from, to-1)
		return nil
	}
	r.checkpoints.CleanShutdown = false
	r.log, err = partition.Open(r.t.Context(), o)
	if err != nil {
		return err
	}
	// A log may lose its unsynced end, because it is shorter then, and fetches those records again.
	r.expected = slices.DeleteFunc(r.expected, func(a acknowledged) bool { return a.offset >= max(r.durableEnd, r.log.LogEndOffset()) })
	return nil
}

func (r *replica) batch(o record.Options, value string) record.Batch {
	builder := record.NewBuilder(o)
	builder.Add(time.Now().UnixMilli(), []byte("k"), []byte(value))
	b, err := builder.Finish()
	require.NoError(r.t, err)
	return b
}

func (r *replica) send(b record.Batch) error {
	b, end := slices.Clone(b), r.log.LogEndOffset()
	res, err := r.log.AppendAsLeader(b, r.epoch, partition.AppendOptions{ProduceVersion: 9, OnlyReplica: true})
	if err != nil {
		return err
	}
	if res.FirstOffset < end {
		r.say("a duplicate of offset %d", res.FirstOffset)
	}
	b.SetBaseOffset(res.FirstOffset)
	a := acknowledged{res.FirstOffset, r.valueOf(b), b}
	if _, known := r.firstOffsets[a.value]; !known {
		r.firstOffsets[a.value] = a.offset
	}
	deleted := a.offset < r.log.LogStartOffset()
	if !deleted && !a.isIn(r.expected) {
		r.expected = append(r.expected, a)
	}
	return nil
}

func (r *replica) valueOf(b record.Batch) (value string) {
	if commit, _, ok, _ := record.ParseEndTxnMarker(b); b.IsControl() && ok {
		return map[bool]string{true: "[COMMIT]", false: "[ABORT]"}[commit]
	}
	decoder := record.NewDecoder(1 << 10)
	defer decoder.Release()
	for rec, err := range b.Records(decoder) {
		require.NoError(r.t, err)
		value = string(rec.Value)
	}
	return value
}

func (r *replica) syncThroughJournal() error {
	tail, ok := r.log.Durability().Tail()
	require.True(r.t, ok, "the log needs a flush")
	data := make([]byte, tail.Len)
	err := tail.Read(data)
	require.True(r.t, tail.Journaled())
	r.journal = append(r.journal, journalEntry{tail.Range, data})
	return err
}

func (r *replica) advancePoint() error {
	r.log.Durability().TakePoint()
	advance, err := r.log.Durability().BeginAdvance()
	if err != nil {
		return err
	}
	defer advance.End()
	_, err = advance.WriteOut(nil, func(int) bool { return true })
	return errors.Join(err, advance.Sync(), advance.Publish())
}

// compact replaces all sealed segments by one that lacks some values.
func (r *replica) compact(values []string) error {
	old := r.log.Segments()[:len(r.log.Segments())-1]
	w := segwriter.New(r.log)
	require.NoError(r.t, w.Begin(old[0].Base()))
	for _, s := range old {
		_, err := s.Scan(0, nil, func(b record.Batch, _ int64) error {
			if slices.Contains(values, r.valueOf(b)) {
				return nil
			}
			return w.Add(b)
		})
		require.NoError(r.t, err)
	}
	require.NoError(r.t, w.Finish(old[0]))
	return errors.Join(r.log.By(removal.Compaction()).Replace(r.log.Generation(), old, w.Segments()), w.Discard())
}

// otherReplica is a partition.RepairSource that has every acknowledged record.
func (r *replica) otherReplica(_ context.Context, from, to int64) (batches []byte, next int64, err error) {
	for _, a := range r.expected {
		if from <= a.offset && a.offset < to {
			batches = append(batches, a.batch...)
		}
	}
	return batches, to, nil
}

// describe reads the whole log, and compares it with what was acknowledged.
func (r *replica) describe() (log, faults string) {
	if r.log == nil || r.disk.left != nil {
		return "The log is not open.\n", ""
	}
	if r.log.Err() != nil {
		return "The log is offline.\n", ""
	}
	words, found := r.readAll()
	o := r.log.Offsets()
	log = strings.TrimSpace("RECORDS  "+strings.Join(words, " ")) + "\n"
	log += fmt.Sprintf("OFFSETS  start %d, end %d, durable below %d", o.LogStart, o.LogEnd, r.log.Durability().End())
	if o.LastStable < o.HighWatermark {
		log += fmt.Sprintf(", last stable %d", o.LastStable)
	}
	if r.log.Unverified().Bytes() > 0 {
		log += ", some unverified"
	}
	if r.epoch > 0 {
		log += "\nEPOCHS  "
		for _, e := range r.log.EpochsBelow(math.MaxInt64) {
			log += fmt.Sprintf(" [%d from offset %d]", e.Epoch, e.Start)
		}
	}
	return log + "\n", r.faults(found)
}

// readAll returns a word for each batch and each hole, and the records.
func (r *replica) readAll() (words []string, found []acknowledged) {
	for at := r.log.LogStartOffset(); at < r.log.LogEndOffset(); {
		batches, next, err := r.log.ReadVerified(at, r.log.LogEndOffset(), 1<<20)
		if damage, ok := errors.AsType[*partition.DamageError](err); ok {
			words = append(words, fmt.Sprintf("[%d to %d damaged in %s]", damage.From, damage.To-1, shortName(damage.File)))
			at = damage.To
			continue
		}
		require.NoError(r.t, err)
		for b := range record.Split(batches) {
			words = append(words, fmt.Sprintf("%d:%s", b.BaseOffset(), r.valueOf(b)))
			if !b.IsControl() {
				found = append(found, acknowledged{b.BaseOffset(), r.valueOf(b), b})
			}
		}
		at = next
	}
	return words, found
}

func (r *replica) faults(found []acknowledged) (faults string) {
	for _, a := range r.expected {
		reported := slices.ContainsFunc(r.log.Damage(), func(d partition.Damage) bool { return d.From <= a.offset && a.offset < d.To })
		if a.batch != nil && !a.isIn(found) && !reported {
			faults += fmt.Sprintf("FAULT: %d:%s was acknowledged, and is lost without a word\n", a.offset, a.value)
		}
	}
	if damage := r.log.Damage(); len(damage) > 0 && !r.harmed {
		faults += fmt.Sprintf("FAULT: offsets %d to %d count as damaged, although no file was harmed\n", damage[0].From, damage[0].To-1)
	}
	for _, a := range found {
		if !a.isIn(r.expected) {
			faults += fmt.Sprintf("FAULT: %d:%s was removed or refused, and is back\n", a.offset, a.value)
		}
		if first, ok := r.firstOffsets[a.value]; ok && first != a.offset {
			faults += fmt.Sprintf("FAULT: %s was written twice, at offsets %d and %d\n", a.value, first, a.offset)
		}
	}
	return faults
}
