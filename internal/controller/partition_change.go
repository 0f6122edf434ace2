package controller

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// electionKind selects the candidates of an election.
type electionKind int8

const (
	// electAny keeps the present leader if it may lead, else takes the first replica that may.
	electAny electionKind = iota
	// electPreferred takes the first replica of the assignment if it may lead.
	electPreferred
	// electUnclean is electAny, but falls back to any live replica.
	electUnclean
)

// partitionChange works out what happens to one partition when something about it, or about a broker, changes. Fill in
// the fields that change and call record. The rules are Kafka's, KIP-966 included:
//
//	ISR member that goes while the ISR is below min.insync.replicas  -> ELR: it still holds all that is committed
//	ISR empty                                                        -> a member of the ELR may lead
//	both empty                                                       -> the most complete log leads, once all replicas that
//	                                                                    may hold it have reported (log_election.go)
//	none of these, and unclean elections are allowed                 -> the most complete log of a live replica leads; a
//	                                                                    replica whose log is missing comes last, and empty
type partitionChange struct {
	v         *view
	topicName string
	topic     model.UUID
	index     int32
	old       *metadata.Partition

	// The wanted state; start from newPartitionChange.
	isr, replicas, adding, removing []int32
	recovering                      bool
	// lost are replicas whose logs may be incomplete. They leave the ISR and the ELR.
	lost []int32
	// renewed are lost replicas that get a new incarnation: their log is gone, or counts as gone from now on (controller.C7).
	renewed []int32
	// released are replicas whose brokers are not expected back. They are renewed unless they may hold the only copy of committed
	// records. Compaction ignores them until they start again.
	released []int32
	// placed is the directory that a broker has reported for its replica, or nil.
	placed *placedReplica
	// leaderEnd is what the leader has reported about the present state of the partition, or nil.
	leaderEnd *private.LogEnd
	integrity metadata.Integrity
	// newLeaderEpoch and newPartitionEpoch raise those epochs even if nothing else changes.
	newLeaderEpoch, newPartitionEpoch bool

	election electionKind
	// requested is set if an operator has asked for an unclean election.
	requested bool
	// incarnation is given to newly added replicas (controller.C3).
	incarnation int64
	minISR      int
	elr         bool
	// usable reports whether a replica in that log directory may lead and be in the ISR.
	usable func(broker int32, dir model.UUID) bool
	// onlyDirectory is where a new replica on a broker will be, zero when the broker has a choice.
	onlyDirectory func(broker int32) model.UUID

	// The results of record.
	newELR []int32
	// loss is set by an election that may lose committed records. abandoned are the replicas that an unclean one has gone without.
	loss      dataloss.Kind
	abandoned []int32
	// awaitsReports is set if an unclean election only waits for the log ends of live replicas.
	awaitsReports bool
}

// placedReplica is a broker's replica in one of its log directories.
type placedReplica struct {
	broker int32
	dir    model.UUID
}

// newPartitionChange begins a change that wants nothing yet.
func (v *view) newPartitionChange(t *metadata.Topic, index int32) *partitionChange {
	p := t.Partitions[index]
	c := &partitionChange{
		v: v, topicName: t.Name, topic: t.ID, index: index, old: p,
		isr: p.ISR, replicas: p.Replicas, adding: p.Adding, removing: p.Removing, recovering: p.Recovering,
		election: electAny, incarnation: v.img.NextIncarnation(), minISR: v.minISR(t.Name), elr: v.elrEnabled(),
		usable: v.usable, onlyDirectory: v.onlyDirectory, integrity: p.Integrity.Value(),
	}
	if v.uncleanElection(t.Name) {
		c.election = electUnclean
	}
	for _, r := range p.Replicas {
		if v.img.Broker(r) == nil && p.Directory(r) != model.ReleasedDirectory {
			c.released = append(c.released, r) // it may have had to wait for others when its broker was unregistered
		}
	}
	return c
}

// renew gives a replica a new incarnation, which makes its broker set the log on disk aside.
func (c *partitionChange) renew(broker int32) {
	c.isr = lists.Without(c.isr, []int32{broker})
	c.lost, c.renewed = append(c.lost, broker), append(c.renewed, broker)
}

// record returns the record that makes the change, nil when nothing changes.
func (c *partitionChange) record() *metadata.PartitionChangeRecord {
	r := &metadata.PartitionChangeRecord{TopicID: c.topic, Index: c.index, Leader: metadata.NoLeaderChange}
	c.completeReassignment()
	c.targetELR()
	clean := c.elect(r)
	if r.Leader == metadata.NoLeaderChange && (c.newLeaderEpoch || !containsAll(c.replicas, c.old.Replicas)) {
		r.Leader = c.old.Leader // followers that are gone must not fetch in this epoch any more
	}
	c.setELR(r, clean)
	c.setISR(r)
	c.release(r)
	c.setAssignment(r)
	c.setSyncHistory(r)
	if !clean {
		c.noteElection(r)
	}
	if c.recovering != c.old.Recovering {
		r.Recovering = &c.recovering
	}
	if isNoChange(r) && !c.newPartitionEpoch {
		return nil
	}
	c.setIntegrity(r, clean)
	return r
}

