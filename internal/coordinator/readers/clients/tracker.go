package clients

import (
	"cmp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	// QuickRead is how long a read from the start may take without being written to the metadata.
	QuickRead = time.Second
	// maxWaitMs bounds how long a client waits for the controller.
	maxWaitMs = 30_000
	// maxRefusals allows for responses that get lost. A client that asks more often will not start over.
	maxRefusals = 5
)

// ownTools are the client ids with which kbroker looks at records. They keep no copy, except for the mirror of another
// cluster, which finds the tombstones that it has missed by itself.
var ownTools = []string{"kbroker-cli", "kbroker-console*", "kbroker-mirror*"}

// statefulClients are the ids of the consumers with which Kafka Streams fills its stores, and MirrorMaker its target. The id has to
// be evidence enough: Streams writes its changelogs itself, so it resumes at an offset that it has never fetched.
var statefulClients = []string{"*-restore-consumer", "*-global-consumer", "*replication-consumer"}

// Client is the sender of a Fetch.
type Client struct{ ID, Host, Port string }

// RestoresStore recognizes the restore consumer of Kafka Streams. It searches by time only for a store without a saved offset, to skip
// the expired windows. So its read begins at the answer, as others do at the log start.
func (c Client) RestoresStore() bool { return strings.HasSuffix(c.ID, "-restore-consumer") }

// Fetch is a client's read of a compacted partition.
type Fetch struct {
	Client
	Partition     model.PartitionID
	Offset        int64
	ReadCommitted bool
	// FirstRecord is an offset below which the response has only markers. It is 0 unless the client may have missed a tombstone.
	FirstRecord int64
	// Arrival is false if the request has waited and is read again.
	Arrival bool
	// FoundByTime is set if this is no Fetch yet, but the answer to a search by time of a client that RestoresStore.
	FoundByTime bool
	// HasTransactions is set if the partition is written in transactions. It is known only when a client that RestoresStore begins to read.
	HasTransactions bool
	// LogStart and EpochEnd describe the replica's log. The second is the end of the Removal's leader epoch, or negative.
	LogStart, EpochEnd int64
	// End is the offset up to which the client may read.
	End    int64
	Image  *metadata.Image
	Config *config.Topic
	NowMs  int64
}

// isExempt reports whether the client is never reported.
func (f *Fetch) isExempt() bool {
	return !f.Image.Policy().Permits || reading.Matches(ownTools, f.ID) || reading.Matches(f.Config.IgnoredReaders, f.ID)
}

func (f *Fetch) isStateful() bool { return reading.Matches(statefulClients, f.ID) }

// startsOver reports whether the client is to get OFFSET_OUT_OF_RANGE after a miss. Kafka Streams with exactly-once then wipes its store.
func (f *Fetch) startsOver() bool {
	return (f.ReadCommitted && f.RestoresStore()) || reading.Matches(f.Config.ResetClients, f.ID)
}

// keepsStateAfterReset recognizes the restore consumer of Kafka Streams without exactly-once. After OFFSET_OUT_OF_RANGE it reads
// the changelog again, but into the old store, so the deleted keys would stay.
func (f *Fetch) keepsStateAfterReset() bool {
	return !f.ReadCommitted && f.RestoresStore()
}

// Verdict says how to answer a Fetch.
type Verdict uint8

const (
	// Serve means with the records.
	Serve Verdict = iota
	// Wait means without records, so that the client asks again.
	Wait
	// Refuse means with OFFSET_OUT_OF_RANGE.
	Refuse
)

// Tracker judges the fetches of one broker. It is safe for concurrent use.
type Tracker struct {
	Outbox     Outbox
	remembered atomic.Int64
	positions  positions
}

// NewTracker returns a tracker that calls wake when its Outbox gets a note, or NoteStops gets work. wake must not block.
func NewTracker(wake func()) *Tracker {
	return &Tracker{Outbox: Outbox{wake: wake, notes: map[reading.Key]outgoing{}}}
}

