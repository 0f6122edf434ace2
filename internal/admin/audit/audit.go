package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/time/rate"
)

// maxSuspects bounds how many keys of a partition are read again and reported one by one.
const maxSuspects = 10_000

// Partition describes a partition to audit.
type Partition struct {
	Topic    string
	TopicID  [16]byte
	ID       int32
	Replicas []int32
	// Siblings is the number of the topic's other partitions.
	Siblings int
	// Offline are those of the replicas whose brokers do not answer.
	Offline []int32
	// Removed are those of the offline replicas whose brokers are no longer registered. The caller may fill it in.
	Removed []int32
	// Start and End are where committed data begins and ends on the leader.
	Start, End int64
	// Compacted is false for a topic whose replicas have to be equal record for record.
	Compacted bool
	// Tiered is set if the replicas may share their older records in tiered storage.
	Tiered bool
	// Keeps is the age below which retention removes no record. It is 0 if that is unknown, or if the size is limited.
	Keeps time.Duration
}

func (p *Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.ID) }

// Report is the result of auditing one partition.
type Report struct {
	Findings []Finding
	// Notes are differences that healthy replicas can have too, and that leave the newest values alone.
	Notes []Finding
	// Likeliest lists the replicas that agree with each other and are most likely right. It is empty if there is no finding, or
	// if the logs favor none.
	Likeliest []int32
	// BorneOut is set if nothing speaks against the likeliest replicas, and they are a majority or all others are proven wrong.
	BorneOut bool
	// Uncounted is the number of further keys that differed in the first scan but exceeded maxSuspects, so they were not
	// confirmed.
	Uncounted int
	// Unread maps a broker to the reason why its replica could not be compared.
	Unread map[int32]error
	// Records is how many were compared, those of all replicas together.
	Records int64
	// Split is about the whole topic. Only AuditAll sets it.
	Split *SplitKeys
}

// Finding is one difference.
type Finding struct {
	Kind Kind
	// Key is the beginning of the key, nil when the difference is not about one.
	Key []byte
	// Producer is the id of the affected transaction's producer, or -1.
	Producer int64
	// Replicas holds the state of each replica, in assignment order.
	Replicas []Standing
	Blame
}

// Standing is the state of a key or transaction on one replica.
type Standing struct {
	Broker int32
	// Offset is the position of that state in the log, or -1.
	Offset int64
	Has    Has
}

// Has names what a replica holds at an offset.
type Has string

// The states of a key or a transaction on one replica.
const (
	Value     Has = "value"
	Tombstone Has = "tombstone"
	Void      Has = "aborted value"
	Nothing   Has = "nothing"
	Beginning Has = "beginning of the aborted transaction"
	Stable    Has = "last stable offset"
	LogStart  Has = "log start"
)

// Auditor compares replicas. It is for one partition at a time.
type Auditor struct {
	Client *kgo.Client
	// Read, when set, is told how many offsets were read of a partition since the last call. Several goroutines call it.
	Read func(offsets int64)
	// Throttle, when set, limits the bytes that are read from all replicas together.
	Throttle *rate.Limiter

	// down are brokers that could not be reached. They are not tried again: each attempt takes as long as a connection may.
	down map[int32]error

	// Tests set these fields; zero selects the default.
	tableLimit int
	stuckAfter time.Duration
	connect    func(broker int32) connection
}

// Audit reads and compares all replicas of a partition. The report lists single replicas that could not be read. An error
// concerns all replicas, or means that ctx has ended.
func (a *Auditor) Audit(ctx context.Context, p Partition) (*Report, error) {
	return a.audit(ctx, &p, nil)
}

func (a *Auditor) audit(ctx context.Context, p *Partition, finder *splitFinder) (rep *Report, err error) {
	w := &work{Auditor: a, p: p, hasher: newHasher(), report: &Report{Unread: map[int32]error{}}}
	for _, b := range p.Replicas {
		if slices.Contains(p.Offline, b) {
			w.report.Unread[b] = errors.New("its broker is offline")
			continue
		}
		if err := a.down[b]; err != nil {
			w.report.Unread[b] = err
			continue
		}
		w.surveys, w.readings = append(w.surveys, w.newSurvey()), append(w.readings, w.reading(b, p.Start))
	}
	defer func(all []*survey) {
		for _, s := range all {
			err = errors.Join(err, s.close())
		}
	}(w.surveys)
	if finder != nil && p.maySplitKeys() {
		defer finder.watch(w)()
	}
	if err := w.survey(ctx); err != nil {
		return nil, err
	}
	return w.report, ctx.Err()
}

