package salvage

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// orphanRetry spaces the reports of orphans.
const orphanRetry = 10 * time.Second

// Reporter tells the controller of the orphans in a broker's directories.
type Reporter struct {
	NodeID int32
	Dirs   []*logdir.Dir
	Image  func() *metadata.Image
	// Forward sends a request to the active controller.
	Forward func(context.Context, kmsg.Request) (kmsg.Response, error)
	Logger  *zap.Logger
}

// Run has the controller make topics for the records that a repair of the log directories has left over. It returns
// when that is done or ctx ends.
func (r Reporter) Run(ctx context.Context) {
	for first := true; ; first = false {
		orphans, err := Orphans(r.Dirs)
		for _, o := range orphans {
			err = errors.Join(err, r.reportOrphan(ctx, o))
		}
		if err == nil {
			return
		}
		if first {
			r.Logger.Warn("the records of a lost topic have no new topic yet; trying again", zap.Error(err))
		}
		if !loop.Sleep(ctx, orphanRetry, nil) {
			return
		}
	}
}

func (r Reporter) reportOrphan(ctx context.Context, o private.OrphanTopic) error {
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = r.NodeID, r.Image().LastEpoch(r.NodeID)
	private.SetOrphan(&req.UnknownTags, o)
	answer, err := r.Forward(ctx, req)
	if err != nil {
		return err
	}
	resp := answer.(*kmsg.AssignReplicasToDirsResponse)
	if _, done := private.OrphanOf(&resp.UnknownTags); !done && resp.ErrorCode == 0 {
		return errors.New("the active controller has not been upgraded")
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}