// Judge decides about a Fetch of a partition that has a Removal. One at or above Removal.CompactedBelow
// may be left out unless the partition IsWatching.
func (t *Tracker) Judge(p *Partition, f *Fetch) Verdict {
	removal, rules := f.Image.Removal(f.Partition), coord.GroupRules{}
	v := visit{Fetch: *f, outbox: &t.Outbox, partition: p, removal: removal,
		released: rules.Released(removal.Below, f.EpochEnd), compacted: rules.Released(removal.CompactedBelow(), f.EpochEnd)}
	key := reading.Key{PartitionID: f.Partition, Reader: reading.Client(f.ID, f.Host)}
	begins := (f.Offset <= f.LogStart || f.FoundByTime) && f.Offset < v.compacted
	p.mu.Lock()
	defer p.mu.Unlock()
	if v.client = p.clients[key.Reader]; !begins && f.Offset >= v.released {
		v.watch()
		return Serve
	}
	if f.isExempt() {
		return Serve
	}
	if v.client == nil {
		v.client = t.remember(p, key, f.NowMs)
	}
	v.stored, v.named = f.Image.ReaderNote(key), f.startsOver()
	v.note, v.usedMs = v.note.Merge(v.stored), f.NowMs // C2
	var verdict Verdict
	if begins {
		verdict = v.begin()
	} else {
		verdict = v.resume()
	}
	if verdict == Serve {
		v.readsOn(f.Port)
		p.watchUntilMs.Store(f.NowMs + watchMs)
	}
	return verdict
}

// visit is one Fetch with all that is known about it.
type visit struct {
	Fetch
	*client
	outbox    *Outbox
	partition *Partition
	removal   *metadata.Removal
	// released and compacted are the Removal's offsets, as far as they apply to this log (G8).
	released, compacted int64
	// stored is the note in the metadata. named is the result of startsOver.
	stored reading.Note
	named  bool
}

// watch handles a Fetch that misses nothing. It may end a read from the start, which other brokers then need not know.
func (v *visit) watch() {
	if v.NowMs > v.partition.watchUntilMs.Load() {
		v.partition.watchUntilMs.Store(0)
	}
	if v.client == nil || v.Offset < v.note.Read.Floor || !v.reachesFloor(v.Port) {
		return
	}
	if !v.outbox.cancel(v.note.Key) { // They know of it already, and must not take the client's next read for this one.
		v.note.Read.Finished = true
		v.outbox.put(v.note, v.NowMs)
	}
}

// begin handles a Fetch at the log start, or the answer to a search by time that takes its place.
func (v *visit) begin() Verdict {
	refused := v.note.Read.Stage == reading.Refused
	v.admit()    // C1
	if refused { // the reset stays listed, because only the client knows whether it has discarded its copy
		v.waitingSinceMs = 0
		v.report(v.gradeOfReset())
	}
	endsRefusal := v.named && v.anyNamesake(func(n reading.Note, _ bool) bool { return n.Read.Stage == reading.Refused })
	if endsRefusal || v.isStateful() {
		v.outbox.Put(v.note)
	} else {
		v.outbox.put(v.note, v.NowMs+QuickRead.Milliseconds())
	}
	if v.stored.Read.Stage == reading.Refused && v.mayWait() { // C4
		return Wait
	}
	v.waitingSinceMs = 0
	return Serve
}

// gradeOfReset says how sure it is that a client which has started over still has deleted keys.
//
// An application of Kafka Streams without exactly-once may set read_committed too, and then reads its changelog into the old store. So the
// miss counts unless the partition is written in transactions, or an operator has vouched for the client.
func (v *visit) gradeOfReset() reading.Grade {
	if reading.Matches(v.Config.ResetClients, v.ID) || v.HasTransactions {
		return reading.Possible
	}
	return reading.Skipped
}

// admit lets the client read past the tombstones that are compacted now. A replica with old metadata still ends a refusal.
func (v *visit) admit() {
	v.note = v.note.Merge(reading.Note{Read: reading.Read{Floor: max(v.compacted, v.note.Read.Floor), BeganMs: v.NowMs}})
	v.refusals = 0
}

// resume handles a Fetch between the log start and the released offset.
func (v *visit) resume() Verdict {
	read := v.note.Read
	refused := read.Stage == reading.Refused
	futile := !refused && v.Offset < read.Floor || v.keepsStateAfterReset()
	switch {
	case !refused && v.released <= read.Floor:
		// A follower may have served a value that the leader had compacted. Or two consumers have the same id and host.
		if read.BeganMs < v.removal.ExposedMs || v.finished {
			v.note.Read.BeganMs = max(read.BeganMs, v.removal.ExposedMs)
			v.report(reading.Possible)
		}
		return Serve
	case v.removal.ReleasedMs == 0: // the released offset is an estimate
		return v.letPass(reading.Possible)
	case !v.named && v.hasOldCopy(): // C7
		return v.letPass(reading.Skipped)
	case !v.named:
		return v.letPass(reading.Possible)
	case futile && v.mayHaveBegunElsewhere():
		return v.letPass(reading.Possible)
	case futile: // C5
		return v.letPass(reading.Stale)
	}
	return v.refuse()
}