// completeReassignment ends a reassignment once every new replica is in the ISR. If the replica count shrinks, all remaining
// replicas must be in the ISR, or completing would reduce redundancy. An election that changes the ISR calls it again: a leader
// that is the only target replica never sends AlterPartition.
func (c *partitionChange) completeReassignment() {
	if len(c.adding)+len(c.removing) == 0 {
		return
	}
	isr := lists.Without(c.isr, c.removing)
	replicas := lists.Without(c.replicas, c.removing)
	if len(isr) == 0 || !containsAll(isr, c.adding) || len(c.adding) < len(c.removing) && !containsAll(isr, replicas) {
		return
	}
	c.isr, c.replicas, c.adding, c.removing = isr, replicas, nil, nil
}

// targetELR computes which replicas outside the ISR hold all committed records.
func (c *partitionChange) targetELR() {
	c.newELR = c.old.ELR
	if !c.elr {
		return
	}
	if c.meetsMinISR() {
		c.newELR = nil
		return
	}
	candidates := append(slices.Clone(c.old.ELR), c.old.ISR...)
	lists.Sort(candidates)
	candidates = slices.Compact(candidates)
	candidates = keepOnly(lists.Without(candidates, c.isr), c.replicas)
	c.newELR = lists.Without(candidates, c.lost)
}

// meetsMinISR reports whether the ISR is large enough to commit anything.
func (c *partitionChange) meetsMinISR() bool { return len(c.isr) >= min(c.minISR, len(c.replicas)) }

// elect chooses the leader and reports whether the election is clean, that is, known to lose no committed record.
func (c *partitionChange) elect(r *metadata.PartitionChangeRecord) (clean bool) {
	leader, clean := c.chooseLeader()
	if leader == c.old.Leader && clean {
		return true
	}
	if leader != c.old.Leader {
		r.Leader = leader
	}
	if clean {
		if slices.Contains(c.newELR, leader) {
			c.isr, c.newELR = []int32{leader}, lists.Without(c.newELR, []int32{leader})
			c.completeReassignment()
			c.newELR = keepOnly(c.newELR, c.replicas)
			if c.meetsMinISR() {
				c.newELR = nil // the leader may commit alone from now on
			}
		}
		return true
	}
	c.isr = []int32{leader}
	c.completeReassignment()
	c.recovering = true
	r.Leader = leader // also when it is the present one again: its log may have been cut
	return false
}

func (c *partitionChange) chooseLeader() (leader int32, clean bool) {
	if c.election == electPreferred && c.isCleanCandidate(c.replicas[0]) && !c.v.img.Demoted(c.replicas[0]) {
		return c.replicas[0], true
	}
	if c.old.Leader != model.NoLeader && c.isCleanCandidate(c.old.Leader) {
		return c.old.Leader, true
	}
	if first := c.v.firstLeader(c.replicas, c.isCleanCandidate); first != model.NoLeader {
		return first, true
	}
	e := c.electByLogs()
	if e.leader == model.NoLeader && c.election == electUnclean { // mutant: unclean-election
		e = c.electUncleanly()
	}
	c.loss = e.loss
	return e.leader, e.leader == model.NoLeader
}

// mayLead reports whether a replica is online, whatever records it holds.
func (c *partitionChange) mayLead(r int32) bool { return c.usable(r, c.directory(r)) }

// isMissing reports whether a replica waits for a log directory that its broker no longer has.
func (c *partitionChange) isMissing(r int32) bool { return c.directory(r) == model.MissingDirectory }

// mayLeadEmpty reports whether a replica with a missing log could lead with an empty one.
func (c *partitionChange) mayLeadEmpty(r int32) bool {
	return c.isMissing(r) && c.usable(r, c.onlyDirectory(r))
}

// directory returns the log directory of a replica after the change.
func (c *partitionChange) directory(r int32) model.UUID {
	switch {
	case c.placed != nil && c.placed.broker == r:
		return c.placed.dir
	case slices.Contains(c.renewed, r) && slices.Contains(c.released, r):
		return model.ReleasedDirectory
	case !c.old.HasReplica(r) || slices.Contains(c.renewed, r):
		return c.onlyDirectory(r)
	}
	return c.old.Directory(r)
}

