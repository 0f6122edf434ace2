package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Ready returns nil while the node has started, is in contact with the quorum's leader and has room on its disks. Otherwise it
// returns the reason. The result is only a report: the node keeps serving whatever it can. It is safe for concurrent use.
func (n *Node) Ready() error {
	if !n.ready.Load() {
		return n.whyNotStarted()
	}
	if err := n.metadataWriteError(); err != nil {
		return err
	}
	if leader, _ := n.quorumLeader(); leader == model.NoLeader {
		return errors.New("no quorum: this node is in contact with no active controller; a majority of the controllers must run and be reachable")
	}
	for _, d := range n.dirs {
		if err := d.FullError(); err != nil {
			return err
		}
	}
	if n.separateMetadataDir != nil {
		return metadataDirFull(n.separateMetadataDir)
	}
	return nil
}

// quorumLeader returns the leader that this node is in contact with, or model.NoLeader. An observer remembers the leader of its
// last answer for ever, so a broker asks the directory, which forgets a leader that fails.
func (n *Node) quorumLeader() (id, epoch int32) {
	if n.quorum != nil {
		return n.quorum.Leader()
	}
	active, _ := n.directory.Active()
	return active.ID, active.Epoch
}

// inSync returns an error until this broker has rejoined the ISR of its partitions, so that a rolling restart can wait for that.
// After its first success it always succeeds: load that shrinks ISRs everywhere must not make every node unready. Partitions
// without a leader do not count, because they may be waiting for the next broker. It may be called once Ready has succeeded.
func (n *Node) inSync() error {
	if n.caughtUp.Load() {
		return nil
	}
	id, behind := n.o.Config.Node.ID, 0
	for t := range n.metadata.Image().AllTopics() {
		for _, p := range t.Partitions {
			if p.Leader != model.NoLeader && slices.Contains(p.Replicas, id) && !slices.Contains(p.ISR, id) && !slices.Contains(p.Adding, id) {
				behind++
			}
		}
	}
	if behind > 0 {
		return fmt.Errorf("catching up: %d replicas of this broker are not in sync yet", behind)
	}
	n.caughtUp.Store(true)
	return nil
}
