package broker

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/compaction"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/broker/readfilter"
	"github.com/kbroker/kbroker/internal/broker/repair"
	"github.com/kbroker/kbroker/internal/broker/stragglers"
	"github.com/kbroker/kbroker/internal/coordinator/readers/clients"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication/isr"
)

// replica is one incarnation of this broker's replica of a partition: its log, its role, and the requests that wait on it.
type replica struct {
	b      *Broker
	tp     model.TopicPartition
	topic  *hostedTopic
	stored *logstore.Log
	// compaction is nil if the log could not be opened.
	compaction *compaction.Replica
	// tier is nil unless the topic is tiered and the log is open. It changes under role.
	tier     atomic.Pointer[tier.Partition]
	download tierDownload
	// manifestAwaited is when readers of the disk last began to wait for the manifest, or nil.
	manifestAwaited atomic.Pointer[time.Time]
	// deleting counts the DeleteRecords requests that wait, so that other requests can skip the low watermark.
	deleting atomic.Int32
	disputes disputes
	// matchedIn is one more than the leader epoch in which the log was last found to be a prefix of the leader's.
	matchedIn atomic.Int32
	// replacedIn is one more than the leader epoch in which the log was found to be compacted in favor of lost records.
	replacedIn atomic.Int32
	// catchUpTo is replication.LogChange.CatchUpTo of the last change.
	catchUpTo atomic.Int64
	damage    *repair.Log
	erasure   erasureState
	firstCopy firstCopy
	early     earlyAnswers
	filter    readfilter.Filter
	// consumers are the clients that read a compacted log from its start.
	consumers clients.Partition
	// consumedUntil is 0 unless a consumer has read this replica as a follower; see HasConsumers.
	consumedUntil atomic.Int64
	// transactionSyncedAt is the Unix time when a transaction last needed a sync of a log that has opted out.
	transactionSyncedAt atomic.Int64
	// throttled is nil until the topic has a list of throttled replicas (throttle.go).
	throttled atomic.Pointer[throttledSides]

	role role

	// insync tracks the followers. Its leader is nil on a follower, and for a partition with one replica.
	insync struct {
		sync.Mutex
		leader *isr.Leader
		sample stragglers.Sample
	}

	waits struct {
		sync.Mutex
		commits waitList[offsetWait] // for the high watermark
		flushes waitList[offsetWait] // for the recovery point
		deletes waitList[offsetWait] // for the low watermark
		reads   waitList[*Watched]   // for the high watermark or the last stable offset
		tails   waitList[*Watched]   // for the log end
		// observers are share sessions. Unlike the others, they stay listed when they are woken.
		observers waitList[func()]
	}
}

// unassigned is the state of a replica before its first role.
var unassigned = &metadata.Partition{}

// newReplica returns a replica without a log or a role.
func newReplica(b *Broker, h *hostedTopic, partition int32) *replica {
	r := &replica{b: b, topic: h, tp: model.TopicPartition{Topic: h.name, Partition: partition}}
	r.damage = b.repairs.NewLog(r.tp, repairedReplica{r})
	r.download.r, r.disputes.r = r, r
	r.role.leader = model.NoLeader
	r.role.state.Store(unassigned)
	return r
}

// log returns the open log, or nil if it could not be opened. A move to another directory changes the result, but not while role is held.
func (r *replica) log() *partition.Partition { return r.stored.Partition() }

// roleChange describes how an image changed a replica's role.
type roleChange struct {
	// leadership is set if this broker was elected, resigned, or leads in a new epoch.
	leadership bool
	// source is set if the leader or the leader epoch has changed.
	source bool
}

