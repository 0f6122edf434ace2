package live

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/protocol/private"
)

// SucceedsKafka reports whether a node is a dedicated controller on the directory of one of Apache Kafka's.
func SucceedsKafka(fsys vfs.FS, c *config.Node) bool {
	return !c.Broker && handover.Pending(fsys, c.MetadataLogDir)
}

// Serve calls fn while the controller listeners answer only Handover requests, with the users and ACLs of image.
type Serve func(image func() *metadata.Image, answers *Waiting, fn func() error) error

// AwaitHandover returns once such a controller has a metadata log of its own. The rest of its start is an ordinary one.
// admitsEarly tells which callers a controller admits before its quorum has a leader.
func (t *Takeover) AwaitHandover(ctx context.Context, serve Serve, admitsEarly func(identity.Caller) bool) error {
	if !SucceedsKafka(t.o.FS, &t.o.Config.Node) {
		return nil
	}
	if err := t.o.Config.CheckTakeover(); err != nil {
		return err
	}
	successor, err := handover.Open(t.o.FS, &t.o.Config.Node, t.o.Logger.Named("handover"))
	if err != nil {
		return err
	}
	return serve(successor.Image, &Waiting{t, successor, admitsEarly}, func() error { return successor.Run(ctx, t.o.Peer) })
}

// Waiting implements api.Handover for a controller that waits for the handover.
type Waiting struct {
	*Takeover
	successor   *handover.Successor
	admitsEarly func(identity.Caller) bool
}

// Status implements api.Handover. It refuses a voter whose raft messages would be refused once there is no way back.
func (w *Waiting) Status(who identity.Caller, req *private.HandoverRequest) (*private.HandoverResponse, error) {
	err := w.o.Cluster.CheckCluster(req.ClusterID)
	if req.FromVoter && !w.admitsEarly(who) {
		err = errors.Join(err, fmt.Errorf("controllers elect their first leader before ACLs count: add %s to "+
			"super.users on all of them: %w",
			who.Principal, kerr.ClusterAuthorizationFailed))
	}
	return w.successor.Answer(req), err
}
