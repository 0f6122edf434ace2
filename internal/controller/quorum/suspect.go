package quorum

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
)

// A voter that has evidence of its leader's death need not wait for the election timeout. It forgets the leader, which lets it grant
// pre-votes, and campaigns. A pre-vote changes no term, and voters that still follow the leader ignore it. So a leader is replaced only
// if a majority suspects it.

const (
	// campaignDelay lets the other voters notice the failure too.
	campaignDelay = 5 * time.Millisecond
	// campaignSpacing separates the campaigns of the voters, which would otherwise split the vote.
	campaignSpacing = 50 * time.Millisecond
	// earlyCampaigns is how often a voter tries before it leaves the matter to the election timeout.
	earlyCampaigns = 3
)

// earlyElection is the plan of a voter that suspects the leader of a term.
type earlyElection struct {
	term uint64
	// campaigns holds the times of the remaining attempts.
	campaigns []time.Time
}

// SuspectLeader starts an election soon, if this node is a voter that follows the leader of the given epoch. It is safe to call
// although that leader is alive.
func (q *Quorum) SuspectLeader(epoch int32) { q.post(func() { q.planElection(uint64(epoch)) }) }

func (q *Quorum) planElection(term uint64) {
	l := &q.loop
	others := slices.DeleteFunc(lists.Sorted(l.conf.GetVoters()), func(id uint64) bool { return id == l.soft.Lead })
	rank := slices.Index(others, uint64(q.self))
	if term != l.hard.GetTerm() || rank < 0 {
		return
	}
	q.log.Info("the leader of the metadata quorum seems to have failed: electing early", zap.Uint64("epoch", term))
	_ = l.node.ForgetLeader() // raft refuses only proposals
	l.early = earlyElection{term: term}
	for round := range earlyCampaigns {
		l.early.campaigns = append(l.early.campaigns, time.Now().Add(campaignDelay+time.Duration(round*len(others)+rank)*campaignSpacing))
	}
}

// untilCampaign returns how long the loop may sleep before the next early campaign.
func (q *Quorum) untilCampaign() time.Duration {
	if len(q.loop.early.campaigns) == 0 {
		return loop.Forever
	}
	return max(0, time.Until(q.loop.early.campaigns[0]))
}

// campaignIfDue makes the next attempt, unless an election has begun since.
func (q *Quorum) campaignIfDue() {
	l := &q.loop
	if q.untilCampaign() > 0 {
		return
	}
	l.early.campaigns = l.early.campaigns[1:]
	if status := l.node.BasicStatus(); status.GetTerm() == l.early.term {
		_ = l.node.Campaign() // raft refuses only proposals
	}
}
