package staleness

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Clients resets connections, which ends their waiting requests.
type Clients interface {
	// SendClientsAway applies to all clients of replicated partitions and of coordinators.
	SendClientsAway()
	// SendProducersAway leaves out consumers, and the writers of partitions with one replica.
	SendProducersAway()
}

// Options are the dependencies of Run. All are required, and none may wait for a disk.
type Options struct {
	// Outdated reports whether a faulty disk or network keeps the broker from applying metadata that other brokers have.
	Outdated func() bool
	// Image returns the metadata that the broker has applied.
	Image func() *metadata.Image
	// Follow passes on the controllers' images until ctx ends.
	Follow  func(ctx context.Context, publish func(*metadata.Image)) error
	Clients Clients
	Logger  *zap.Logger
}

// Guard refuses the requests that another broker may have to serve. It is safe for concurrent use. A nil Guard refuses nothing.
type Guard struct {
	self   int32
	state  atomic.Int32
	lease  *Lease
	detour detour
}

// NewGuard returns the Guard of a broker. It refuses nothing until Run.
func NewGuard(lease *Lease) *Guard { return &Guard{self: lease.config.Node.ID, lease: lease} }

var (
	errOutdated = fmt.Errorf("this broker gets no metadata because of a faulty disk or network, so ask another one: %w", kerr.NotLeaderForPartition)
	errCutOff   = fmt.Errorf("this broker is cut off from the controllers and from followers, so ask another one: %w", kerr.NotLeaderForPartition)
)

// CheckWrite returns NOT_LEADER_OR_FOLLOWER if a partition may have a leader that this broker does not know of.
func (g *Guard) CheckWrite(p *metadata.Partition) error {
	if g.is(cutOff) && (p.Leader != g.self || g.MayHaveNewLeader(p)) {
		return errCutOff
	}
	return g.CheckRead(p)
}

// CheckRead is CheckWrite for a consumer (staleness.O2).
func (g *Guard) CheckRead(p *metadata.Partition) error {
	if g.is(outdated) && !LeadsAlone(g.self, p) {
		return errOutdated
	}
	return nil
}

// CheckCoordinator is the check for a partition of an internal topic. A consumer needs its group in order to read (staleness.O2).
func (g *Guard) CheckCoordinator(topic string, p *metadata.Partition) error {
	if topic == model.TransactionStateTopic {
		return g.CheckWrite(p)
	}
	return g.CheckRead(p)
}

// Outdated reports whether CheckRead refuses consumers.
func (g *Guard) Outdated() bool { return g.is(outdated) }

// CutOff reports whether the broker has been out of contact for so long that leaders may have been replaced (staleness.O3).
func (g *Guard) CutOff() bool { return g.is(cutOff) }

func (g *Guard) is(s state) bool { return g != nil && state(g.state.Load()) == s }

// LeadsAlone reports whether a broker is the leader of a partition and its only in-sync replica (staleness.O1).
func LeadsAlone(broker int32, p *metadata.Partition) bool {
	return p.Leader == broker && len(p.ISR) < 2
}

// MayHaveNewLeader reports whether a broker that is cut off may have missed an election in a partition (staleness.O1).
func (g *Guard) MayHaveNewLeader(p *metadata.Partition) bool {
	if p.Leader != g.self {
		return len(p.ISR) > 1
	}
	return slices.ContainsFunc(p.ISR, func(id int32) bool {
		return id != g.self && time.Since(g.lease.base)-time.Duration(g.lease.follower(id).fetched.Load()) >= g.patience()
	})
}

// patience is how long the broker may hear nothing.
func (g *Guard) patience() time.Duration {
	return max(g.lease.config.Controller.SessionTimeout, 2*g.lease.config.Replication.FetchWaitMax)
}

func rackOf(img *metadata.Image, id int32) string {
	if b := img.Broker(id); b != nil {
		return b.Rack
	}
	return ""
}

// namesReplaceableLeader reports whether the broker leads a partition that another replica could have taken over. A leader in its rack
// counts too, because it may be cut off with this broker, which would keep sending clients to it.
func (g *Guard) namesReplaceableLeader(img *metadata.Image) bool {
	rack := rackOf(img, g.self)
	elsewhere := func(id int32) bool { return rackOf(img, id) != rack }
	for t := range img.AllTopics() {
		for _, p := range t.Partitions {
			if p.Leader == g.self && g.MayHaveNewLeader(p) {
				return true
			}
			if rack != "" && !elsewhere(p.Leader) && slices.ContainsFunc(p.ISR, elsewhere) {
				return true
			}
		}
	}
	return false
}

// Run keeps the Guard up to date until ctx ends.
func (g *Guard) Run(ctx context.Context, o Options) {
	session := g.lease.config.Controller.SessionTimeout
	interval := max(minSampleInterval, g.lease.config.Controller.HeartbeatInterval/4)
	j := judge{interval: interval, patience: g.patience(), repeat: session}
	replaceable := func() bool { return g.namesReplaceableLeader(o.Image()) }
	defer g.detour.stop()
	for {
		pause := interval
		if o.Image().BrokerCount() < 2 {
			pause = max(interval, session) // A single broker has nowhere to send its clients, and should not wake up for that.
		}
		if !loop.Sleep(ctx, pause, nil) {
			return
		}
		behind := o.Outdated()
		if behind {
			g.detour.start(ctx, &o, session)
		} else {
			g.detour.stop()
		}
		disconnect := j.sample(g.lease.heard.Swap(false), behind, g.lease.missed.Swap(false), replaceable)
		g.publish(j.state, o.Logger)
		switch {
		case disconnect && j.state == cutOff:
			o.Clients.SendProducersAway()
		case disconnect:
			o.Clients.SendClientsAway()
		}
	}
}

const contactRemedy = "; check that the other nodes run and can reach it"

// conduct says what a broker does in each state.
var conduct = map[state]string{
	outdated: "sends its clients to other brokers, because a faulty disk or network keeps its metadata outdated",
	cutOff:   "sends its clients to other brokers, because it is cut off from the controllers and from followers" + contactRemedy,
	waiting:  "makes writes with acks=1 wait for its followers, because it has lost contact and may have been replaced" + contactRemedy,
}

func (g *Guard) publish(s state, log *zap.Logger) {
	switch {
	case state(g.state.Swap(int32(s))) == s:
	case s == current:
		log.Info("this broker no longer sends its clients to other brokers or makes their writes wait")
	default:
		log.Warn("this broker " + conduct[s])
	}
}

// Problems reports a lack of contact that holds up writes, for kbroker health.
func (g *Guard) Problems() []model.Problem {
	s := state(g.state.Load())
	if s != waiting && s != cutOff {
		return nil
	}
	return []model.Problem{{Code: "broker-out-of-contact", Warning: true, Check: "brokers", Message: fmt.Sprint("broker ", g.self, " ", conduct[s])}}
}
