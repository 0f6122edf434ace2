package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/broker/salvage"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// logRepairs tells the operator what the replay of the metadata log has repaired.
func (n *Node) logRepairs(img *metadata.Image, d *metadata.Delta) {
	for _, r := range img.Repairs() {
		if slices.Contains(d.Old.Repairs(), r) {
			continue
		}
		log := n.log.With(zap.String("topic", r.Topic), zap.String("see", "docs/operate/upgrading.md"))
		switch r.Kind {
		case metadata.RenamedTopic:
			if t := img.TopicByID(r.ID); t != nil {
				log.Warn("an earlier version lost a topic and created a second one under its name; the older one is kept under a new name",
					zap.String("new name", t.Name))
			}
		case metadata.MergedTopic:
			log.Warn("an earlier version listed a topic twice in a snapshot of the metadata; the two entries were merged")
		case metadata.SkippedChange:
			log.Warn("an earlier version left a topic out of a snapshot of the metadata; changes of it are skipped", zap.Stringer("topic id", r.ID))
		case metadata.ConflictingConfig:
			log.Warn("an earlier version stored two values of a setting; check the one that was kept", zap.String("key", r.Key))
		}
	}
}

// orphanRetry spaces the reports of orphans. They fail for as long as the active controller is of the first release.
const orphanRetry = 10 * time.Second

// reportOrphans has the controller make topics for the records that a repair of the log directories has left over. It returns
// when that is done or ctx ends.
func (n *Node) reportOrphans(ctx context.Context) {
	for first := true; ; first = false {
		orphans, err := salvage.Orphans(n.dirs)
		for _, o := range orphans {
			err = errors.Join(err, n.reportOrphan(ctx, o))
		}
		if err == nil {
			return
		}
		if first {
			n.log.Warn("the records of a lost topic have no new topic yet; trying again", zap.Error(err))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(orphanRetry):
		}
	}
}

func (n *Node) reportOrphan(ctx context.Context, o private.OrphanTopic) error {
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = n.o.Config.Node.ID, n.metadata.Image().LastEpoch(n.o.Config.Node.ID)
	private.SetOrphan(&req.UnknownTags, o)
	answer, err := brokerLink{n}.Forward(ctx, req)
	if err != nil {
		return err
	}
	resp := answer.(*kmsg.AssignReplicasToDirsResponse)
	if _, done := private.OrphanOf(&resp.UnknownTags); !done && resp.ErrorCode == 0 {
		return errors.New("the active controller has not been upgraded")
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}
