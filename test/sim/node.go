package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/staleness"
	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	clusterID = "5L6g3nShT-eMCtK--X86sw"
	logDir    = "/data"
)

// node is a machine. Its disks outlive its processes.
type node struct {
	w  *world
	id int32
	// meta holds the metadata log, data the log directory.
	meta, data *memfs.FS
	life       *life // nil while no process runs
	starts     int
	// wanted makes a new process start as soon as the present one has shut down.
	wanted bool
	// damaged is set from a power failure until the node has caught up, unless its topics are synced.
	damaged bool
	// sinceLoss holds the ids of the processes that have started since then.
	sinceLoss []model.UUID
	// slow is the longest time that its disk takes.
	slow     time.Duration
	crowding crowding
	// settings replace those of the run from the next start on.
	settings []string
	// address is set in the drill of copied disks (drill_copies.go).
	address string
	// failing is the view that the process has of its data disk in a drill, which can make operations fail.
	failing *faultfs.FS
	// defect, if set, is applied to that view at each start.
	defect func(*faultfs.FS)
}

func newNode(w *world, id int32) *node {
	return &node{w: w, id: id, meta: newDisk("/meta"), data: newDisk(logDir)}
}

func (w *world) node(id int32) *node { return w.nodes[id-1] }

// newDisk returns a disk with one durable folder.
func newDisk(folder string) *memfs.FS {
	fs := memfs.New()
	if err := errors.Join(fs.MkdirAll(folder, 0o755), fs.SyncDir("/")); err != nil {
		panic(err) // nothing can fail on an empty disk
	}
	return fs
}

// hasUnreportedLoss reports whether the node has lost records and the controller cannot know yet.
func (n *node) hasUnreportedLoss() bool {
	b := n.w.image.Broker(n.id)
	return n.damaged && (b == nil || !slices.Contains(n.sinceLoss, b.Process))
}

// life is one process of a node. The clients share one more, which has no planes.
type life struct {
	w      *world
	node   *node
	ctx    context.Context
	cancel context.CancelFunc

	coroutines []*coroutine
	// services holds the functions that wait for the loops that run has started.
	services []func()
	control  controlPlane
	data     dataPlane
	// lease is nil unless the scenario has leases.
	lease *staleness.Lease

	// dead is set when the process has ended, stopped while it is frozen, leaving during a controlled shutdown.
	dead, stopped, leaving bool
	// refused is set once the process has found that its disk is a copy.
	refused bool
	// outdated keeps new metadata from the broker.
	outdated bool
	// deferred holds the events that have arrived while it is frozen.
	deferred []func()
}

func newLife(n *node) *life {
	l := &life{w: n.w, node: n}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

func (n *node) start() {
	l := newLife(n)
	if n.w.scenario.leases {
		l.lease = staleness.NewLease(n.config(), func() *metadata.Image { return l.control.quorum.Image() })
	}
	n.starts++
	n.w.note(n, "starts")
	err := l.control.start(l)
	if err == nil {
		err = l.data.start(l)
	}
	if err != nil {
		n.w.fail("node %d does not start: %v", n.id, err)
		l.kill()
		return
	}
	n.life = l
	n.w.schedule(l, 0, func() {})
}

// run starts a loop that must not fail while the process lives.
func (l *life) run(name string, fn func(context.Context) error) {
	l.services = append(l.services, l.Go(name, func() {
		if err := fn(l.ctx); err != nil && l.ctx.Err() == nil {
			l.w.fail("node %d, %s: %v", l.node.id, name, err)
		}
	}))
}

// turn runs the coroutines of the process until all of them wait.
func (l *life) turn() {
	for again := true; again && !l.dead && l.w.violation == ""; {
		again = false
		for i := 0; i < len(l.coroutines); i++ {
			c := l.coroutines[i]
			if !c.ended && c.ready() {
				c.resume()
				again = true
			}
			if c.ended {
				l.coroutines = slices.Delete(l.coroutines, i, i+1)
				i--
			}
		}
	}
	if l != l.w.outside && !l.dead {
		l.control.observe(l)
	}
}

// restart starts the node now, or after the shutdown that is in progress.
func (n *node) restart() {
	n.wanted = true
	if n.life == nil {
		n.start()
	}
}

// kill ends the process. Nothing is lost, but what it has not synced stays exposed to a later power failure.
func (n *node) kill() {
	n.w.note(n, "is killed")
	n.verifyJournal()
	data, meta := n.data.KillClone(), n.meta.KillClone()
	n.discard()
	n.data, n.meta = data, meta
	n.verifyPoints()
}

// losePower ends the process, if one runs. percent of the unsynced data stays on the disks.
func (n *node) losePower(percent int) {
	n.w.note(n, "loses power, %d%% of what was not synced stays", percent)
	n.verifyJournal()
	n.damaged, n.sinceLoss = !n.w.scenario.synced, nil
	n.destroy(func() {
		data, meta := n.data.CrashClone(n.w.rng.Uint64(), percent), n.meta.CrashClone(n.w.rng.Uint64(), percent)
		if n.life != nil {
			n.discard()
		}
		n.data, n.meta = data, meta
	})
	n.verifySynced()
	n.verifyPoints()
}

// discard ends the process and ruins its disks. Full disks make the teardown quick.
func (n *node) discard() {
	l := n.life
	n.life = nil
	n.data.SetCapacity(0)
	n.meta.SetCapacity(0)
	l.kill()
}

// kill ends all coroutines of the process, in the order in which a node stops. It returns the error of closing the logs.
func (l *life) kill() error {
	l.dead = true
	l.cancel()
	for _, wait := range l.services {
		wait()
	}
	err := l.data.close()
	for i := 0; i < len(l.coroutines); i++ { // a loop may start another one while it ends
		l.coroutines[i].join()
	}
	return err
}

const shutdownTimeout = 5 * time.Second

// shutDown ends the process as SIGTERM does: it hands its leaderships over first.
func (n *node) shutDown() {
	l := n.life
	l.leaving, n.wanted = true, false
	n.w.note(n, "shuts down")
	l.Go("shutdown", func() {
		ctx, cancel := context.WithTimeout(l.ctx, shutdownTimeout)
		defer cancel()
		_ = l.data.broker.Registration().ControlledShutdown(ctx, nil) // it shuts down all the same
		n.w.schedule(l, 0, func() {
			n.life = nil
			if err := n.excuseFullDisk(l.kill()); err != nil {
				n.w.fail("node %d does not close its logs: %v", n.id, err)
			}
			n.w.note(n, "is shut down")
			if n.wanted {
				n.start()
			}
		})
	})
	n.w.schedule(l, 0, func() {})
}

func (l *life) logger() *zap.Logger { return l.w.trace.logger(l) }
