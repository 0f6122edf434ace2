package backup

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
)

const (
	// verifyInterval is how often the newest copy is read again, so that a damaged or deleted one is replaced even if
	// nothing changes.
	verifyInterval = 24 * time.Hour
	// coordinatorTimeout keeps one coordinator from holding up the backup of the others.
	coordinatorTimeout = 10 * time.Second
	parallelWrites     = 4
	// earlyRounds is the number of rounds that come sooner than the interval when a backup begins. Each waits twice as long as
	// the one before, so with an interval of a minute they run after about 1, 3, 7, 14, 29 and 59 seconds.
	earlyRounds  = 6
	minEarlyWait = time.Second
)

// Coordinator is the group coordinator or the share coordinator.
type Coordinator interface {
	BackupOffsets(ctx context.Context, partition int32) ([]coordinator.GroupOffset, error)
}

// Options configures a Writer.
type Options struct {
	NodeID int32
	// Open returns the store and the cluster's owner id.
	Open func() (objectstore.Store, model.UUID, error)
	// Config returns the configuration in force, and Image the newest metadata.
	Config         func() *config.Config
	Image          func() *metadata.Image
	Groups, Shares Coordinator
	// Bounds is that of the coordinators' log.
	Bounds func(model.TopicPartition) (logStart, highWatermark, logEnd int64, err error)
	// LogEnds sends tierapi.LogEnds to a broker.
	LogEnds func(ctx context.Context, broker int32) ([]tierapi.TopicEnds, error)
	// BeforeMetadata must succeed before the metadata are saved. It may be nil.
	BeforeMetadata func(context.Context) error
	Logger         *zap.Logger
}

// Writer saves the offsets that one broker coordinates. On the serving broker with the lowest id it saves the metadata too.
type Writer struct {
	o       Options
	changed loop.Hint
	started time.Time
	// progress belongs to Run. Its keys are the prefixes of series.
	progress map[string]*progress

	mu sync.Mutex
	// metadataTerm rises whenever another broker may have written the metadata.
	metadataTerm int64
	// deleted is the result of DeletedTopics.
	deleted []Topic
	status  status
}

// task is a series that this broker has to keep up to date.
type task struct {
	prefix string
	// term changes if another broker may have written to the series.
	term int64
	// version is comparable, and changes if the content may have changed.
	version any
	// content returns the content that follows a copy.
	content func(ctx context.Context, previous Copy) ([]byte, error)
	// offsets is set if the copies have log ends and a history.
	offsets bool
}

// progress is what the writer remembers of a series.
type progress struct {
	// series is nil if it has to be opened.
	series  *Series
	opened  time.Time
	term    int64
	version any
	// next is the content that the series should have. due is set if it has to be written.
	next []byte
	due  bool
	// err is why the last attempt has failed, and failingSince when the first of those began.
	err          error
	failingSince time.Time
}

// NewWriter returns a writer that does nothing until Run.
func NewWriter(o Options) *Writer { return &Writer{o: o, changed: loop.NewHint(), started: time.Now()} }

// Run saves what has changed once in each interval, until ctx ends. A cluster that is new, or has just claimed the store, has no
// backup to fall back on, so it begins with early rounds. One would not do, because a new cluster is still being set up.
func (w *Writer) Run(ctx context.Context) {
	earlyLeft := 0
	if w.o.Image().TopicCount() == 0 {
		earlyLeft = earlyRounds
	}
	nextWait := func() time.Duration {
		interval := w.interval()
		if !mayWrite(w.o.Image()) {
			earlyLeft = earlyRounds
			return interval
		}
		return min(interval, max(minEarlyWait, interval>>earlyLeft))
	}
	loop.RepeatWhile(ctx, w.changed, nextWait, func() {
		earlyLeft = max(0, earlyLeft-1)
		if nextWait() < w.interval() {
			w.save(ctx) // Two failures within seconds deserve no warning, because a coordinator may still be loading.
		} else {
			w.round(ctx)
		}
	})
}

func mayWrite(img *metadata.Image) bool {
	return !img.TierStore().Owner.IsZero() && !img.TierStore().ReadOnly()
}

func (w *Writer) interval() time.Duration { return max(0, w.o.Config().Tier.BackupInterval) }

// MetadataChanged must be called for each delta, once Options.Config shows it. It does not block.
func (w *Writer) MetadataChanged(d *metadata.Delta) {
	w.changed.Wake()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.savesMetadata(d.New) {
		w.metadataTerm++
	}
	isKept := func(tier model.UUID) bool {
		deletion := d.New.TierDeletion(tier)
		return deletion != nil && deletion.Phase == metadata.TierKept
	}
	for _, t := range d.Topics {
		if t.New == nil && isKept(t.Old.TierID) {
			w.deleted = append(w.deleted, topicOf(d.Old, t.Old))
		}
	}
	w.deleted = slices.DeleteFunc(w.deleted, func(t Topic) bool { return !isKept(t.TierID) })
}

// DeletedTopics returns the topics whose tiers are kept, as they were when this process saw them deleted. The last backup
// may be older than that.
func (w *Writer) DeletedTopics() []Topic {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.deleted)
}

func (w *Writer) savesMetadata(img *metadata.Image) bool {
	for b := range img.Brokers() {
		if b.Eligible() {
			return b.ID == w.o.NodeID
		}
	}
	return false
}

// round saves what has changed, and reports the outcome to health and the metric.
func (w *Writer) round(ctx context.Context) {
	if attempted := w.save(ctx); attempted && ctx.Err() == nil {
		w.publishStatus()
	}
}

