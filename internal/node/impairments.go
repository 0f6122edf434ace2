package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/liveness"
	"github.com/kbroker/kbroker/internal/metadata"
)

// diskFaults holds what the watchers of this node's disks have found.
type diskFaults struct {
	// watched holds the file system of each directory, by path. It does not change after the start.
	watched map[string]*vfs.Watched
	// quorumStuck is set while this node is a controller that cannot write its metadata log.
	quorumStuck atomic.Bool
	// hidden caches the result of imageForClients.
	hidden atomic.Pointer[hiddenImage]
	mu     struct {
		sync.Mutex
		list []model.Impairment // replaced, never changed
	}
}

// hiddenImage is an image, and a copy in which this broker is fenced.
type hiddenImage struct{ original, fenced *metadata.Image }

// isFault is false for a stall, which a busy disk has now and then.
func isFault(i model.Impairment) bool {
	return i.Cause != model.NotImpaired && i.Cause != model.DiskStalling
}

func (f *diskFaults) current() []model.Impairment {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(f.mu.list), func(i model.Impairment) bool { return !isFault(i) })
}

// watchedFS returns the file system for a directory that is about to be opened.
func (n *Node) watchedFS(path string) vfs.FS {
	if n.diskFaults.watched == nil {
		n.diskFaults.watched = map[string]*vfs.Watched{}
	}
	n.diskFaults.watched[path] = vfs.Watch(n.o.FS)
	return n.diskFaults.watched[path]
}

// watchDisks makes this node give way while one of its disks is full, read-only or hanging.
func (n *Node) watchDisks(ctx context.Context) {
	n.problems.add(n.impairmentProblems)
	n.o.Registry.MustRegister(impairmentMetrics{n})
	n.metadata.Subscribe(n.checkSpaceWithOthers)
	for _, d := range n.allDirs() {
		if d.Err() != nil {
			continue
		}
		n.run("disk watcher", func() error {
			liveness.WatchDisk(ctx, liveness.DiskOptions{
				FS: n.diskFaults.watched[d.Path()], Path: d.Path(), Full: d.Full, Timeout: n.o.Config.FailureDetection.Timeout,
				OperationTimeout: n.o.Config.Log.DirFailureTimeout,
				Report:           func(cause model.ImpairmentCause) { n.diskChanged(ctx, d, cause) },
			})
			return nil
		})
	}
}

// checkSpaceWithOthers has the free space measured when another broker's disk becomes full. Writes stall until that broker
// has given way, so they would not show in time that this disk is full as well.
func (n *Node) checkSpaceWithOthers(_ *metadata.Image, delta *metadata.Delta) {
	isFull := func(i model.Impairment) bool { return i.Cause == model.DiskFull && !i.Recovering }
	for _, id := range delta.Brokers {
		if b := delta.New.Broker(id); b != nil && id != n.o.Config.Node.ID && slices.ContainsFunc(b.Impairments, isFull) {
			for _, d := range n.dirs {
				d.Filled().Wake()
			}
		}
	}
}

// diskChanged acts on a new state of a directory's disk.
func (n *Node) diskChanged(ctx context.Context, d *logdir.Dir, cause model.ImpairmentCause) {
	if d.Err() != nil && cause != model.DiskHanging {
		cause = model.NotImpaired // it is reported as offline
	}
	stuck := false
	if n.quorum != nil && d == n.metadataDir() {
		stuck = cause == model.DiskHanging || cause == model.DiskReadOnly
		n.diskFaults.quorumStuck.Store(stuck)
	}
	fault := model.Impairment{Cause: cause, Path: d.Path(), Dir: d.ID()}
	if stuck || cause == model.DiskHanging || cause == model.DiskStalling {
		// The directories of a broker share its fetchers and the loop that applies metadata, so these stop for all of them.
		fault.Dir = model.UUID{}
	} else if d == n.separateMetadataDir {
		fault.Cause = model.NotImpaired // it holds no replicas
	}
	n.replaceDiskFault(fault)
	if stuck && n.o.Config.DetectsFailedController() {
		n.resignStuck(ctx)
	}
	if cause == model.DiskReadOnly && n.broker != nil && !recordsImpairments(n.metadata.Image()) {
		// These controllers move leaders only from a directory that is offline.
		n.broker.FailDir(d, fmt.Errorf("log directory %s cannot be written: %w", d.Path(), syscall.EROFS))
	}
}

func recordsImpairments(img *metadata.Image) bool {
	return img.Feature(metadata.FeatureKbrokerVersion) >= metadata.LevelRecovery
}

// replaceDiskFault records the state of one directory, and has the heartbeats report all faults.
func (n *Node) replaceDiskFault(fault model.Impairment) {
	f := &n.diskFaults
	f.mu.Lock()
	defer f.mu.Unlock()
	inDir := func(i model.Impairment) bool { return i.Path == fault.Path }
	if isFault(fault) {
		n.log.Error("the disk of a directory does not take writes", zap.String("dir", fault.Path), zap.Stringer("cause", fault.Cause))
	} else if at := slices.IndexFunc(f.mu.list, inDir); at >= 0 && isFault(f.mu.list[at]) {
		n.log.Info("the disk of a directory works again", zap.String("dir", fault.Path))
	}
	f.mu.list = slices.DeleteFunc(slices.Clone(f.mu.list), inDir)
	if fault.Cause != model.NotImpaired {
		f.mu.list = append(f.mu.list, fault)
	}
	if n.broker != nil {
		n.broker.Registration().ReportDiskFaults(f.mu.list)
	}
}

