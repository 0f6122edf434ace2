package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/registration"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/dataplane"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/replication"
)

// dataPlane is a node's broker, its coordinators and the handlers of their requests.
type dataPlane struct {
	dir     *logdir.Dir
	broker  *broker.Broker
	service *api.Service
	peer    *api.Peer
}

func (d *dataPlane) start(l *life) (err error) {
	n := l.node
	if d.dir, err = logdir.Open(n.mountData(), logDir); err != nil {
		return err
	}
	n.prepareDisk(d.dir)
	if err := d.dir.Claim(clusterID, n.id); err != nil {
		return err
	}
	plane, err := dataplane.New(dataplane.Options{Image: l.control.quorum.Image, Peers: toPeers{l}, Broker: broker.Options{
		NodeID: n.id, Config: n.config(), Logger: l.logger(), Dirs: []*logdir.Dir{d.dir}, Files: segment.NewCache(1000),
		Controller: toController{l}, Peers: toPeers{l}, Scheduler: l, DataLost: l.w.dataLost,
	}})
	if err != nil {
		return err
	}
	d.broker, d.peer = plane.Broker, &api.Peer{Listener: "PLAINTEXT", Principal: identity.Anonymous()}
	d.service = api.NewService(api.AtBrokers, api.Backends{
		NodeID: n.id, Data: d.broker, Cluster: view{l}, Controller: view{l}, Groups: plane.Groups, Transactions: plane.Transactions,
		ProducerIDs: d.broker.Registration(), Authorizer: api.AllowAll{}, Logger: l.logger().Named("api"),
	}, rand.New(rand.NewPCG(l.w.rng.Uint64(), 0)))
	plane.Start()
	l.control.subscribe(l, d.broker.Apply)
	l.run("group coordinator", plane.Groups.Run)
	l.run("transaction coordinator", plane.Transactions.Run)
	l.run("registration", l.register)
	return nil
}

// register joins the cluster and then sends heartbeats.
func (l *life) register(ctx context.Context) error {
	info := registration.Info{
		ClusterID: clusterID, Incarnation: model.NewUUID(), Features: metadata.SupportedRanges(),
		Listeners: []config.Listener{{Name: "PLAINTEXT", Host: fmt.Sprint("node", l.node.id), Port: 9092, SecurityProtocol: config.Plaintext}},
	}
	if l.node.address != "" {
		info.Listeners[0].Host = l.node.address
		if admitted, err := l.checkIdentity(ctx, info); !admitted {
			return err
		}
	}
	l.node.sinceLoss = append(l.node.sinceLoss, info.Incarnation)
	switch err := l.data.broker.Registration().RegisterAndUnfence(ctx, info); {
	case errors.Is(err, registration.ErrStopping):
		return nil
	case err != nil:
		return err
	}
	return l.data.broker.Registration().HeartbeatLoop(ctx)
}

func (d *dataPlane) close() error {
	if d.broker == nil {
		return nil
	}
	clean, err := d.broker.Close()
	return errors.Join(err, d.dir.Close(clean[d.dir], d.broker.Epoch()))
}

// serve runs a handler as a coroutine, because it may wait. Fetch and Produce park with a callback instead. They get no
// cancelable context: its end would run their callbacks on goroutines that the simulator does not control.
func (d *dataPlane) serve(l *life, c *call, req kmsg.Request) {
	if c.from == outside && d.broker.Image().ClusterID() == "" {
		c.reply(nil, errReset) // a node accepts no clients before it has metadata
		return
	}
	switch req.(type) {
	case *kmsg.FetchRequest:
		d.handle(context.Background(), req, c.reply)
	case *kmsg.ProduceRequest:
		l.Go("produce", func() { d.handle(context.Background(), req, c.reply) })
	default:
		l.Go("request", func() { d.handle(l.ctx, req, c.reply) })
	}
}

// askNow answers a request that does not wait, past the network.
func (d *dataPlane) askNow(req kmsg.Request) (resp kmsg.Response) {
	d.handle(context.Background(), req, func(r kmsg.Response, _ error) { resp = r })
	return resp
}

func (d *dataPlane) handle(ctx context.Context, req kmsg.Request, reply func(kmsg.Response, error)) {
	r := &api.Request{Peer: d.peer, Version: req.GetVersion(), Body: req}
	d.service.Serve(ctx, d.service.Table().Find(req.Key()), r, func(rep api.Reply) {
		if rep.Fetch == nil {
			reply(rep.Message, nil)
			return
		}
		reply(inline(rep.Fetch))
	})
}

// inline puts the records of an answer where a decoder would have put them.
func inline(a *api.FetchAnswer) (kmsg.Response, error) {
	defer a.Release()
	records := a.Records()
	for i := range a.Response.Topics {
		t := &a.Response.Topics[i]
		for j := range t.Partitions {
			r := records[0]
			records = records[1:]
			if r == nil {
				continue
			}
			b := make([]byte, r.Len())
			f, pos := r.File()
			if _, err := f.ReadAt(b, pos); err != nil {
				return nil, err
			}
			t.Partitions[j].RecordBatches = b
		}
	}
	return a.Response, nil
}

// view is what the handlers see of the cluster.
type view struct{ l *life }

func (v view) Image() *metadata.Image    { return v.l.data.broker.Image() }
func (v view) Leader() (id, epoch int32) { return v.l.control.quorum.Leader() }
func (v view) Config() *config.Config    { return v.l.data.broker.Config() }

func (v view) Forward(ctx context.Context, _ api.Caller, req kmsg.Request) (kmsg.Response, error) {
	return toController(v).Forward(ctx, req)
}

// toPeers is how a broker reaches the others.
type toPeers struct{ l *life }

func (t toPeers) Peer(to int32) replication.Peer { return toPeer{t.l, to} }

func (t toPeers) Do(ctx context.Context, to int32, req kmsg.Request) (kmsg.Response, error) {
	return t.Peer(to).Do(ctx, req)
}

type toPeer struct {
	l  *life
	to int32
}

func (t toPeer) Do(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return t.l.do(ctx, t.to, requestTimeout, req)
}

func (toPeer) Close() {}
