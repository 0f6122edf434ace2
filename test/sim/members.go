package sim

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// changeMembers keeps taking votes from nodes, the active controller included, and giving them back.
func (w *world) changeMembers() {
	switch img := w.image; {
	case img.Feature(metadata.FeatureKRaftVersion) == 0:
		w.announceControllers()
		w.setFeature(metadata.FeatureKRaftVersion, 1)
	case len(img.Controllers()) < len(w.nodes): // a node that is down when it loses its vote is forgotten
		w.announceControllers()
	case !w.safe:
		w.changeMember(img)
	}
	w.schedule(nil, w.between(0, 3*time.Second), w.changeMembers)
}

// announceControllers lets all nodes make themselves known to the active controller.
func (w *world) announceControllers() {
	for _, n := range w.nodes {
		req := kmsg.NewPtrUpdateRaftVoterRequest()
		req.VoterID, req.VoterDirectoryID = n.id, metaDirectory(n.id)
		private.SetMember(req, model.NewMemberID(n.id, 0))
		operate(w, req, func(r *kmsg.UpdateRaftVoterResponse) int16 { return r.ErrorCode }, "controller %d makes itself known", n.id)
	}
}

func metaDirectory(node int32) model.UUID { return model.UUID{1, 15: byte(node)} }

// changeMember takes a node's vote, or gives it one.
func (w *world) changeMember(img *metadata.Image) {
	id := pick(w, w.nodes...).id
	c := img.Controller(model.NewMemberID(id, 0))
	if c.Voter {
		req := kmsg.NewPtrRemoveRaftVoterRequest()
		req.VoterID, req.VoterDirectoryID = id, c.Directory
		operate(w, req, func(r *kmsg.RemoveRaftVoterResponse) int16 { return r.ErrorCode }, "controller %d is to lose its vote", id)
	} else {
		req := kmsg.NewPtrAddRaftVoterRequest()
		req.VoterID, req.VoterDirectoryID = id, c.Directory
		operate(w, req, func(r *kmsg.AddRaftVoterResponse) int16 { return r.ErrorCode }, "controller %d is to get a vote", id)
	}
}

// verifyQuorum checks that an epoch has one active controller, and that the metadata lists raft's voters.
func (w *world) verifyQuorum(process *life) {
	if w.twoClusters {
		w.verifyKeptApart(process)
		return
	}
	n, q := process.node, process.control.quorum
	w.verifyHistory(process)
	w.verifyNothingCommittedIsLost(process)
	if l := q.Leadership(); l.Active {
		if other, ok := w.controllers[l.Epoch]; ok && other != n.id {
			w.fail("nodes %d and %d are both the active controller of epoch %d", other, n.id, l.Epoch)
		}
		w.controllers[l.Epoch] = n.id
	}
	known := q.Image().Controllers()
	if len(known) == 0 {
		return // the quorum is static
	}
	var voters []int32
	for _, m := range known {
		if m.Voter {
			voters = append(voters, m.Member.Node())
		}
	}
	if !slices.Equal(voters, q.Voters()) {
		w.fail("on node %d %v vote, and the metadata say %v", n.id, q.Voters(), voters)
	}
}