// resignStuck hands the quorum's leadership over before the next write finds the disk faulty. If a write waits already,
// the member is silent, and the other voters elect a leader by themselves.
func (n *Node) resignStuck(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, n.o.Config.Controller.ElectionTimeout)
	defer cancel()
	n.resign(ctx)
}

// otherVoters returns the voters besides this node if its own member of the quorum may not know the leader.
func (n *Node) otherVoters() []int32 {
	if !n.diskFaults.quorumStuck.Load() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(n.quorum.Voters()), func(id int32) bool { return id == n.o.Config.Node.ID })
}

// imageForClients returns the broker's image. If a faulty disk keeps that outdated, the broker appears as fenced in it.
// Clients are then not sent back to it as the leader, and ask other brokers.
func (n *Node) imageForClients() *metadata.Image {
	img := n.broker.Image()
	if !n.broker.Registration().Outdated() {
		return img
	}
	if h := n.diskFaults.hidden.Load(); h != nil && h.original == img {
		return h.fenced
	}
	self := &metadata.BrokerChangeRecord{ID: n.o.Config.Node.ID, Epoch: n.broker.Epoch(), Fenced: new(true)}
	fenced, _, err := img.Apply([]metadata.Record{self})
	if err != nil {
		return img // it is older than this registration
	}
	n.diskFaults.hidden.Store(&hiddenImage{img, fenced})
	return fenced
}

// impairments iterates over the impairments of all running brokers. It takes this node's own disks from their watchers,
// because a faulty one may keep its image outdated.
func (n *Node) impairments(yield func(node int32, i model.Impairment) bool) {
	self, own := n.o.Config.Node.ID, n.diskFaults.current()
	for _, i := range own {
		if !yield(self, i) {
			return
		}
	}
	for b := range n.metadata.Image().Brokers() {
		for _, i := range b.Impairments {
			listed := b.ID == self && slices.ContainsFunc(own, func(o model.Impairment) bool { return o.Path == i.Path })
			if !b.Fenced && !listed && !yield(b.ID, i) {
				return
			}
		}
	}
}

func (n *Node) impairmentProblems() (problems []model.Problem) {
	img := n.metadata.Image()
	for id, i := range n.impairments {
		givesWay := recordsImpairments(img) && img.BrokerCount() > 1 && img.Broker(id) != nil
		if givesWay || i.Cause != model.DiskFull { // a full disk as such has its own message
			problems = append(problems, impairmentProblem(id, i, givesWay))
		}
	}
	return problems
}

func impairmentProblem(node int32, i model.Impairment, givesWay bool) model.Problem {
	p := model.Problem{Check: "disks", Warning: i.Recovering}
	var subject, state, remedy string
	switch subject = "the disk of " + i.Path; i.Cause {
	case model.DiskFull:
		state, remedy = "full", "free space on it"
	case model.DiskReadOnly:
		state, remedy = "read-only", "check the kernel's log, and make the file system writable"
	case model.DiskHanging:
		state, remedy = "not responding", "check the kernel's log and the storage"
	default:
		p.Check, subject = "brokers", "its inter-broker listener"
		state, remedy = "unreachable for other brokers", "check the network, firewalls and its advertised.listeners"
	}
	switch {
	case i.Recovering:
		p.Message = fmt.Sprintf("broker %d is recovering: %s was %s; it takes its partitions back by itself", node, subject, state)
	case givesWay:
		p.Message = fmt.Sprintf("broker %d gives way to other replicas: %s is %s; %s", node, subject, state, remedy)
	default:
		p.Message = fmt.Sprintf("node %d cannot write: %s is %s; %s", node, subject, state, remedy)
	}
	return p
}

var (
	descImpaired = prometheus.NewDesc("kbroker_broker_impaired",
		"1 for a broker that is alive but cannot work, by cause (disk_full, disk_read_only, disk_hanging or unreachable) and "+
			"state (active or recovering). Every node reports all brokers.", []string{"broker", "cause", "state"}, nil)
	descImpairments = prometheus.NewDesc("kbroker_controller_impairments_total",
		"Times that this controller made a live broker give way to other replicas, by cause.", []string{"cause"}, nil)
)

// impairmentMetrics shows which brokers give way, and why.
type impairmentMetrics struct{ n *Node }

// Describe implements prometheus.Collector.
func (impairmentMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- descImpaired
	ch <- descImpairments
}

// Collect implements prometheus.Collector.
func (m impairmentMetrics) Collect(ch chan<- prometheus.Metric) {
	sent := map[[3]string]bool{} // several directories may have the same fault
	for id, i := range m.n.impairments {
		labels := [3]string{fmt.Sprint(id), i.Cause.String(), "active"}
		if i.Recovering {
			labels[2] = "recovering"
		}
		if !sent[labels] {
			sent[labels] = true
			ch <- prometheus.MustNewConstMetric(descImpaired, prometheus.GaugeValue, 1, labels[:]...)
		}
	}
	if m.n.controller != nil {
		for cause, count := range m.n.controller.Impairments() {
			ch <- prometheus.MustNewConstMetric(descImpairments, prometheus.CounterValue, float64(count), cause.String())
		}
	}
}
