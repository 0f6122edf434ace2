package broker

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
)

const (
	// applyPatience is how long an image waits for its logs. That is enough for a small topic, so its clients need no retry.
	applyPatience = 100 * time.Millisecond
	// logBatch is how many logs are opened before they are hosted. Each batch rewrites the lists of incarnations, and a stop waits for it.
	logBatch = 1024
	// logWorkStall is how long a batch may take before it is reported, and requests stop waiting for it.
	logWorkStall = 20 * time.Second
)

// logWork holds the logs that wait to be deleted, created or reopened. One loop does that without Broker.applying, so that no election
// waits for it (broker.B4). That lock guards the fields that are not safe for concurrent use.
type logWork struct {
	// unwanted goes first, because new logs may need the folder names.
	unwanted unwantedLogs
	// pending has the replicas that are assigned but not hosted yet. queue has those that the loop has not begun, in order.
	pending map[model.PartitionID]*opening
	queue   []*opening
	offline []*hosted
	// running is set while the loop uses the store.
	running bool

	added loop.Hint
	// progress is when deletions and creations have begun or last advanced. It is nil if there are none.
	progress atomic.Pointer[time.Time]
	advanced loop.Broadcast
}

// unwantedLogs are those of retired replicas. The replaced ones have given way to a new incarnation.
type unwantedLogs struct{ deleted, replaced []*logstore.Log }

func (w *logWork) takeUnwanted() (u unwantedLogs) {
	u, w.unwanted = w.unwanted, u
	return u
}

func (u unwantedLogs) dispose(s *logstore.Store) {
	s.Delete(u.deleted)
	s.Replace(u.replaced)
}

// substitute puts a reopened log in the place of the one that had its folder.
func (u unwantedLogs) substitute(old, successor *logstore.Log) {
	for _, logs := range [][]*logstore.Log{u.deleted, u.replaced} {
		if i := slices.Index(logs, old); i >= 0 {
			logs[i] = successor
		}
	}
}

func (w *logWork) due() bool {
	return len(w.queue)+len(w.unwanted.deleted)+len(w.unwanted.replaced) > 0
}

func (w *logWork) canceled(o *opening) bool { return w.pending[o.id()] != o }

// start wakes the loop for deletions and creations. It reports false if there are none, or the loop is still busy with earlier ones.
func (w *logWork) start() bool {
	if !w.due() || w.progress.Load() != nil {
		return false
	}
	w.progress.Store(new(time.Now()))
	w.added.Wake()
	return true
}

func (w *logWork) noteProgress() {
	if w.due() {
		w.progress.Store(new(time.Now()))
	} else {
		w.progress.Store(nil)
		w.pending = nil // a map never shrinks
	}
	w.advanced.Notify()
}

// takeBatch removes the first elements of a queue.
func takeBatch[T any](queue *[]*T, limit int) []*T {
	batch := slices.Clone((*queue)[:min(limit, len(*queue))])
	if *queue = slices.Delete(*queue, 0, len(batch)); len(*queue) == 0 {
		*queue = nil
	}
	return batch
}

func (b *Broker) logWorkLoop(ctx context.Context) {
	w := &b.work
	for b.loops.Sleep(ctx, loop.Forever, w.added) {
		b.applying.Lock()
		w.running = true
		b.deleteAndCreate(ctx)
		w.noteProgress()
		b.reopen(ctx, takeBatch(&w.offline, reopenBatch))
		w.running = false
		if w.due() || len(w.offline) > 0 {
			w.added.Wake()
		}
		b.applying.Unlock()
		w.advanced.Notify()
	}
}

// onDisk releases Broker.applying while fn runs. Any number of images may be applied meanwhile.
func (b *Broker) onDisk(fn func()) {
	b.applying.Unlock()
	defer b.applying.Lock()
	fn()
}

// deleteAndCreate disposes of all unwanted logs and hosts one batch of new replicas. The caller holds Broker.applying.
func (b *Broker) deleteAndCreate(ctx context.Context) {
	w := &b.work
	unwanted, batch := w.takeUnwanted(), takeBatch(&w.queue, logBatch)
	b.onDisk(func() {
		unwanted.dispose(b.store)
		if len(batch) > 0 {
			b.open(context.WithoutCancel(ctx), batch) // an interrupted log would count as offline, and the stop as unclean
			b.activate(batch)
		}
	})
	var wanted []*opening
	var late []*hosted
	for _, o := range batch {
		if w.canceled(o) {
			o.r.retire()
			late = append(late, o.r)
		} else {
			delete(w.pending, o.id())
			wanted = append(wanted, o)
		}
	}
	b.deleteReplicas(late)
	b.host(wanted)
}

// lockWithoutLogWork takes Broker.applying once the loop has done its work, so that the caller may use the store. It reports false,
// without the lock, if the broker stops first.
func (b *Broker) lockWithoutLogWork() bool {
	for w := &b.work; ; {
		advanced := w.advanced.Next()
		if b.applying.Lock(); !w.running && !w.due() {
			return true
		}
		b.applying.Unlock()
		if !b.loops.Sleep(b.ctx, loop.Forever, advanced) {
			return false
		}
	}
}

// AwaitLogs implements DataPlane.
func (b *Broker) AwaitLogs(ctx context.Context, limit time.Duration) {
	for deadline := time.Now().Add(limit); ; {
		advanced := b.work.advanced.Next()
		progress := b.work.progress.Load()
		if progress == nil || b.ctx.Err() != nil {
			return
		}
		left := min(time.Until(deadline), logWorkStall-time.Since(*progress))
		if left <= 0 || !b.loops.Sleep(ctx, left, advanced) {
			return
		}
	}
}

func (w *logWork) problems(nodeID int32) []model.Problem {
	progress := w.progress.Load()
	if progress == nil || time.Since(*progress) < logWorkStall {
		return nil
	}
	return []model.Problem{{Code: "log-creation-stalled", Warning: true, Check: "disks", Message: fmt.Sprintf(
		"broker %d has waited over %s for a disk to create or delete logs, and its new replicas cannot be used until then; "+
			"if that lasts, check its disks", nodeID, logWorkStall)}}
}