// work is the audit of one partition.
type work struct {
	*Auditor
	*hasher
	p        *Partition
	report   *Report
	surveys  []*survey
	readings []*reading
}

func (w *work) reading(broker int32, from int64) *reading {
	r := &Replica{
		Client: w.Client, Topic: w.p.Topic, TopicID: w.p.TopicID, Partition: w.p.ID, Broker: broker,
		Throttle: w.Throttle, connect: w.connect,
	}
	return &reading{replica: r, logStart: w.logStart, stuckAfter: cmp.Or(w.stuckAfter, defaultSettling), span: span{from, from}}
}

// logStart returns a replica's log start offset. Every response for a valid offset carries it, so it fetches the last one.
func (w *work) logStart(ctx context.Context, r *Replica) (int64, error) {
	all, err := kadm.NewClient(w.Client).ListEndOffsets(ctx, w.p.Topic)
	if _, listed := all.Lookup(w.p.Topic, w.p.ID); !listed && err != nil { // other partitions may lack a leader
		return 0, err
	}
	if o, _ := all.Lookup(w.p.Topic, w.p.ID); o.Err != nil {
		return 0, o.Err
	} else if c, err := r.Fetch(ctx, o.Offset); err != nil {
		return 0, err
	} else {
		return c.LogStart, nil
	}
}

// each runs fn for all readings at once.
func each(rs []*reading, fn func(i int, r *reading)) {
	var wg sync.WaitGroup
	for i, r := range rs {
		wg.Go(func() { fn(i, r) })
	}
	wg.Wait()
}

// survey scans all replicas once, compares them, and confirms the differences with a second scan.
func (w *work) survey(ctx context.Context) error {
	for i, r := range w.readings {
		at := r.start
		r.consume = func(e Entry) error {
			if w.Read != nil {
				w.Read(e.NextOffset() - at)
			}
			at = e.NextOffset()
			return w.surveys[i].consume(e)
		}
	}
	w.readTierOnce(ctx, w.readings)
	each(w.readings, func(_ int, r *reading) { r.advance(ctx) })
	g := furthest(w.readings)
	each(w.readings, func(_ int, r *reading) { r.reach(ctx, g) })
	w.dropUnread()
	if len(w.readings) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	if len(w.readings) == 1 {
		w.judge(nil) // the others may be stuck
		return nil
	}
	w.findHangingTxn(ctx)
	w.compareLogStarts(ctx)
	for _, s := range w.surveys {
		w.report.Records += s.records
	}
	if err := w.compareAborts(); err != nil {
		return err
	}
	suspects, err := w.compareKeys()
	if err != nil {
		return err
	}
	disputes, err := w.confirm(ctx, suspects)
	if err == nil {
		w.judge(disputes)
	}
	return err
}

// dropUnread leaves the replicas that can be compared.
func (w *work) dropUnread() {
	var stuck []int32
	var readings []*reading
	var surveys []*survey
	for i, r := range w.readings {
		switch {
		case r.err != nil:
			w.report.Unread[r.replica.Broker] = r.err
			w.markUnreachable(r)
		case r.stuck:
			stuck = append(stuck, r.replica.Broker)
		default:
			readings, surveys = append(readings, r), append(surveys, w.surveys[i])
		}
	}
	if len(stuck) > 0 {
		f := Finding{Kind: StableOffsetIsStuck, Producer: -1}
		for _, r := range w.readings {
			if r.err == nil {
				f.Replicas = append(f.Replicas, Standing{r.replica.Broker, r.bounds.LastStable, Stable})
			}
		}
		f.Blame = Blame{Wrong: stuck, Why: "missed the marker of a transaction that has ended on the others"}
		w.report.Findings = append(w.report.Findings, f)
	}
	w.readings, w.surveys = readings, surveys
}

func (w *work) markUnreachable(r *reading) {
	var op *net.OpError
	if errors.As(r.err, &op) && op.Op == "dial" {
		if w.down == nil {
			w.down = map[int32]error{}
		}
		w.down[r.replica.Broker] = op
	}
}
