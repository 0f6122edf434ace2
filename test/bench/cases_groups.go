package main

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/test/bench/rawclient"
)

const (
	// heartbeatInterval is the default of both brokers.
	heartbeatInterval = 5 * time.Second
	// groupConnections is how many connections the members share. Each has one request in flight.
	groupConnections = 100
	// settleLimit bounds the wait for stable groups.
	settleLimit = 5 * time.Minute
)

// groupMember speaks the consumer protocol, and revokes partitions at once.
type groupMember struct {
	request kmsg.ConsumerGroupHeartbeatRequest
	owned   int
}

// heartbeat sends a heartbeat, and another one to acknowledge each new assignment.
func (m *groupMember) heartbeat(conn *rawclient.Conn) error {
	answer, err := conn.RoundTrip(&m.request)
	if err != nil {
		return err
	}
	resp, r := answer.(*kmsg.ConsumerGroupHeartbeatResponse), &m.request
	if err := kerr.ErrorForCode(resp.ErrorCode); kerr.IsRetriable(err) {
		return nil
	} else if err != nil {
		return fmt.Errorf("member %s: %w", r.MemberID, err)
	}
	r.MemberEpoch, r.RebalanceTimeoutMillis, r.SubscribedTopicNames, r.Topics = resp.MemberEpoch, -1, nil, nil
	if resp.Assignment == nil {
		return nil
	}
	m.owned, r.Topics = 0, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, t := range resp.Assignment.Topics {
		m.owned, r.Topics = m.owned+len(t.Partitions), append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic(t))
	}
	return m.heartbeat(conn)
}

// groupLoad is the members of equally sized groups that read one topic.
type groupLoad struct {
	conns    []*rawclient.Conn
	members  []groupMember
	interval time.Duration
}

// round has every member send a heartbeat, evenly spread over the interval.
func (l *groupLoad) round() error { return l.spread((*groupMember).heartbeat) }

func (l *groupLoad) spread(send func(*groupMember, *rawclient.Conn) error) error {
	var senders errgroup.Group
	begin := time.Now()
	for first, conn := range l.conns {
		senders.Go(func() (err error) {
			for i := first; i < len(l.members) && err == nil; i += len(l.conns) {
				time.Sleep(time.Until(begin.Add(l.interval * time.Duration(i+1) / time.Duration(len(l.members)))))
				err = send(&l.members[i], conn)
			}
			return err
		})
	}
	return senders.Wait()
}

// settle runs rounds until the members own the given number of partitions, evenly and with one epoch per group.
func (l *groupLoad) settle(partitions int) error {
	for begin := time.Now(); time.Since(begin) < settleLimit; {
		if err := l.round(); err != nil {
			return err
		}
		owned, even, epochs := 0, true, map[string]int32{}
		for _, m := range l.members {
			r, extra := m.request, m.owned-partitions/len(l.members)
			epochs[r.Group] = cmp.Or(epochs[r.Group], r.MemberEpoch)
			owned, even = owned+m.owned, even && r.MemberEpoch > 0 && r.MemberEpoch == epochs[r.Group] && (extra == 0 || extra == 1)
		}
		if even && owned == partitions {
			return nil
		}
	}
	return fmt.Errorf("the groups are not stable after %s", settleLimit)
}

type groupShape struct{ groups, members, partitions int }

// withConnections gives fn a new broker and a load without members.
func (e *env) withConnections(k kind, interval time.Duration, fn func(*cluster, *groupLoad) error, settings ...string) error {
	return e.withNewCluster(k, func(c *cluster) error {
		if err := c.start(e.ctx); err != nil {
			return err
		}
		l := &groupLoad{interval: interval}
		for range groupConnections {
			conn, err := rawclient.Dial(c.leader.addr)
			if err != nil {
				return err
			}
			defer conn.Close()
			l.conns = append(l.conns, conn)
		}
		return fn(c, l)
	}, settings...)
}

