package links

import (
	"fmt"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/liveness"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// leaderProbeTimeout is long because raft notices a silent leader by itself. The probes only have to notice a closed port.
const leaderProbeTimeout = 20 * time.Second

// WatchBrokers returns a monitor that reports this broker's failed neighbors. The caller runs it.
func (l *Links) WatchBrokers(subscribe func(quorum.Subscriber), report func([]private.Suspicion), contact liveness.Contact) *liveness.Monitor {
	return newMonitor(subscribe, liveness.Options{
		Peer: l.ToBrokers(), Address: l.BrokerAddress, Report: report, Contact: contact, Logger: l.o.Logger.Named("liveness"),
		Targets: func() ([]liveness.Target, time.Duration) {
			img, cfg := l.o.Image(), l.o.Config
			if !img.Policy().PrivateMessages || !cfg.DetectsFailedBrokers() {
				return nil, 0
			}
			return liveness.Neighbors(img.Brokers(), cfg.Node.ID), cfg.FailureDetection.Timeout
		},
	})
}

// Voter is the part of a quorum.Quorum that WatchLeader needs.
type Voter interface {
	Image() *metadata.Image
	Subscribe(quorum.Subscriber)
	Leader() (id, epoch int32)
	Watch(func())
	SuspectLeader(epoch int32)
}

// WatchLeader returns a monitor that starts an election when the process of the quorum's leader has ended. It must be
// called before the quorum runs.
func (l *Links) WatchLeader(q Voter) *liveness.Monitor {
	m := newMonitor(q.Subscribe, liveness.Options{
		Peer: l.ToControllers(), Logger: l.o.Logger.Named("quorum"),
		Address: func(id int32) (string, error) {
			if active, _ := l.Directory.Active(); active.ID == id && active.Address != "" {
				return active.Address, nil
			}
			return "", fmt.Errorf("controller %d is not known as the active one", id)
		},
		Targets: func() ([]liveness.Target, time.Duration) {
			id, epoch := q.Leader()
			if id == model.NoLeader || id == l.o.Config.Node.ID || !l.o.Config.DetectsFailedController() {
				return nil, 0
			}
			return []liveness.Target{{Node: id, Epoch: int64(epoch)}}, leaderProbeTimeout
		},
		Report: func(suspicions []private.Suspicion) {
			if len(suspicions) > 0 && suspicions[0].Refused { // mutant: wait-for-dead-controller
				q.SuspectLeader(int32(suspicions[0].Epoch))
			}
		},
	})
	q.Watch(m.Refresh)
	return m
}

// newMonitor returns a Monitor whose targets depend on the metadata.
func newMonitor(subscribe func(quorum.Subscriber), o liveness.Options) *liveness.Monitor {
	m := liveness.New(o)
	subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if len(d.Brokers) > 0 || d.HandedOver() {
			m.Refresh()
		}
	})
	return m
}
