package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/authorizer"
	"github.com/kbroker/kbroker/internal/server"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/protocol/private"
)

// succeedsKafka reports whether this node is a dedicated controller on the directory of one of Apache Kafka's.
func (n *Node) succeedsKafka() bool {
	c := &n.o.Config.Node
	return !c.Broker && handover.Pending(n.o.FS, c.MetadataLogDir)
}

// awaitHandover returns once such a controller has a metadata log of its own. The rest of its start is an ordinary one.
func (n *Node) awaitHandover(ctx context.Context) error {
	if !n.succeedsKafka() {
		return nil
	}
	if err := n.o.Config.CheckTakeover(); err != nil {
		return err
	}
	successor, err := handover.Open(n.o.FS, &n.o.Config.Node, n.log.Named("handover"))
	if err != nil {
		return err
	}
	srv, err := n.serveSuccessor(successor)
	if err != nil {
		return err
	}
	err = successor.Run(ctx, n.controllerPeerOptions())
	closing, cancel := context.WithTimeout(context.Background(), n.o.Config.Controller.RequestTimeout)
	defer cancel()
	_ = srv.Shutdown(closing) // a peer that was cut off asks again
	if err != nil {
		return err
	}
	return n.openSockets()
}

// serveSuccessor gives the controller's sockets to a server that answers only the other successors and the brokers' surveys.
func (n *Node) serveSuccessor(s *handover.Successor) (*server.Server, error) {
	w := &waitingController{handoverView: handoverView{n}, successor: s, starting: api.AllowAll{}}
	b := api.Backends{NodeID: n.o.Config.Node.ID, Cluster: w, Handover: w, HandoverOnly: true, Authorizer: api.AllowAll{}}
	if c := n.o.Config.Authorization; c.Class != "" {
		o := authorizer.Options{Config: c, Image: s.Image, Audit: authorizer.NewAudit(n.log.Named("authorizer"), prometheus.NewRegistry())}
		b.Authorizer = authorizer.New(o)
		o.Loaded = make(chan struct{})
		w.starting = authorizer.New(o)
	}
	srv, err := server.New(server.Options{
		Listeners: n.controllerSockets, Service: api.NewService(api.AtControllers, b, newRand()), Logger: n.log.Named("server"), Config: w.Config,
	})
	if err == nil {
		n.metadata, n.controllerSockets = w, nil
		srv.Start()
	}
	return srv, err
}

// waitingController is the backend of that server. It also stands in for the metadata log, of which logins need only the image.
type waitingController struct {
	clusterLog
	handoverView
	successor *handover.Successor
	// starting admits the callers that a controller admits before its quorum has a leader.
	starting api.Authorizer
}

func (w *waitingController) Image() *metadata.Image { return w.successor.Image() }

func (w *waitingController) Leader() (id, epoch int32) { return model.NoLeader, model.NoEpoch }

func (w *waitingController) Config() *config.Config { return w.n.o.Config }

// Status implements api.Handover. It refuses a voter whose raft messages would be refused once there is no way back.
func (w *waitingController) Status(who api.Caller, req *private.HandoverRequest) (*private.HandoverResponse, error) {
	err := w.n.checkCluster(req.ClusterID)
	if req.FromVoter && !w.starting.Ready(who) {
		err = errors.Join(err, fmt.Errorf("controllers elect their first leader before ACLs count: add %s to super.users on all of them: %w",
			who.Principal, kerr.ClusterAuthorizationFailed))
	}
	return w.successor.Answer(req), err
}