func (w *Writer) save(ctx context.Context) (attempted bool) {
	img, began := w.o.Image(), time.Now()
	if !mayWrite(img) {
		return false
	}
	tasks := slices.Concat(w.metadataTasks(ctx, img), w.offsetsTasks(img, model.GroupMetadataTopic, w.o.Groups),
		w.offsetsTasks(img, model.ShareGroupStateTopic, w.o.Shares))
	next := make(map[string]*progress, len(tasks))
	for _, t := range tasks {
		p := cmp.Or(w.progress[t.prefix], &progress{})
		if p.err == nil {
			p.failingSince = began
		}
		next[t.prefix], p.err = p, nil
	}
	w.progress = next
	w.forEach(tasks, func(t task, p *progress) error { return w.prepare(ctx, t, p) })
	var ends *Ends
	needsEnds := func(t task) bool {
		p := next[t.prefix]
		return t.offsets && p.err == nil && (p.due || p.lacksEnds(img))
	}
	if slices.ContainsFunc(tasks, needsEnds) {
		ends = w.takeEnds(ctx) // backup.BK6
	}
	w.forEach(tasks, func(t task, p *progress) error {
		c := Copy{ClusterID: img.ClusterID(), MetadataOffset: img.Offset(), Content: p.next}
		if t.offsets {
			c.Ends, c.MetadataOffset = ends, w.o.Image().Offset()
		}
		if p.due || p.lacksEnds(img) && c.Ends.complete(img) { // backup.BK2
			return p.series.Append(ctx, c)
		}
		return nil
	})
	return true
}

func (p *progress) lacksEnds(img *metadata.Image) bool {
	return len(p.next) > 0 && !p.series.Newest.Ends.complete(img)
}

// forEach does a step for the series that have not failed in this round.
func (w *Writer) forEach(tasks []task, step func(task, *progress) error) {
	var steps errgroup.Group
	steps.SetLimit(parallelWrites)
	for _, t := range tasks {
		if p := w.progress[t.prefix]; p.err == nil {
			steps.Go(func() error {
				if p.err = step(t, p); p.err != nil {
					p.series = nil
				}
				return nil
			})
		}
	}
	_ = steps.Wait() // Each series keeps its own error.
}

// prepare finds the content that a series should have.
func (w *Writer) prepare(ctx context.Context, t task, p *progress) error {
	if p.series == nil || p.term != t.term || time.Since(p.opened) >= verifyInterval {
		store, _, err := w.o.Open()
		if err != nil {
			return err
		}
		if p.series, err = Open(ctx, store, t.prefix); err != nil {
			return err
		}
		p.opened, p.term, p.version, p.series.history = time.Now(), t.term, nil, t.offsets
		for _, damage := range p.series.Damaged {
			w.o.Logger.Warn("a damaged backup is written again", zap.Error(damage))
		}
	}
	if p.next, p.due = p.series.Newest.Content, false; p.version == t.version {
		return nil
	}
	content, err := t.content(ctx, p.series.Newest)
	if err != nil {
		return err
	}
	p.version, p.next, p.due = t.version, content, !bytes.Equal(content, p.next) || len(p.series.Damaged) > 0
	return nil
}

func (w *Writer) metadataTasks(ctx context.Context, img *metadata.Image) []task {
	if !w.savesMetadata(img) {
		return nil
	}
	cfg, deleted := w.o.Config(), w.DeletedTopics()
	leaders := w.askLeaders(ctx, img)
	content := func(ctx context.Context, previous Copy) ([]byte, error) {
		if w.o.BeforeMetadata != nil {
			if err := w.o.BeforeMetadata(ctx); err != nil {
				return nil, err
			}
		}
		// A broker that is cut off from the controllers does not know that another one has taken its place. A copy from
		// before its start may be ahead because the metadata log was put back.
		if previous.ClusterID == img.ClusterID() && previous.MetadataOffset > img.Offset() && previous.Written >= w.started.UnixMilli() {
			return nil, fmt.Errorf("the backup has the metadata of offset %d, and this broker only those of offset %d",
				previous.MetadataOffset, img.Offset())
		}
		earlier, err := ParseMetadata(previous.Content)
		if err != nil {
			return nil, err
		}
		m := metadataOf(img, cfg, append(deleted, earlier.Topics...))
		if err := m.addCredentials(img, cfg.BackupSecret()); err != nil {
			return nil, err
		}
		m.noteUploads(leaders, earlier.Topics)
		return flex.Append(nil, m.layout), nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return []task{{MetadataPrefix(img.TierStore().Owner), w.metadataTerm, [...]any{img.Offset(), cfg, len(deleted), leaders.uploaded()}, content, false}}
}

func (w *Writer) offsetsTasks(img *metadata.Image, topic string, source Coordinator) (tasks []task) {
	t := img.Topic(topic)
	if t == nil {
		return nil
	}
	prefix := OffsetsPrefix(img.TierStore().Owner, topic == model.ShareGroupStateTopic)
	for i, p := range t.Partitions {
		if p.Leader != w.o.NodeID {
			continue
		}
		_, committed, end, err := w.o.Bounds(model.TopicPartition{Topic: topic, Partition: int32(i)})
		if err == nil && end == 0 { // After an error the coordinator fails too, and says why.
			continue
		}
		content := func(ctx context.Context, previous Copy) ([]byte, error) {
			ctx, cancel := context.WithTimeout(ctx, coordinatorTimeout)
			defer cancel()
			current, err := source.BackupOffsets(ctx, int32(i))
			if err != nil {
				return nil, fmt.Errorf("read the offsets in %s-%d: %w", topic, i, err)
			}
			earlier, err := ParseOffsets(previous.Content)
			return offsetsOf(w.o.Image(), current, earlier).Encode(), err
		}
		tasks = append(tasks, task{fmt.Sprintf("%s%d/", prefix, i), int64(p.LeaderEpoch), [...]int64{committed, img.Offset()}, content, true})
	}
	return tasks
}
