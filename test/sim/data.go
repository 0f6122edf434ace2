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
	"github.com/kbroker/kbroker/internal/tier/restore"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/replication"
)

// dataPlane is a node's broker, its coordinators and the handlers of their requests.
type dataPlane struct {
	dirs    []*logdir.Dir
	broker  *broker.Broker
	service *api.Service
	peer    *api.Peer
	// connections holds those of the share consumers, by member id.
	connections map[string]shareConnection
}

func (d *dataPlane) start(l *life) error {
	n := l.node
	if err := d.openDirs(n); err != nil {
		return err
	}
	store, startStore := l.openStore()
	plane, err := dataplane.New(dataplane.Options{Image: l.control.quorum.Image, Peers: toPeers{l}, Broker: broker.Options{
		NodeID: n.id, Config: n.config(), Logger: l.logger(), Dirs: d.dirs, Files: segment.NewCache(1000),
		Controller: toController{l}, Peers: toPeers{l}, Scheduler: l, DataLost: l.w.dataLost, TierStore: store, Lease: l.lease,
		ProposeRecord: func(ctx context.Context, r metadata.Record) error {
			return restore.Propose(ctx, toController{l}.Forward, r, false)
		},
	}})
	if err != nil {
		return err
	}
	d.broker, d.peer = plane.Broker, &api.Peer{Listener: "PLAINTEXT", Principal: identity.Anonymous()}
	d.service = api.NewService(api.AtBrokers, api.Backends{
		NodeID: n.id, Data: d.broker, Cluster: view{l}, Controller: view{l}, Groups: plane.Groups, Transactions: plane.Transactions,
		ProducerIDs: d.broker.Registration(), Authorizer: api.AllowAll{}, Logger: l.logger().Named("api"),
		Shares: plane.Shares, ShareStates: plane.ShareStates, Readers: plane.Readers, Scheduler: l,
	}, rand.New(rand.NewPCG(l.w.rng.Uint64(), 0)))
	plane.Start()
	startStore()
	l.control.subscribe(l, d.broker.Apply)
	l.run("group coordinator", plane.Groups.Run)
	l.run("transaction coordinator", plane.Transactions.Run)
	l.run("share coordinator", plane.ShareStates.Run)
	l.run("share sessions", plane.Shares.Run)
	l.run("readers of tombstones", plane.Readers.Run)
	l.run("automatic topic creation", d.service.Run)
	l.run("registration", l.register)
	return nil
}

// openDirs opens the log directories. If there are two, one may be unreadable.
func (d *dataPlane) openDirs(n *node) error {
	disk, paths := n.mountData(), n.w.logDirs()
	for _, path := range paths {
		dir, err := logdir.Open(disk, path)
		switch {
		case err == nil:
			n.prepareDisk(dir)
			err = dir.Claim(clusterID, n.id)
		case len(paths) > 1:
			dir, err = logdir.Unavailable(disk, path, err), nil
		}
		if err != nil {
			return err
		}
		d.dirs = append(d.dirs, dir)
	}
	return nil
}

// register joins the cluster and then sends heartbeats.
func (l *life) register(ctx context.Context) error {
	info := registration.Info{
		ClusterID: clusterID, Process: model.NewUUID(), Features: metadata.SupportedRanges(),
		Listeners: []config.Listener{{Name: "PLAINTEXT", Host: fmt.Sprint("node", l.node.id), Port: 9092, SecurityProtocol: config.Plaintext}},
	}
	if l.node.address != "" {
		info.Listeners[0].Host = l.node.address
		if admitted, err := l.checkIdentity(ctx, info); !admitted {
			return err
		}
	}
	l.node.sinceLoss = append(l.node.sinceLoss, info.Process)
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
	for _, dir := range d.dirs {
		err = errors.Join(err, dir.Close(clean[dir], d.broker.Epoch()))
	}
	return err
}

// serve runs a handler as a coroutine, because it may wait. Fetch and Produce park with a callback instead. They get no
// cancelable context: its end would run their callbacks on goroutines that the simulator does not control.
func (d *dataPlane) serve(l *life, c *call, req kmsg.Request) {
	if c.from == outside && d.broker.Image().ClusterID() == "" {
		c.reply(nil, errReset) // a node accepts no clients before it has metadata
		return
	}
	switch r := req.(type) {
	case *kmsg.ShareFetchRequest:
		d.handle(l.connectionOf(*r.MemberID), req, c.reply)
	case *kmsg.ShareAcknowledgeRequest:
		d.handle(l.connectionOf(*r.MemberID), req, c.reply)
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
	places := recordPlaces(a.Message())
	for i, r := range a.Records() {
		if r == nil {
			continue
		}
		if b, cached := (&api.Cut{Records: r}).AppendCached(nil); cached {
			*places[i] = b
			continue
		}
		b := make([]byte, r.Len())
		f, pos := r.File()
		if _, err := f.ReadAt(b, pos); err != nil {
			return nil, err
		}
		*places[i] = b
	}
	return a.Message(), nil
}

// recordPlaces returns the field for the records of each partition in a response.
func recordPlaces(resp kmsg.Response) (places []*[]byte) {
	switch resp := resp.(type) {
	case *kmsg.FetchResponse:
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				places = append(places, &t.Partitions[i].RecordBatches)
			}
		}
	case *kmsg.ShareFetchResponse:
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				places = append(places, &t.Partitions[i].Records)
			}
		}
	}
	return places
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

func (t toPeers) Peer(to int32) replication.Peer { return t.Link(to) }
func (t toPeers) Link(to int32) replication.Link { return toPeer{t.l, to} }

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

func (toPeer) Close()         {}
func (toPeer) ReleaseAnswer() {}
