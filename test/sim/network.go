package sim

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/twmb/franz-go/pkg/kmsg"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// outside is where clients are. Nodes count from 1.
const outside int32 = 0

var (
	errTimeout = errors.New("sim: no answer in time")
	errReset   = errors.New("sim: connection reset")
)

// network carries messages. Those of the metadata quorum may be lost, overtake each other and arrive twice. Requests and
// answers travel on connections: they arrive in order, and wait while a link is cut. A request that times out may have been
// served, or may still be.
type network struct {
	w *world
	// cut[from][to] is set while nothing gets through in that direction.
	cut [][]bool
	// slow is how many of a thousand messages take longer than a moment, and up to longest; lost and twice are about
	// messages of the quorum.
	slow, lost, twice int
	longest           time.Duration
	calls             []*call
	wire              []byte // scratch space for encoding
	numbers           uint64
	// arrived is when the last request or answer of each direction arrives, so that none overtakes.
	arrived [][]time.Duration
	// blocked is what waits for a link to be mended.
	blocked [][][]func()
	// stalled holds the requests that wait on stalled connections.
	stalled map[connection][]func()
	// garble, if set, may change a response on its way.
	garble func(to int32, resp kmsg.Response)
}

// call is a request on its way there or back.
type call struct {
	w        *world
	number   uint64
	by       *life // nil for a client
	from, to int32
	at       *life // the process that serves it
	deadline time.Duration
	replied  bool
	over     bool
	done     func(kmsg.Response, error)
}

func newNetwork(w *world, nodes int) network {
	n := network{w: w, cut: make([][]bool, nodes+1), arrived: make([][]time.Duration, nodes+1), blocked: make([][][]func(), nodes+1)}
	n.stalled = map[connection][]func(){}
	for i := range n.cut {
		n.cut[i], n.arrived[i], n.blocked[i] = make([]bool, nodes+1), make([]time.Duration, nodes+1), make([][]func(), nodes+1)
	}
	return n
}

// delay is the travel time of a message from a node or a client.
func (n *network) delay(from int32) time.Duration {
	d := time.Duration(0)
	if n.w.chance(n.slow) {
		d = n.w.between(grain, n.longest)
	}
	if from != outside && n.w.nodes[from-1].slow > 0 {
		d += n.w.between(0, n.w.nodes[from-1].slow)
	}
	return d
}

// inOrder carries something on a connection.
func (n *network) inOrder(from, to int32, arrive func()) {
	at := max(n.w.now+n.delay(from), n.arrived[from][to])
	n.arrived[from][to] = at
	n.w.schedule(nil, at-n.w.now, func() {
		if n.cut[from][to] || len(n.blocked[from][to]) > 0 {
			n.blocked[from][to] = append(n.blocked[from][to], arrive)
			return
		}
		arrive()
	})
}

// setCut cuts a link in one direction, or mends it.
func (n *network) setCut(from, to int32, cut bool) {
	n.cut[from][to] = cut
	if cut {
		return
	}
	for _, arrive := range n.blocked[from][to] {
		n.w.schedule(nil, 0, arrive)
	}
	n.blocked[from][to] = nil
}

// sendRaft carries a message of the metadata quorum.
func (n *network) sendRaft(from *life, to int32, m *pb.Message) {
	w := n.w
	if from.dead {
		return
	}
	if n.cut[from.node.id][to] || w.chance(n.lost) {
		w.schedule(from, n.delay(from.node.id), func() { from.lostRaft(m) })
		return
	}
	arrive := func(m *pb.Message) {
		target := w.nodes[to-1].life
		ok := target != nil && !target.dead && !n.cut[from.node.id][to]
		if !ok {
			w.deliver(from, func() { from.lostRaft(m) })
			return
		}
		w.deliver(target, func() { target.control.quorum.Step(m) })
		if m.GetType() == pb.MsgSnap {
			w.deliver(from, func() { from.control.quorum.ReportSnapshot(model.MemberID(m.GetTo()), true) })
		}
	}
	w.schedule(nil, n.delay(from.node.id), func() { arrive(m) })
	if w.chance(n.twice) {
		again := proto.Clone(m).(*pb.Message)
		w.schedule(nil, n.delay(from.node.id), func() { arrive(again) })
	}
}

