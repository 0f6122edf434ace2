package disks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/liveness"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Broker is the part of a broker that acts on faulty disks.
type Broker interface {
	// ReportDiskFaults has the heartbeats carry all present faults.
	ReportDiskFaults([]model.Impairment)
	FailDir(*logdir.Dir, error)
}

// Watcher makes a node give way while one of its disks is full, read-only, hanging or slow. It is safe for concurrent use.
type Watcher struct {
	set   *Set
	image func() *metadata.Image
	// broker and resign are set by Run.
	broker Broker
	resign func(context.Context)
	// quorumStuck is set while this node is a controller that cannot write its metadata log.
	quorumStuck atomic.Bool
	// compared is set while the controller compares the speeds of disks, and comparing is woken by each heartbeat meanwhile.
	compared  atomic.Bool
	comparing loop.Hint
	mu        struct {
		sync.Mutex
		list   []model.Impairment // replaced, never changed
		speeds map[*logdir.Dir]model.ImpairmentCause
	}
}

// NewWatcher returns a Watcher that knows of no fault yet.
func NewWatcher(s *Set, image func() *metadata.Image) *Watcher {
	w := &Watcher{set: s, image: image, comparing: loop.NewHint()}
	w.mu.speeds = map[*logdir.Dir]model.ImpairmentCause{}
	return w
}

// Run watches the disks until ctx ends. broker is nil on a dedicated controller. resign gives the quorum's leadership away.
func (w *Watcher) Run(ctx context.Context, broker Broker, resign func(context.Context)) {
	w.broker, w.resign = broker, resign
	var watchers sync.WaitGroup
	defer watchers.Wait()
	if w.set.cfg.Node.Controller && w.set.cfg.DetectsFailedController() {
		watchers.Go(func() { w.resignWhenSlow(ctx) })
	}
	for _, d := range w.set.All() {
		if d.Err() != nil {
			continue
		}
		watchers.Go(func() {
			liveness.WatchDisk(ctx, liveness.DiskOptions{
				FS: w.set.watched[d.Path()], Path: d.Path(), Full: d.Full,
				Timeout: w.set.cfg.FailureDetection.Timeout, OperationTimeout: w.set.cfg.Log.DirFailureTimeout,
				Report:      func(cause model.ImpairmentCause) { w.diskChanged(ctx, d, cause) },
				ReportSpeed: func(speed model.ImpairmentCause) { w.speedChanged(d, speed) }, Compared: w.compared.Load,
			})
		})
	}
}

// QuorumStuck reports whether this node is a controller that cannot write its metadata log, and so may not know the leader.
func (w *Watcher) QuorumStuck() bool { return w.quorumStuck.Load() }

// StallError describes a fault of a disk that holds up the whole node, or returns nil.
func (w *Watcher) StallError() error {
	for _, i := range w.current() {
		if i.StallsMetadata() {
			return errors.New(impairmentProblem(w.set.cfg.Node.ID, i, false).Message)
		}
	}
	return nil
}

// isFault is false for a stall, which a busy disk has now and then.
func isFault(i model.Impairment) bool {
	return i.Cause != model.NotImpaired && i.Cause != model.DiskStalling
}

func (w *Watcher) current() []model.Impairment {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.mu.list), func(i model.Impairment) bool { return !isFault(i) })
}

// CheckSpaceWithOthers has the free space measured when another broker's disk becomes full. Writes stall until that broker
// has given way, so they would not show in time that this disk is full as well.
func (s *Set) CheckSpaceWithOthers(_ *metadata.Image, delta *metadata.Delta) {
	isFull := func(i model.Impairment) bool { return i.Cause == model.DiskFull && !i.Recovering }
	for _, id := range delta.Brokers {
		if b := delta.New.Broker(id); b != nil && id != s.cfg.Node.ID && slices.ContainsFunc(b.Impairments, isFull) {
			for _, d := range s.Logs {
				d.Filled().Wake()
			}
		}
	}
}

// diskChanged acts on a new state of a directory's disk.
func (w *Watcher) diskChanged(ctx context.Context, d *logdir.Dir, cause model.ImpairmentCause) {
	if d.Err() != nil && cause != model.DiskHanging {
		cause = model.NotImpaired // it is reported as offline
	}
	stuck := false
	if w.set.cfg.Node.Controller && d == w.set.MetadataDir() {
		stuck = cause == model.DiskHanging || cause == model.DiskReadOnly
		w.quorumStuck.Store(stuck)
	}
	fault := model.Impairment{Cause: cause, Path: d.Path(), Dir: d.ID()}
	if stuck || cause == model.DiskHanging || cause == model.DiskStalling {
		// The directories of a broker share its fetchers and the loop that applies metadata, so these stop for all of them.
		fault.Dir = model.UUID{}
	} else if d == w.set.separateMetadataDir {
		fault.Cause = model.NotImpaired // it holds no replicas
	}
	w.replaceDiskFault(fault)
	if stuck && w.set.cfg.DetectsFailedController() {
		w.resignStuck(ctx)
	}
	if cause == model.DiskReadOnly && w.broker != nil && !w.image().Policy().OwnRecords {
		// Apache Kafka's controllers move leaders only from a directory that is offline.
		w.broker.FailDir(d, fmt.Errorf("log directory %s cannot be written: %w", d.Path(), syscall.EROFS))
	}
}

