package handover

import (
	"cmp"
	"slices"

	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// Stage is how far a controller has come. The values are part of the Handover message.
type Stage int8

// The stages, in the order in which a controller passes them.
const (
	// Waiting means that kbroker holds the directory but has not changed it, so Apache Kafka may get it back.
	Waiting Stage = iota
	// Sealed means that Apache Kafka can never open the directory again.
	Sealed
	// Serving means that the controller runs kbroker's quorum.
	Serving
)

// Status is what a controller publishes about itself. Every change is durable before it is published.
type Status struct {
	ID    int32
	Stage Stage
	// Voters are the sorted ids of KRaft's voters according to this controller's log. They are empty if it has no vote.
	Voters []int32
	// Log is the end of its KRaft log.
	Log kraft.Position
	// Objection is why this controller's log does not allow a handover. It is empty if the log does.
	Objection string
	// Promised is the lowest round in which this controller still accepts a seed.
	Promised int64
	// Accepted is the round in which it accepted its seed. While that is 0, its seed is the image of its own log.
	Accepted int64
}

// action is what a controller does next.
type action int8

const (
	wait action = iota
	// refuse gives up because of the objection of step.from. The directory is still Apache Kafka's.
	refuse
	seal
	// promise raises Promised to step.round.
	promise
	// accept copies the seed of step.from and stores it as accepted in step.round.
	accept
	// install begins the metadata log with the seed of step.from.
	install
)

type step struct {
	action action
	round  int64
	from   Status
}

// rules decides the steps. The zero value is the real protocol. Each field switches a guard off, so that the random test can
// show that the guard is needed.
type rules struct {
	ignoreObjections, ignoreVoters, ignoreLogs, ignoreAccepted, ignorePromises, installUnchosen, minorityDecides bool
}

// next returns the step of the controller self. others holds at most one status of each other controller. Those may be arbitrarily
// old without harm to safety.
func (r rules) next(self Status, others []Status) step {
	if i := slices.IndexFunc(others, func(s Status) bool { return s.Stage == Serving }); i >= 0 {
		return step{action: install, from: others[i]}
	}
	present := append(where(others, func(s Status) bool { return r.ignoreVoters || slices.Equal(s.Voters, self.Voters) }), self)
	if self.Stage == Waiting {
		return r.beforeSeal(self, present)
	}
	return r.agree(self, where(present, func(s Status) bool { return s.Stage == Sealed }))
}

// beforeSeal keeps the way back open until the handover is wanted and can be completed.
func (r rules) beforeSeal(self Status, present []Status) step {
	newest := slices.MaxFunc(present, func(a, b Status) int { return a.Log.Compare(b.Log) })
	irrevocable := r.majority(self, where(present, func(s Status) bool { return s.Stage == Sealed }))
	switch {
	case newest.Objection != "" && !irrevocable && !r.ignoreObjections:
		return step{action: refuse, from: newest}
	case r.majority(self, present):
		return step{action: seal}
	}
	return step{}
}

// agree is single-decree Paxos in which the acceptors read the proposer's status in place of receiving its messages.
func (r rules) agree(self Status, sealed []Status) step {
	agreed := where(sealed, func(s Status) bool { return s.Accepted == self.Accepted })
	if self.Accepted > 0 && (r.installUnchosen || r.majority(self, agreed)) {
		return step{action: install, from: self}
	}
	if best := lastAccepted(sealed); best.Accepted > self.Accepted && (r.ignorePromises || best.Accepted >= self.Promised) {
		return step{action: accept, round: best.Accepted, from: best}
	}
	round := slices.MaxFunc(sealed, func(a, b Status) int { return cmp.Compare(a.Promised, b.Promised) }).Promised
	if round > self.Promised {
		return step{action: promise, round: round}
	}
	proposer := proposerOf(round, self.Voters)
	promised := where(sealed, func(s Status) bool { return s.Promised == round })
	if proposer == self.ID && self.Accepted < round && r.majority(self, promised) {
		return step{action: accept, round: round, from: r.proposal(promised)}
	}
	// The lowest id replaces a proposer that is away, so that the controllers do not keep outbidding each other.
	if r.majority(self, sealed) && !slices.ContainsFunc(sealed, func(s Status) bool { return s.ID == proposer || s.ID < self.ID }) {
		for proposerOf(round, self.Voters) != self.ID {
			round++
		}
		return step{action: promise, round: round}
	}
	return step{}
}

// proposerOf returns the only voter that may choose the seed of a round. Round 0 has none.
func proposerOf(round int64, voters []int32) int32 {
	if round == 0 {
		return -1
	}
	return voters[(round-1)%int64(len(voters))]
}

// lastAccepted returns the controller that has accepted a seed in the highest round.
func lastAccepted(list []Status) Status {
	return slices.MaxFunc(list, func(a, b Status) int { return cmp.Compare(a.Accepted, b.Accepted) })
}

// proposal returns the controller whose seed a proposer must take. An accepted seed comes first, because it may be installed
// somewhere (handover.H3). Otherwise the newest log has everything that KRaft has committed (handover.H2).
func (r rules) proposal(promised []Status) Status {
	if best := lastAccepted(promised); best.Accepted > 0 && !r.ignoreAccepted || r.ignoreLogs {
		return best
	}
	return slices.MaxFunc(promised, func(a, b Status) int { return a.Log.Compare(b.Log) })
}

func (r rules) majority(self Status, list []Status) bool {
	return len(self.Voters) > 0 && (r.minorityDecides || len(list) > len(self.Voters)/2)
}

func where(list []Status, keep func(Status) bool) []Status {
	return slices.DeleteFunc(slices.Clone(list), func(s Status) bool { return !keep(s) })
}

// after returns the status that results from a step other than install.
func (s Status) after(st step) Status {
	s.Stage, s.Promised = Sealed, max(s.Promised, st.round)
	if st.action == accept {
		s.Accepted = st.round
	}
	return s
}

// hasSeedOf reports whether a controller still offers the seed that it had at an earlier status.
func (s Status) hasSeedOf(earlier Status) bool {
	return s.ID == earlier.ID && s.Stage == earlier.Stage && s.Accepted == earlier.Accepted && s.Log == earlier.Log
}
