package reader

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

var (
	// ErrPending means that the answer is on its way from the store. Source.Wake says when to ask again.
	ErrPending = errors.New("the records are being read from tiered storage")
	// ErrUnavailable means that the store has repeatedly failed to deliver the answer. The attempts go on for as long as
	// somebody asks. Clients retry its error code.
	ErrUnavailable = fmt.Errorf("tiered storage cannot be read: %w", kerr.KafkaStorageError)
)

// NotYet reports whether an error says only that the tier has not delivered. The records exist, so the caller must wait.
func NotYet(err error) bool { return errors.Is(err, ErrPending) || errors.Is(err, ErrUnavailable) }

func unavailable(cause error) error { return fmt.Errorf("%s: %w", cause.Error(), ErrUnavailable) }

// Source is the tier of one partition. It must be comparable and safe for concurrent use.
type Source interface {
	// String names the partition for people.
	String() string
	// Manifest returns the manifest without waiting, or nil if it must be loaded first.
	Manifest() *manifest.Manifest
	// Reload reads the manifest from the store.
	Reload(ctx context.Context) error
	// ReportDamage takes note of a live object that is damaged or missing. It must not block.
	ReportDamage(id manifest.ID, cause error)
	// Wake tells those who got ErrPending or ErrUnavailable to ask again. It may call the Reader.
	Wake()
}

// Limits are the settings that may change while a Reader runs.
type Limits struct {
	// CacheBytes bounds the cache. A download that is larger by itself still goes through.
	CacheBytes int64
	// FooterBytes bounds the memory for footers. They take less if the cache is small.
	FooterBytes int64
	// Downloads is the number of concurrent requests to the store.
	Downloads int
	// BytesPerSecond bounds the rate of all downloads together. math.MaxInt64 is no limit.
	BytesPerSecond int64
}

// Options are the dependencies of a Reader. All but Live, Background and Scheduler are required.
type Options struct {
	NodeID int32
	Store  objectstore.Store
	// Dir is the directory of the cache in FS. The Reader creates it, and removes it with everything in it.
	FS  vfs.FS
	Dir string
	// KeepFree returns the bytes that the cache must leave free on its volume.
	KeepFree func() int64
	Limits   func() Limits
	Logger   *zap.Logger
	// Live reports whether a replica on this broker has the object in its manifest. The others are evicted.
	Live func(model.PartitionID, manifest.ID) bool
	// Background says when reading ahead should give way to producers.
	Background *throttle.Background
	// Scheduler is nil in production.
	Scheduler loop.Scheduler
}

// Reader reads the tier for all partitions of a broker. It is safe for concurrent use.
type Reader struct {
	o Options
	// log is rate-limited, because an outage of the store fails every job.
	log *zap.Logger
	// work wakes the dispatcher.
	work    loop.Hint
	workers loop.Group
	pace    throttle.Pace
	stats   stats
	// evictedReplaced belongs to the dispatcher.
	evictedReplaced time.Time

	mu sync.Mutex
	// mu guards the following fields, and everything that they point to unless noted.
	cache cache
	jobs  jobs
	// rate is Limits.BytesPerSecond as the dispatcher saw it last.
	rate int64
	// notEmptied is set while the directory may have the files of an earlier process.
	notEmptied error
}

// New returns a Reader with an empty cache. Its downloads begin with Run.
func New(o Options) *Reader {
	r := &Reader{o: o, log: logging.Limit(o.Logger, time.Minute, 3), work: loop.NewHint()}
	r.workers.Scheduler = o.Scheduler
	r.cache.objects = map[objectKey]*cachedObject{}
	r.cache.unremoved, r.notEmptied = map[string]model.UUID{}, errors.New("that is still under way")
	r.cache.capacity = min(o.Limits().CacheBytes, memoryBytes)
	r.jobs.manifests, r.jobs.failing = map[Source]*job{}, map[*job]struct{}{}
	r.stats.durations = newDurations()
	return r
}

// Run does the downloads until ctx ends. It sets no timer while the cache is empty and nothing is asked for.
func (r *Reader) Run(ctx context.Context) {
	r.removeDir() // The files are never synced, so those of an earlier process cannot be trusted.
	for r.workers.Sleep(ctx, r.dispatch(ctx), r.work) {
	}
	r.workers.Wait()
	r.removeDir()
}

func (r *Reader) removeDir() {
	err := r.o.FS.RemoveAll(r.o.Dir)
	r.mu.Lock()
	r.notEmptied = err
	r.mu.Unlock()
	if err != nil {
		r.log.Warn("the cache of tiered storage cannot be emptied", zap.String("dir", r.o.Dir), zap.Error(err))
	}
}

// Manifest returns the partition's manifest, once one is loaded that reaches an end offset.
func (r *Reader) Manifest(src Source, end int64) (*manifest.Manifest, error) {
	if m := src.Manifest(); m != nil && m.End >= end {
		return m, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	j := r.jobs.manifests[src]
	if j == nil {
		j = &job{source: src, manifestEnd: end}
		if err := r.enqueueLocked(j); err != nil {
			return nil, err
		}
		r.jobs.manifests[src] = j
	}
	return nil, r.awaitLocked(j, src)
}

// manifestWith returns a manifest whose range holds an offset.
func (r *Reader) manifestWith(src Source, offset int64) (*manifest.Manifest, error) {
	m, err := r.Manifest(src, offset+1)
	if err == nil && offset < m.LogStart {
		// The replica is about to move its log start. Only then may a client be told to skip records.
		return nil, unavailable(fmt.Errorf("the tier of %s starts at %d, above offset %d", src, m.LogStart, offset))
	}
	return m, err
}