// replaceDiskFault records the state of one directory, and has the heartbeats report all faults.
func (w *Watcher) replaceDiskFault(fault model.Impairment) {
	w.mu.Lock()
	defer w.mu.Unlock()
	inDir := func(i model.Impairment) bool { return i.Path == fault.Path }
	if isFault(fault) {
		w.set.log.Error("the disk of a directory does not take writes", zap.String("dir", fault.Path),
			zap.Stringer("cause", fault.Cause))
	} else if at := slices.IndexFunc(w.mu.list, inDir); at >= 0 && isFault(w.mu.list[at]) {
		w.set.log.Info("the disk of a directory works again", zap.String("dir", fault.Path))
	}
	w.mu.list = slices.DeleteFunc(slices.Clone(w.mu.list), inDir)
	if fault.Cause != model.NotImpaired {
		w.mu.list = append(w.mu.list, fault)
	}
	w.reportLocked()
}

// resignStuck hands the quorum's leadership over before the next write finds the disk faulty. If a write waits already,
// the member is silent, and the other voters elect a leader by themselves.
func (w *Watcher) resignStuck(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, w.set.cfg.Controller.ElectionTimeout)
	defer cancel()
	w.resign(ctx)
}

// Impairments iterates over the Impairments of all running brokers. It takes this node's own disks from their watchers,
// because a faulty one may keep its image outdated.
func (w *Watcher) Impairments(yield func(node int32, i model.Impairment) bool) {
	self, own := w.set.cfg.Node.ID, w.current()
	for _, i := range own {
		if !yield(self, i) {
			return
		}
	}
	for b := range w.image().Brokers() {
		for _, i := range b.Impairments {
			listed := b.ID == self && slices.ContainsFunc(own, func(o model.Impairment) bool { return o.Path == i.Path })
			if !b.Fenced && !listed && !yield(b.ID, i) {
				return
			}
		}
	}
}

// Problems names the brokers that cannot work, and why.
func (w *Watcher) Problems() []model.Problem { return w.problems(false) }

// OwnProblems is Problems for this node alone. While it is fenced, what it knows of the others may be outdated.
func (w *Watcher) OwnProblems() []model.Problem { return w.problems(true) }

func (w *Watcher) problems(onlyOwn bool) (problems []model.Problem) {
	img := w.image()
	for id, i := range w.Impairments {
		if onlyOwn && id != w.set.cfg.Node.ID {
			continue
		}
		givesWay := img.Policy().OwnRecords && img.BrokerCount() > 1 && img.Broker(id) != nil
		if givesWay || i.Cause != model.DiskFull { // a full disk as such has its own message
			problems = append(problems, impairmentProblem(id, i, givesWay))
		}
	}
	return append(problems, w.slowProblems()...)
}

func impairmentProblem(node int32, i model.Impairment, givesWay bool) model.Problem {
	p := model.Problem{Code: impairmentCode(i), Check: "disks", Warning: i.Recovering}
	subject := "the disk of " + i.Path
	var state, remedy string
	switch i.Cause {
	case model.DiskFull:
		state, remedy = "full", "free space on it"
	case model.DiskReadOnly:
		state, remedy = "read-only", "check the kernel's log, and make the file system writable"
	case model.DiskHanging:
		state, remedy = "not responding", "check the kernel's log and the storage"
	case model.DiskSlow:
		state, remedy = "far slower than those of other brokers", slowRemedy
	default:
		p.Check, subject = "brokers", "its inter-broker listener"
		state, remedy = "unreachable for other brokers", "check the network, firewalls, the MTU and its advertised.listeners"
	}
	switch {
	case i.Recovering:
		p.Message = fmt.Sprintf("broker %d is recovering: %s was %s; it takes its partitions back by itself", node,
			subject, state)
	case givesWay:
		p.Message = fmt.Sprintf("broker %d resigns its leaderships: %s is %s; %s", node, subject, state, remedy)
	default:
		p.Message = fmt.Sprintf("node %d cannot write: %s is %s; %s", node, subject, state, remedy)
	}
	return p
}

func impairmentCode(i model.Impairment) model.FindingCode {
	if i.Recovering {
		return "broker-recovering"
	}
	switch i.Cause {
	case model.DiskFull:
		return "disk-full"
	case model.DiskReadOnly:
		return "disk-read-only"
	case model.DiskHanging:
		return "disk-not-responding"
	case model.DiskSlow:
		return "disk-slow"
	default:
		return "broker-isolated"
	}
}