// socketCost returns the percentage of a core that the prototype takes to answer ApiVersions at the members' rate. A coordinator
// pays that before it looks at a group.
func (e *env) socketCost(members int) (percent float64, err error) {
	err = e.withConnections(prototypes, heartbeatInterval, func(c *cluster, l *groupLoad) error {
		l.members = make([]groupMember, members)
		s, err := e.measure(c, func() (int64, error) {
			return 0, l.spread(func(_ *groupMember, conn *rawclient.Conn) error {
				_, err := conn.RoundTrip(&kmsg.ApiVersionsRequest{})
				return err
			})
		})
		percent = s.percent()
		return err
	})
	return percent, err
}

// withGroups gives fn a new broker with stable consumer groups.
func (e *env) withGroups(k kind, shape groupShape, interval time.Duration, fn func(*cluster, *groupLoad) error, settings ...string) error {
	return e.withConnections(k, interval, func(c *cluster, l *groupLoad) error {
		if err := c.createTopic(e.ctx, nil, int32(shape.partitions)); err != nil {
			return err
		}
		if _, err := l.conns[0].RoundTrip(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}); err != nil { // It creates the offsets topic.
			return err
		}
		for i := range shape.groups * shape.members {
			l.members = append(l.members, groupMember{request: kmsg.ConsumerGroupHeartbeatRequest{
				Version: 1, Group: fmt.Sprint("group-", i%shape.groups), MemberID: fmt.Sprintf("%022d", i), RebalanceTimeoutMillis: 300_000,
				SubscribedTopicNames: []string{c.topic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
			}})
		}
		if err := l.settle(shape.groups * shape.partitions); err != nil {
			return err
		}
		return fn(c, l)
	}, settings...)
}

// consumerGroups measures what the heartbeats of stable groups cost.
func consumerGroups(e *env) (out rows, err error) {
	e.once()
	for _, shape := range []groupShape{{1, 10_000, 1000}, {10_000, 10, 10}} {
		var load, memory series
		if err := e.inTurn(e.brokers(), func(k kind) error {
			return e.withGroups(k, shape, heartbeatInterval, func(c *cluster, l *groupLoad) error {
				s, err := e.measure(c, func() (int64, error) { return 0, errors.Join(l.round(), l.round()) })
				s.wall = 2 * heartbeatInterval // Rounds that take longer must not lower the figure.
				load.add(k, s.percent())
				memory.add(k, s.megabytes())
				return err
			})
		}); err != nil {
			return nil, err
		}
		what := fmt.Sprintf("heartbeats, %d x %d group members on %d connections", shape.groups, shape.members, groupConnections)
		cpu := load.in(row{id: "T15", what: what, unit: "% of a core", lower: true})
		if shape.groups == 1 { // the sockets alone cost more than that with ten times the members
			cpu.limit = 20
		}
		if e.beside == prototypes {
			cpu.yardstickName = "prototype, as many empty requests"
			if cpu.yardstick, err = e.socketCost(shape.groups * shape.members); err != nil {
				return nil, err
			}
		}
		out = append(out, cpu,
			memory.in(row{id: "T15", what: what, unit: "MB", lower: true, limit: 300}))
	}
	return out, nil
}

// memberDeath measures the time from a member's last heartbeat until the others own its partitions.
func memberDeath(e *env) (rows, error) {
	e.once()
	var took series
	shape := groupShape{1, 10, 100}
	err := e.inTurn(e.brokers(), func(k kind) error {
		return e.withGroups(k, shape, 100*time.Millisecond, func(_ *cluster, l *groupLoad) error {
			l.members = l.members[:len(l.members)-1]
			begin := time.Now()
			err := l.settle(shape.partitions)
			took.add(k, time.Since(begin).Seconds())
			return err
		}, "group.consumer.session.timeout.ms=6000", "group.consumer.min.session.timeout.ms=6000")
	})
	return rows{took.in(row{id: "T15", what: "from a member's death to a stable group, session of 6 s", unit: "s", lower: true})}, err
}
