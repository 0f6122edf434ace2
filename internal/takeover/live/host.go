package live

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/server/sockets"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
	"github.com/kbroker/kbroker/protocol/private"
)

// The process of a split node takes its controller over without a restart. It runs a second node, a dedicated
// controller, on the directory that Apache Kafka has left. The next start makes one combined node of the two.

const (
	// hostPoll is how soon the end of Kafka's controller is noticed.
	hostPoll = 100 * time.Millisecond
	// hostRetry spaces failed starts, and the surveys while no controller is active.
	hostRetry = time.Second
	// portGrace is how long a stopping Kafka may keep its port after it has released the directory.
	portGrace = 10 * time.Second
)

// Roles returns the configuration with which a node runs. That is cfg itself, unless the node is split and leaves its
// controller to Kafka. It first ends the split of a node whose controller is kbroker's.
func Roles(fsys vfs.FS, cfg *config.Config, log *zap.Logger) (*config.Config, error) {
	c := &cfg.Node
	if !c.Broker || !c.Controller || split.ControllerDir(fsys, c.MetadataLogDir) == "" {
		return cfg, nil
	}
	err := offline.Reunite(fsys, c.MetadataLogDir)
	locked := errors.Is(err, vfs.ErrLocked) // the controller runs in a process of its own
	if err != nil && !locked {
		return nil, err
	}
	if dir := split.ControllerDir(fsys, c.MetadataLogDir); dir != "" {
		log.Info("this node is split, so only its broker runs here", zap.String("controller", dir))
		return cfg.WithoutController(), nil
	}
	log.Info("this node is no longer split")
	return cfg, removeKRaftImage(fsys, c)
}

// Controller is a running node that is a dedicated controller.
type Controller interface {
	Failed() <-chan error
	Stop() error
}

// StartController starts such a node.
type StartController func(context.Context, *config.Config, *zap.Logger) (Controller, error)

// controllerHost runs the controller of a split node.
type controllerHost struct {
	t         *Takeover
	cfg       *config.Config
	log       *zap.Logger
	startNode StartController
	// logApproves reads the controller's log, once.
	logApproves func() bool
	surveyed    time.Time
}

// HostController runs the controller of a split node from the handover until ctx ends. It must begin before the broker
// has metadata, because the cluster may have no controller without this one.
func (t *Takeover) HostController(ctx context.Context, start StartController) error {
	if t.o.Combined == nil {
		return nil
	}
	c := *t.o.Combined
	dir := split.ControllerDir(t.o.FS, c.Node.MetadataLogDir)
	c.Node.Broker, c.Node.Advertised, c.Node.LogDirs, c.Node.MetadataLogDir, c.HTTP.Listener = false, nil, []string{dir}, dir, ""
	c.Node.Listeners = slices.DeleteFunc(slices.Clone(c.Node.Listeners), func(l config.Listener) bool {
		return !slices.Contains(c.Node.ControllerListeners, l.Name)
	})
	h := &controllerHost{t: t, cfg: &c, log: t.o.Logger.Named("hosted"), startNode: start, surveyed: time.Now()}
	h.logApproves = sync.OnceValue(func() bool {
		s, err := handover.Open(h.t.o.FS, &c.Node, h.log)
		return err == nil && s.Status().Objection == ""
	})
	return h.run(ctx)
}

func (h *controllerHost) run(ctx context.Context) error {
	log := logging.Limit(h.t.o.Logger, time.Minute, 1)
	vacated := time.Now()
	for pause := hostPoll; loop.Sleep(ctx, pause, nil); {
		pause = hostPoll
		if !h.wanted(ctx) || h.occupied() {
			h.t.hostFailure.Store(nil)
			vacated = time.Now()
			continue
		}
		controller, err := h.start(ctx)
		if err == nil {
			select {
			case <-ctx.Done():
			case err = <-controller.Failed():
			}
			return errors.Join(err, controller.Stop())
		}
		if errors.Is(err, sockets.ErrPortInUse) && time.Since(vacated) < portGrace {
			pause = hostRetry
		} else if !errors.Is(err, context.Canceled) {
			pause = hostRetry
			h.t.hostFailure.Store(&err)
			log.Warn("this node cannot take over its controller; trying again", zap.Error(err))
		}
	}
	return nil
}

func (h *controllerHost) dir() string { return h.cfg.Node.MetadataLogDir }

// wanted reports whether to take the controller's directory. Until then even its lock stays untouched, or a restart of
// Kafka could fail.
func (h *controllerHost) wanted(ctx context.Context) bool {
	img := h.t.o.Cluster.Image()
	known := img.ClusterID() != ""
	switch {
	case h.unwanted():
		return false
	case known && !img.UnderKRaft(), handover.Approved(img) && handover.Obstacle(img) == "",
		handover.ClosedToKafka(h.t.o.FS, h.dir()):
		return true
	case time.Since(h.surveyed) < hostRetry:
		return false
	}
	// Without an active controller, the broker cannot read an approval that it has missed.
	h.surveyed = time.Now()
	return !known && h.logApproves() || slices.ContainsFunc(h.t.surveyVoters(ctx), func(c private.HandoverController) bool {
		return c.State != private.ControllerKafka && c.State != private.ControllerDown
	})
}

// unwanted reports whether Kafka's controllers work and do not allow the handover.
func (h *controllerHost) unwanted() bool {
	img := h.t.o.Cluster.Image()
	leader, _ := h.t.o.Cluster.Leader()
	return img.UnderKRaft() && leader != model.NoLeader && (!handover.Approved(img) || handover.Obstacle(img) != "")
}

func (h *controllerHost) occupied() bool {
	d, err := logdir.Hold(h.t.o.FS, h.dir())
	if err == nil {
		err = d.Release()
	}
	return errors.Is(err, vfs.ErrLocked)
}

// start gives the directory back if the approval is withdrawn during the wait.
func (h *controllerHost) start(ctx context.Context) (Controller, error) {
	h.t.hostFailure.Store(nil)
	if !handover.Pending(h.t.o.FS, h.dir()) && !handover.ClosedToKafka(h.t.o.FS, h.dir()) {
		return nil, errors.New(h.dir() + " holds no metadata log: put the controller's directory back") // it would found a new cluster
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watcher.Go(func() {
		for loop.Sleep(ctx, hostPoll, nil) {
			if h.unwanted() {
				h.t.o.Logger.Info("the handover is no longer allowed, so this node leaves its controller to Apache Kafka")
				cancel()
			}
		}
	})
	return h.startNode(ctx, h.cfg, h.log)
}
