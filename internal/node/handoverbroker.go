package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strconv"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft/follow"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/protocol/private"
)

// handedOver reports whether this broker has left Apache Kafka's controllers for good. It then ignores them, even if they were
// restored from a backup.
func (n *Node) handedOver() bool {
	return n.combined == nil && handover.ClosedToKafka(n.o.FS, n.o.Config.Node.MetadataLogDir)
}

// retireKRaft notices the handover while the broker runs. leaveKRaft notices it at a start.
func (n *Node) retireKRaft(img *metadata.Image, d *metadata.Delta) {
	if d.Old.UnderKRaft() && !img.UnderKRaft() {
		n.closeToKafka(img)
	}
}

// leaveKRaft takes in a broker that was down during the handover, whichever program it ran last. It refuses directories of Kafka
// in a cluster that never was Kafka's, which may only have been given the same id.
func (n *Node) leaveKRaft() error {
	img, dir := n.metadata.Image(), n.o.Config.Node.MetadataLogDir
	if n.kraft == nil || img.UnderKRaft() {
		return nil
	}
	followed := follow.HasImage(n.o.FS, dir)
	var foreign error
	for _, d := range n.dirs {
		foreign = cmp.Or(foreign, d.Foreign())
	}
	switch {
	case !followed && (foreign == nil || n.handedOver()):
		return nil
	case !followed && !img.FromKafka():
		return fmt.Errorf("the controllers are kbroker's, and %w", foreign)
	}
	ranKbroker := n.handedOver() || offline.IsMarkedInUse(n.o.FS, dir) || followed && n.combined != nil
	if !ranKbroker && !img.RunsKbroker(n.o.Config.Node.ID) {
		if err := n.o.Config.CheckTakeover(); err != nil {
			return err
		}
		if err := n.adoptKafkasLogs(); err != nil {
			return err
		}
	}
	n.closeToKafka(img)
	return nil
}

// closeToKafka makes handedOver true before the broker acts on the first image of kbroker's quorum. A split node keeps its mark
// until reunite has run.
func (n *Node) closeToKafka(img *metadata.Image) {
	n.log.Info("this broker follows kbroker's controllers from now on", zap.Int64("offset", img.Offset()))
	if n.combined != nil {
		return
	}
	err := offline.RetireObserver(n.o.FS, n.o.Config.Node.MetadataLogDir)
	if err == nil {
		err = n.removeKRaftImage()
	}
	if err != nil {
		n.log.Warn("the metadata of Apache Kafka could not be removed; the next start tries again", zap.Error(err))
	}
}

func (n *Node) removeKRaftImage() error {
	return n.o.FS.RemoveAll(filepath.Join(n.o.Config.Node.MetadataLogDir, follow.ImageFile))
}

// handoverView implements api.Handover for a running node.
type handoverView struct{ n *Node }

// Status implements api.Handover.
func (v handoverView) Status(_ api.Caller, req *private.HandoverRequest) (*private.HandoverResponse, error) {
	if err := v.n.checkCluster(req.ClusterID); err != nil {
		return nil, err
	}
	return handover.AnswerServing(v.n.o.Config.Node.ID, v.n.quorum.Image(), req)
}

// Describe implements api.Handover.
func (v handoverView) Describe(ctx context.Context) *private.DescribeHandoverResponse {
	img := v.n.metadata.Image()
	resp := &private.DescribeHandoverResponse{Switched: !img.UnderKRaft(), Split: v.n.combined != nil}
	if !img.FromKafka() {
		return resp // controllers of the first release do not know the question
	}
	resp.Approved, resp.Obstacle, resp.Controllers = handover.Approved(img), handover.Obstacle(img), v.n.surveyVoters(ctx)
	if err := v.n.hostFailure.Load(); err != nil && resp.Obstacle == "" {
		resp.Obstacle = fmt.Sprintf("node %d cannot run its controller: %v", v.n.o.Config.Node.ID, *err)
	}
	return resp
}

// surveyVoters finds out which program each voter runs.
func (n *Node) surveyVoters(ctx context.Context) (voters []private.HandoverController) {
	c := &n.o.Config.Node
	if n.kraft != nil && len(n.metadata.Image().Controllers()) == 0 {
		logged, dynamic := n.kraft.Voters()
		if !dynamic && len(c.Voters) > 0 {
			logged = nil
		}
		voters = handover.Voters(c, logged)
	} else {
		for _, m := range n.controllers(c.ControllerListeners[0]) {
			voters = append(voters, private.HandoverController{ID: m.ID, Address: net.JoinHostPort(m.Host, strconv.Itoa(int(m.Port)))})
		}
	}
	handover.Survey(ctx, n.surveys, n.knownCluster(), voters)
	return voters
}
