package group_test

import (
	"context"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/coordinator/group"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/server/api"
)

// clusterView shows the handlers what the coordinator sees.
type clusterView struct {
	api.Cluster
	o group.Options
}

func (v clusterView) Image() *metadata.Image { return v.o.Image() }
func (v clusterView) Config() *config.Config { return v.o.Config() }

func init() {
	group.NewHandlers = func(co *group.Coordinator, o group.Options) group.Handlers {
		s := api.NewService(api.AtBrokers, api.Backends{Cluster: clusterView{o: o}, Groups: co, Authorizer: api.AllowAll{}}, rand.New(rand.NewPCG(1, 1)))
		return func(ctx context.Context, c identity.Caller, req kmsg.Request) (resp kmsg.Response) {
			handler := s.Table().Find(req.Key())
			body := req
			if encoded := req.AppendTo(nil); encoded != nil { // a request with an overlong string is passed as it is
				var err error
				if body, err = handler.Decode(req.GetVersion(), encoded); err != nil {
					panic(err)
				}
			}
			r := &api.Request{Peer: &api.Peer{Host: c.Host, Principal: c.Principal}, ClientID: &c.ClientID, Version: req.GetVersion(), Body: body}
			s.Serve(ctx, handler, r, func(reply api.Reply) { resp = reply.Message })
			return resp
		}
	}
}
