package sim

import (
	"time"

	"github.com/kbroker/kbroker/protocol/private"
)

// suspects reports whether the nodes of a seed suspect each other. The other seeds wait for timeouts, so that failed nodes keep their
// roles for long.
func suspects(seed uint64) bool { return seed%8 == 3 }

// spreadSuspicion stands in for internal/controller/liveness with the worst detector there could be: most nodes accuse a random one, whatever
// its state. Safety must not depend on a suspicion being right.
func (w *world) spreadSuspicion() {
	var accused []private.Suspicion
	if b := w.image.Broker(pick(w, w.nodes...).id); b != nil && !w.safe {
		accused = []private.Suspicion{{Node: b.ID, Epoch: b.Epoch, Refused: w.chance(700)}}
		w.note(w.node(b.ID), "is suspected")
	}
	for _, n := range w.nodes {
		if l := n.life; l != nil && (w.safe || w.chance(900)) {
			w.schedule(l, w.between(0, 50*time.Millisecond), func() { l.suspect(accused) })
		}
	}
	if !w.safe {
		w.schedule(nil, w.between(100*time.Millisecond, 3*time.Second), w.spreadSuspicion)
	}
}

func (l *life) suspect(accused []private.Suspicion) {
	l.data.broker.Registration().Suspect(accused)
	if leader, epoch := l.control.quorum.Leader(); len(accused) > 0 && accused[0].Node == leader {
		l.control.quorum.SuspectLeader(epoch)
	}
}