// hasOldCopy reports whether there is evidence that the client has kept records from before the release. Take one that fetches offset 30
// after the tombstone at 31 was removed. If its last read ended at 30, it resumes. If that ended at 25, or there was none, it seeks.
//
// A stop that lies beyond markers and removed records is weaker evidence, because a new read from the start comes to such a gap too.
func (v *visit) hasOldCopy() bool {
	if v.partition.stoppedAt(&v.Fetch, v.Offset, v.removal.ReleasedMs) {
		return !v.readsUnderAnotherAddress()
	}
	stoppedBeyondGap := v.partition.stoppedAt(&v.Fetch, v.FirstRecord, v.removal.ReleasedMs)
	return (stoppedBeyondGap || v.isStateful() || v.partition.isReadingOn(&v.Fetch)) && !v.mayHaveBegunElsewhere()
}

// refuse makes a client start over, once every later leader will know of it (C3).
func (v *visit) refuse() Verdict {
	if v.note.Read.Stage != reading.Refused {
		v.note.Read, v.waitingSinceMs, v.refusals = reading.Read{Floor: v.released, BeganMs: v.NowMs, Stage: reading.Refused}, 0, 0
		v.outbox.Put(v.note)
	}
	if v.stored.Read.Stage != reading.Refused { // C3
		if v.mayWait() {
			return Wait
		}
		return v.letPass(reading.Stale)
	}
	if repeated := v.waitingSinceMs == 0; repeated && v.hasStartedOverElsewhere() {
		return v.letPass(reading.Possible)
	}
	if !v.Arrival { // only a request that has just arrived is read exactly once
		return Wait
	}
	v.waitingSinceMs = 0
	if v.refusals++; v.refusals > maxRefusals { // C6
		return v.letPass(reading.Stale)
	}
	return Refuse
}

func (v *visit) mayWait() bool {
	v.waitingSinceMs = cmp.Or(v.waitingSinceMs, v.NowMs)
	return v.NowMs-v.waitingSinceMs < maxWaitMs
}

// letPass reports a client, and does not do so again on its way through the same tombstones.
func (v *visit) letPass(grade reading.Grade) Verdict {
	v.admit()
	v.report(grade)
	return Serve
}

func (v *visit) report(grade reading.Grade) {
	if v.note.IsExpiredNotice(v.NowMs) { // It would hide the new one.
		v.note.AcknowledgedMs = v.note.Miss.AtMs
	}
	v.note = v.note.Merge(reading.Note{Miss: reading.Miss{Grade: grade, Offset: v.Offset, AtMs: max(v.NowMs, v.note.AcknowledgedMs+1)}})
	v.outbox.Put(v.note)
}

// mayHaveBegunElsewhere reports whether the client could be in a read that a failed broker has not written down, or that it began
// under another address. The reads of stateful clients are written down at once, so an election does not excuse them.
func (v *visit) mayHaveBegunElsewhere() bool {
	inKnownRead := v.Offset < v.note.Read.Floor && !v.note.Read.Finished
	mayBeForgotten := v.NowMs < v.partition.strangersUntilMs.Load() && !inKnownRead && !v.isStateful()
	return mayBeForgotten || v.readsUnderAnotherAddress()
}

// readsUnderAnotherAddress reports whether a client with the same id is in a read that needs none of the released tombstones.
func (v *visit) readsUnderAnotherAddress() bool {
	released := v.released
	return v.anyNamesake(func(n reading.Note, finished bool) bool {
		return !finished && n.Read.Floor >= released && n.Read.Stage != reading.Refused && n.Miss.Grade < reading.Skipped
	})
}

// hasStartedOverElsewhere reports whether a refused client may have obeyed under another address.
func (v *visit) hasStartedOverElsewhere() bool {
	refusedMs := v.note.Read.BeganMs
	return v.anyNamesake(func(n reading.Note, _ bool) bool {
		return n.Read.Stage != reading.Refused && n.Read.BeganMs >= refusedMs
	})
}

// anyNamesake reports whether a client with the same id, on any host, meets a condition. A condition that refers to v
// would move the visit of every Fetch to the heap.
func (v *visit) anyNamesake(meets func(n reading.Note, finished bool) bool) bool {
	id, name, known := v.Partition, v.note.Name, v.partition.clients
	for who, c := range known {
		if who.Name == name && meets(c.note.Merge(v.Image.ReaderNote(c.note.Key)), c.finished) {
			return true
		}
	}
	for n := range v.Image.ReaderNotesFrom(reading.Key{PartitionID: id, Reader: reading.Reader{Name: name}}) {
		if n.PartitionID != id || n.Name != name {
			break
		}
		if known[n.Reader] == nil && meets(n, false) {
			return true
		}
	}
	return false
}