// incarnationOf returns the incarnation number of a replica after the change.
func (c *partitionChange) incarnationOf(r int32) int64 {
	if !c.old.HasReplica(r) || slices.Contains(c.renewed, r) {
		return c.incarnation
	}
	return c.old.Incarnation(r)
}

// isCleanCandidate reports whether a replica may lead without losing anything that is committed.
func (c *partitionChange) isCleanCandidate(r int32) bool {
	in := slices.Contains(c.isr, r) || len(c.isr) == 0 && c.elr && slices.Contains(c.newELR, r)
	return in && slices.Contains(c.replicas, r) && c.mayLead(r)
}

func (c *partitionChange) setELR(r *metadata.PartitionChangeRecord, clean bool) {
	if !clean || !c.elr {
		c.newELR = nil
	}
	if !slices.Equal(c.newELR, c.old.ELR) {
		r.ELR = present(c.newELR)
	}
}

// keepsLastISR reports whether an ISR that would become empty stays as it is. Without an ELR that is the only record of which
// replica holds every committed record. After an unclean shutdown another replica may hold more, so then the logs decide.
func (c *partitionChange) keepsLastISR() bool {
	if c.elr || len(c.isr) > 0 || len(lists.Without(c.old.ISR, c.renewed)) == 0 || !containsAll(c.replicas, c.old.ISR) {
		return false
	}
	return len(keepOnly(c.old.ISR, c.lost)) == 0 || !c.othersWereInSync() // mutant: crashed-stays-last-in-isr
}

func (c *partitionChange) setISR(r *metadata.PartitionChangeRecord) {
	if c.keepsLastISR() {
		return
	}
	if !slices.Equal(c.isr, c.old.ISR) {
		r.ISR = present(c.isr)
	}
}

// release renews the released and missing replicas of a partition that has a leader. It spares the ELR, which may have to lead
// next.
func (c *partitionChange) release(r *metadata.PartitionChangeRecord) {
	leader := r.Leader
	if leader == metadata.NoLeaderChange {
		leader = c.old.Leader
	}
	if leader == model.NoLeader {
		return
	}
	dispensable := slices.Clone(c.released)
	for _, id := range c.replicas {
		if c.isMissing(id) {
			dispensable = append(dispensable, id)
		}
	}
	dispensable = slices.DeleteFunc(dispensable, func(id int32) bool { return c.mustOutlive(leader, id) })
	c.renewed = append(c.renewed, lists.Without(dispensable, c.newELR)...)
}

// mustOutlive reports whether a missing replica, or that of an unregistered broker, was in sync so recently that it is kept until
// the leader reports its log end. Without that report, the leader may have lost its own records a moment ago.
func (c *partitionChange) mustOutlive(leader, id int32) bool {
	awaitsReport := c.old.Leader != model.NoLeader && leader != model.NoLeader && c.leaderEnd == nil // mutant: replace-before-report
	return awaitsReport && (c.isMissing(id) || c.v.img.Broker(id) == nil) && slices.Contains(c.lastInSync(), id)
}

func (c *partitionChange) setAssignment(r *metadata.PartitionChangeRecord) {
	dirs, incarnations := make([]model.UUID, len(c.replicas)), make([]int64, len(c.replicas))
	for i, b := range c.replicas {
		dirs[i], incarnations[i] = c.directory(b), c.incarnationOf(b)
	}
	moved := !slices.Equal(c.replicas, c.old.Replicas)
	if moved {
		r.Replicas = c.replicas
	}
	if moved || !slices.Equal(dirs, c.old.Directories) {
		r.Directories = dirs
	}
	if moved || !slices.Equal(incarnations, c.old.Incarnations) {
		r.Incarnations = incarnations
	}
	if !slices.Equal(c.adding, c.old.Adding) {
		r.Adding = present(c.adding)
	}
	if !slices.Equal(c.removing, c.old.Removing) {
		r.Removing = present(c.removing)
	}
}

func isNoChange(r *metadata.PartitionChangeRecord) bool {
	return r.Leader == metadata.NoLeaderChange && r.Replicas == nil && r.ISR == nil && r.Adding == nil && r.Removing == nil &&
		r.ELR == nil && r.LastKnownELR == nil && r.Directories == nil && r.Incarnations == nil && r.Recovering == nil &&
		r.FormerISR == nil
}

// present makes an empty list differ from an absent one.
func present(s []int32) []int32 {
	if s == nil {
		return []int32{}
	}
	return s
}

func containsAll(set, members []int32) bool {
	for _, m := range members {
		if !slices.Contains(set, m) {
			return false
		}
	}
	return true
}

// keepOnly returns a copy of set that holds only members of allowed.
func keepOnly(set, allowed []int32) []int32 {
	var out []int32
	for _, s := range set {
		if slices.Contains(allowed, s) {
			out = append(out, s)
		}
	}
	return out
}
