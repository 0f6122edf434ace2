package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
	"github.com/kbroker/kbroker/protocol/private"
)

// The process of a split node takes its controller over without a restart. It runs a second Node, a dedicated controller, on the
// directory that Apache Kafka has left. The next start makes one combined node of the two.

const (
	// hostPoll is how soon the end of Kafka's controller is noticed.
	hostPoll = 100 * time.Millisecond
	// hostRetry spaces failed starts, and the surveys while no controller is active.
	hostRetry = time.Second
	// portGrace is how long a stopping Kafka may keep its port after it has released the directory.
	portGrace = 10 * time.Second
)

// reunite ends the split of a node whose controller is kbroker's.
func (n *Node) reunite() error {
	c := &n.o.Config.Node
	if !c.Broker || !c.Controller || split.ControllerDir(n.o.FS, c.MetadataLogDir) == "" {
		return nil
	}
	switch err := offline.Reunite(n.o.FS, c.MetadataLogDir); {
	case errors.Is(err, vfs.ErrLocked):
		return nil // the controller runs in a process of its own
	case err != nil || split.ControllerDir(n.o.FS, c.MetadataLogDir) != "":
		return err
	}
	n.log.Info("this node is no longer split")
	return n.removeKRaftImage()
}

// quorumMember returns the member of the metadata quorum in this process, or nil.
func (n *Node) quorumMember() *quorum.Quorum {
	return cmp.Or(n.hosted.Load(), n).quorum
}

// controllerHost runs the controller of a split node.
type controllerHost struct {
	n *Node
	o Options
	// logApproves reads the controller's log, once.
	logApproves func() bool
	surveyed    time.Time
}

// hostController begins before the broker has metadata, because the cluster may have no controller without this one.
func (n *Node) hostController(run context.Context) error {
	if n.combined == nil {
		return nil
	}
	c := *n.combined
	dir := split.ControllerDir(n.o.FS, c.Node.MetadataLogDir)
	c.Node.Broker, c.Node.Advertised, c.Node.LogDirs, c.Node.MetadataLogDir, c.HTTP.Listener = false, nil, []string{dir}, dir, ""
	c.Node.Listeners = slices.DeleteFunc(slices.Clone(c.Node.Listeners), func(l config.Listener) bool {
		return !slices.Contains(c.Node.ControllerListeners, l.Name)
	})
	h := &controllerHost{n: n, o: n.o, surveyed: time.Now()}
	h.o.Config, h.o.Banner, h.o.Logger = &c, nil, n.log.Named("hosted")
	h.logApproves = sync.OnceValue(func() bool {
		s, err := handover.Open(h.o.FS, &c.Node, h.o.Logger)
		return err == nil && s.Status().Objection == ""
	})
	n.run("hosted controller", func() error { return h.run(run) })
	return nil
}

func (h *controllerHost) run(ctx context.Context) error {
	log := logging.Limit(h.n.log, time.Minute, 1)
	vacated := time.Now()
	for pause := hostPoll; loop.Sleep(ctx, pause, nil); {
		if pause = hostPoll; !h.wanted(ctx) || h.occupied() {
			h.n.hostFailure.Store(nil)
			vacated = time.Now()
			continue
		}
		controller, err := h.start(ctx)
		if err == nil {
			h.n.hosted.Store(controller)
			select {
			case <-ctx.Done():
			case err = <-controller.Failed():
			}
			return errors.Join(err, controller.Stop())
		}
		if errors.Is(err, errPortInUse) && time.Since(vacated) < portGrace {
			pause = hostRetry
		} else if !errors.Is(err, context.Canceled) {
			pause = hostRetry
			h.n.hostFailure.Store(&err)
			log.Warn("this node cannot take over its controller; trying again", zap.Error(err))
		}
	}
	return nil
}

func (h *controllerHost) dir() string { return h.o.Config.Node.MetadataLogDir }

// wanted reports whether to take the controller's directory. Until then even its lock stays untouched, or a restart of Kafka could fail.
func (h *controllerHost) wanted(ctx context.Context) bool {
	img := h.n.metadata.Image()
	known := img.ClusterID() != ""
	switch {
	case h.unwanted():
		return false
	case known && !img.UnderKRaft(), handover.Approved(img) && handover.Obstacle(img) == "", handover.ClosedToKafka(h.o.FS, h.dir()):
		return true
	case time.Since(h.surveyed) < hostRetry:
		return false
	}
	// Without an active controller, the broker cannot read an approval that it has missed.
	h.surveyed = time.Now()
	return !known && h.logApproves() || slices.ContainsFunc(h.n.surveyVoters(ctx), func(c private.HandoverController) bool {
		return c.State != private.ControllerKafka && c.State != private.ControllerDown
	})
}

// unwanted reports whether Kafka's controllers work and do not allow the handover.
func (h *controllerHost) unwanted() bool {
	img := h.n.metadata.Image()
	leader, _ := h.n.quorumLeader()
	return img.UnderKRaft() && leader != model.NoLeader && (!handover.Approved(img) || handover.Obstacle(img) != "")
}

func (h *controllerHost) occupied() bool {
	d, err := logdir.Hold(h.o.FS, h.dir())
	if err == nil {
		err = d.Release()
	}
	return errors.Is(err, vfs.ErrLocked)
}

// start gives the directory back if the approval is withdrawn during the wait.
func (h *controllerHost) start(ctx context.Context) (*Node, error) {
	h.n.hostFailure.Store(nil)
	if !handover.Pending(h.o.FS, h.dir()) && !handover.ClosedToKafka(h.o.FS, h.dir()) {
		return nil, errors.New(h.dir() + " holds no metadata log: put the controller's directory back") // it would found a new cluster
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watcher.Go(func() {
		for loop.Sleep(ctx, hostPoll, nil) {
			if h.unwanted() {
				h.n.log.Info("the handover is no longer allowed, so this node leaves its controller to Apache Kafka")
				cancel()
			}
		}
	})
	o := h.o
	o.Registry = prometheus.NewRegistry()
	return Start(ctx, o)
}
