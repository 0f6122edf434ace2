package node

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller"
	"github.com/kbroker/kbroker/internal/controller/liveness"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// leaderProbeTimeout is long because raft notices a silent leader by itself. The probes only have to notice a closed port.
const leaderProbeTimeout = 20 * time.Second

func servesProbes(img *metadata.Image) bool {
	return img.Feature(metadata.FeatureKbrokerVersion) >= metadata.LevelProbes
}

// watchBrokers reports failed neighbors to the controller.
func (n *Node) watchBrokers(ctx context.Context) {
	n.startMonitor(ctx, liveness.Options{
		Peer: n.brokerPeerOptions(), Address: n.brokerAddress, Report: n.broker.Registration().Suspect, Logger: n.log.Named("liveness"),
		Targets: func() ([]liveness.Target, time.Duration) {
			img, cfg := n.metadata.Image(), n.o.Config
			if !servesProbes(img) || !cfg.DetectsFailedBrokers() {
				return nil, 0
			}
			return liveness.Neighbors(img.Brokers(), cfg.Node.ID), cfg.FailureDetection.Timeout
		},
	})
}

// watchQuorumLeader starts an election when the process of the quorum's leader has ended. It must be called before the quorum runs.
func (n *Node) watchQuorumLeader(ctx context.Context) {
	m := n.startMonitor(ctx, liveness.Options{
		Peer: n.controllerPeerOptions(), Logger: n.log.Named("quorum"),
		Address: func(id int32) (string, error) {
			if active, _ := n.directory.Active(); active.ID == id && active.Address != "" {
				return active.Address, nil
			}
			return "", fmt.Errorf("controller %d is not known as the active one", id)
		},
		Targets: func() ([]liveness.Target, time.Duration) {
			id, epoch := n.quorum.Leader()
			if id == model.NoLeader || id == n.o.Config.Node.ID || !servesProbes(n.quorum.Image()) || !n.o.Config.DetectsFailedController() {
				return nil, 0
			}
			return []liveness.Target{{Node: id, Epoch: int64(epoch)}}, leaderProbeTimeout
		},
		Report: func(suspicions []private.Suspicion) {
			if len(suspicions) > 0 && suspicions[0].Refused {
				n.quorum.SuspectLeader(int32(suspicions[0].Epoch))
			}
		},
	})
	n.quorum.Watch(m.Refresh)
}

// startMonitor runs a Monitor whose targets depend on the metadata.
func (n *Node) startMonitor(ctx context.Context, o liveness.Options) *liveness.Monitor {
	m := liveness.New(o)
	n.metadata.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if len(d.Brokers) > 0 || servesProbes(d.Old) != servesProbes(d.New) {
			m.Refresh()
		}
	})
	n.run("failure detection", func() error { m.Run(ctx); return nil })
	return m
}

var (
	descEvictions = prometheus.NewDesc("kbroker_controller_evictions_total",
		"Brokers that this controller treated as failed before their session ended, by evidence: refused (connections) or silent.", []string{"evidence"}, nil)
	descEvictionReturns = prometheus.NewDesc("kbroker_controller_eviction_returns_total",
		"Evicted brokers that came back without a restart. They were stalled or cut off.", nil, nil)
)

// evictionMetrics shows what the controller has made of suspicions.
type evictionMetrics struct{ controller *controller.Controller }

// Describe implements prometheus.Collector.
func (evictionMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- descEvictions
	ch <- descEvictionReturns
}

// Collect implements prometheus.Collector.
func (m evictionMetrics) Collect(ch chan<- prometheus.Metric) {
	byEvidence, returns := m.controller.Evictions()
	for evidence, count := range byEvidence {
		ch <- prometheus.MustNewConstMetric(descEvictions, prometheus.CounterValue, float64(count), evidence)
	}
	ch <- prometheus.MustNewConstMetric(descEvictionReturns, prometheus.CounterValue, float64(returns))
}