// request sends a request and calls done once. The process that runs when it arrives serves it.
func (n *network) request(by *life, to int32, timeout time.Duration, req kmsg.Request, done func(kmsg.Response, error)) {
	w := n.w
	req = n.transmit(req)
	n.numbers++
	c := &call{w: w, number: n.numbers, by: by, to: to, deadline: w.now + timeout, done: done}
	if by != nil {
		c.from = by.node.id
	}
	n.calls = append(n.calls, c)
	arrive := func() {
		target := w.nodes[to-1].life
		if target == nil {
			c.answer(nil, errReset)
			return
		}
		w.deliver(target, func() {
			c.at = target
			target.serve(c, req)
		})
	}
	conn := connection{c.from, req.Key()}
	if waiting, ok := n.stalled[conn]; ok {
		n.stalled[conn] = append(waiting, func() { n.inOrder(c.from, to, arrive) })
		return
	}
	n.inOrder(c.from, to, arrive)
}

// transmit returns a request as its receiver decodes it. Sender and receiver may both modify their copy.
func (n *network) transmit(req kmsg.Request) kmsg.Request {
	n.wire = req.AppendTo(n.wire[:0])
	got := reflect.New(reflect.TypeOf(req).Elem()).Interface().(kmsg.Request)
	got.SetVersion(req.GetVersion())
	if err := got.ReadFrom(slices.Clone(n.wire)); err != nil {
		n.w.fail("a %T cannot be decoded: %v", req, err)
	}
	return got
}

// connection stands for all of a node's requests with one API key.
type connection struct {
	from int32
	key  int16
}

// stall keeps the requests of a connection back until end is called. It returns nil if the connection is stalled already.
func (n *network) stall(c connection) (end func()) {
	if _, ok := n.stalled[c]; ok {
		return nil
	}
	n.w.note(n.w.node(c.from), "has its requests of key %d stalled", c.key)
	n.stalled[c] = nil
	return func() {
		n.w.note(n.w.node(c.from), "has its requests of key %d delivered", c.key)
		for _, send := range n.stalled[c] {
			send()
		}
		delete(n.stalled, c)
	}
}

// reply sends the answer back. It may be called by a timer, see world.late.
func (c *call) reply(resp kmsg.Response, err error) {
	w := c.w
	if c.at.dead {
		return
	}
	w.late.Lock()
	if w.late.moving {
		w.late.list = append(w.late.list, lateReply{c, resp, err})
		w.late.Unlock()
		return
	}
	w.late.Unlock()
	c.answer(resp, err)
}

func (c *call) answer(resp kmsg.Response, err error) {
	w := c.w
	if c.replied || c.at != nil && c.at.dead && err == nil {
		return
	}
	c.replied = true
	if w.net.garble != nil {
		w.net.garble(c.from, resp)
	}
	w.net.inOrder(c.to, c.from, func() { w.deliver(c.by, func() { c.finish(resp, err) }) })
}

func (c *call) finish(resp kmsg.Response, err error) {
	if !c.over {
		c.over = true
		c.done(resp, err)
	}
}

type lateReply struct {
	c    *call
	resp kmsg.Response
	err  error
}

// sendLateReplies sends the answers that timers have given while the clock moved.
func (w *world) sendLateReplies() {
	if len(w.late.list) == 0 {
		return
	}
	list := w.late.list
	w.late.list = nil
	slices.SortFunc(list, func(a, b lateReply) int { return cmp.Compare(a.c.number, b.c.number) })
	for _, r := range list {
		w.schedule(r.c.at, 0, func() { r.c.answer(r.resp, r.err) })
	}
}

// sweep ends the calls that wait for too long, or for a process that has ended.
func (n *network) sweep() {
	w := n.w
	calls := n.calls
	n.calls = nil
	for _, c := range calls {
		if c.by != nil && c.by.dead {
			c.over = true
		}
		switch {
		case c.over:
			continue
		case w.now >= c.deadline:
			w.schedule(c.by, 0, func() { c.finish(nil, errTimeout) })
			continue
		case c.at != nil && c.at.dead && !c.replied:
			c.answer(nil, errReset)
		}
		n.calls = append(n.calls, c)
	}
	w.schedule(nil, sweepEvery, n.sweep)
}

const sweepEvery = 500 * time.Millisecond

// do sends a request from a coroutine and waits for the answer.
func (l *life) do(ctx context.Context, to int32, timeout time.Duration, req kmsg.Request) (kmsg.Response, error) {
	if err := cmp.Or(ctx.Err(), l.ctx.Err()); err != nil {
		return nil, err
	}
	var resp kmsg.Response
	err, answered := errReset, loop.NewHint()
	l.w.net.request(l, to, timeout, req, func(r kmsg.Response, e error) {
		resp, err = r, e
		answered.Wake()
	})
	if !l.Sleep(ctx, loop.Forever, answered) {
		return nil, ctx.Err()
	}
	return resp, err
}