// setRole applies the partition's state in the cluster image. continuesTier is set if that is known of the log.
func (r *replica) setRole(p *metadata.Partition, mirror string, continuesTier bool) roleChange {
	r.role.Lock()
	self, leader, led := r.b.o.NodeID, p.Leader, r.role.leads()
	replace := r.wentBackLocked(p) || r.overcompactedLocked(p)
	r.role.change(r.role.kind(), r.role.next(self, p, replace, r.stored.Shortened(), r.tier.Load() != nil && !continuesTier))
	if len(p.Replicas) == 1 && r.log() != nil { // there is no other log start to compare with
		r.stored.ConfirmLogStart(r.log().LogStartOffset())
	}
	r.setTierRoleLocked(p)
	leads := r.role.leads()
	if leader == self && !leads || r.role.is(outdated, retired) {
		leader = model.NoLeader
	}
	c := roleChange{
		leadership: leads != led || leads && p.LeaderEpoch != r.role.epoch,
		source:     r.role.leader != leader || r.role.epoch != p.LeaderEpoch,
	}
	if leads && c.leadership && r.log() != nil {
		r.role.epochStart = r.log().LogEndOffset()
		r.reportDoubtfulEnd()
		if err := r.log().BecomeLeader(p.LeaderEpoch); err != nil {
			r.stored.HandleError(err)
		}
	}
	if c.source && p.LeaderEpoch > 0 {
		r.consumers.ExpectStrangers(time.Now().UnixMilli())
	}
	r.role.leader, r.role.epoch, r.role.mirror = leader, p.LeaderEpoch, mirror
	r.firstCopy.noteRole(p, self, !r.hasRole() && copyIsUnfinished(r.log()))
	leftISR := slices.Contains(r.partitionState().ISR, self) && !slices.Contains(p.ISR, self)
	r.role.state.Store(p)
	if r.log() != nil {
		r.updateISRLocked(p)
	}
	var resigned error
	if c.leadership && !leads {
		resigned = r.notLeaderLocked()
	}
	r.role.Unlock()
	if resigned != nil {
		r.failWaiters(resigned)
	}
	if r.log() != nil {
		r.advanceHighWatermark(nil)
		if c.leadership || c.source || leftISR || r.stored.Err() != nil {
			r.wakeReaders(anything)
		} else if leads && len(p.ISR) < len(p.Replicas) {
			r.wakeReaders(outOfSync)
		}
	}
	return c
}

// retire ends the replica's role for good and fails the requests that wait on it. The log stays open.
func (r *replica) retire() {
	r.role.Lock()
	r.role.change(r.role.kind(), retired)
	r.role.leader = model.NoLeader
	r.closeTier()
	err := r.notLeaderLocked()
	r.role.Unlock()
	r.failWaiters(err)
	r.b.o.Clients.Forget(&r.consumers)
}

// currentLeader returns the leader that the cluster image names, model.NoLeader when there is none.
func (r *replica) currentLeader() (id, epoch int32) {
	r.role.RLock()
	defer r.role.RUnlock()
	return r.role.leader, r.role.epoch
}

// checkLeaderEpoch refuses a request with another leader epoch. With needLeader it also refuses unless this broker leads.
func (r *replica) checkLeaderEpoch(client int32, needLeader bool) error {
	r.role.RLock()
	defer r.role.RUnlock()
	if err := checkEpoch(client, r.role.epoch); err != nil {
		return fmt.Errorf("%s: %w", r.tp, err)
	}
	if needLeader && !r.role.leads() || r.role.is(retired, recovering, outdated) { // a fetch session would wait on a retired replica for ever
		return r.notLeaderLocked()
	}
	return nil
}

// checkEpoch compares the leader epoch that a client knows (-1: none) with ours.
func checkEpoch(client, ours int32) error {
	switch {
	case client == model.NoEpoch || client == ours:
		return nil
	case client < ours:
		return fmt.Errorf("leader epoch %d is older than the current %d: %w", client, ours, kerr.FencedLeaderEpoch)
	default:
		return fmt.Errorf("leader epoch %d is newer than the current %d: %w", client, ours, kerr.UnknownLeaderEpoch)
	}
}

func (r *replica) notLeaderLocked() error {
	return fmt.Errorf("%s is led by node %d in epoch %d, not by this one: %w", r.tp, r.role.leader, r.role.epoch, kerr.NotLeaderForPartition)
}

// partitionState returns the partition as of the last role.
func (r *replica) partitionState() *metadata.Partition { return r.role.state.Load() }

// hasRole reports whether the first image has been applied to the replica.
func (r *replica) hasRole() bool { return r.partitionState() != unassigned }

// syncedEpoch returns the present leader epoch if the log is the leader's or a prefix of it, and otherwise model.NoEpoch.
func (r *replica) syncedEpoch() int32 {
	r.role.RLock()
	defer r.role.RUnlock()
	if r.role.leads() || r.matchedIn.Load() == r.role.epoch+1 {
		return r.role.epoch
	}
	return model.NoEpoch
}
