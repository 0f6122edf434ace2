package classic

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

func subscription(topics ...string) []byte {
	return (&kmsg.ConsumerMemberMetadata{Topics: topics}).AppendTo(nil)
}

func TestOrderOfAHashMap(t *testing.T) {
	order := []string{"rr", "a", "b", "sticky", "range", "roundrobin", "cooperative-sticky"} // of a java.util.HashMap
	require.True(t, slices.IsSortedFunc(order, func(a, b string) int { return bucket(a) - bucket(b) }))
}

func TestSubscriptions(t *testing.T) {
	topics, ok := parseSubscription(subscription("t", "longer.name"))
	require.True(t, ok)
	require.Equal(t, []string{"t", "longer.name"}, topics)
	v3 := kmsg.NewConsumerMemberMetadata()
	v3.Version, v3.Topics, v3.UserData = 3, []string{"x"}, []byte("data")
	v3.OwnedPartitions = []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "x", Partitions: []int32{1}}}
	topics, ok = parseSubscription(v3.AppendTo(nil))
	require.True(t, ok, "newer versions begin with the oldest one")
	require.Equal(t, []string{"x"}, topics)
	whole := subscription("t", "u")
	for n := range len(whole) {
		_, ok := parseSubscription(whole[:n])
		require.False(t, ok, "%d bytes", n)
	}
	_, ok = parseSubscription([]byte{0xff, 0xff, 0, 0, 0, 0, 0, 0, 0, 0})
	require.False(t, ok, "negative version")
	_, ok = parseSubscription([]byte{0, 0, 0x7f, 0xff, 0xff, 0xff, 0, 0})
	require.False(t, ok, "more topics than bytes")
}

func voters(lists ...string) *group {
	g := newGroup("g", 0)
	for i, list := range lists {
		m := &member{id: string(rune('a' + i))}
		for name := range strings.SplitSeq(list, ",") {
			m.protocols = append(m.protocols, kind.Protocol{Name: name})
		}
		g.insert(m)
	}
	return g
}

func TestSelectProtocol(t *testing.T) {
	require.Equal(t, "range", voters("range,rr").selectProtocol())
	require.Equal(t, "rr", voters("range,rr", "rr,range", "rr,range").selectProtocol(), "most votes")
	require.Equal(t, "rr", voters("sticky,range,rr", "rr", "range,rr").selectProtocol(), "only what all offer")
	require.Equal(t, "range", voters("range,roundrobin", "roundrobin,range").selectProtocol(), "a tie")
	require.Equal(t, "range", voters("roundrobin,range", "range,roundrobin").selectProtocol(), "whoever came first")
	g := voters("a,b", "b,c")
	g.state, g.protocolType = Stable, "consumer"
	require.True(t, g.supportsProtocols("consumer", kind.Protocols{{Name: "b"}}))
	require.False(t, g.supportsProtocols("consumer", kind.Protocols{{Name: "a"}, {Name: "c"}}))
	require.False(t, g.supportsProtocols("other", kind.Protocols{{Name: "b"}}))
}

func FuzzSubscription(f *testing.F) {
	f.Add(subscription("t", "u"))
	f.Add([]byte{0, 0, 0, 0, 0, 1, 0, 1, 't', 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		topics, ok := parseSubscription(b)
		if ok && len(topics) > len(b)/2 {
			t.Fatalf("%d topics in %d bytes", len(topics), len(b))
		}
	})
}

func TestEveryValueVersionIsRead(t *testing.T) {
	for version := range int16(5) {
		v := kmsg.GroupMetadataValue{Version: version, ProtocolType: "consumer", Generation: 4, Protocol: kmsg.StringPtr("range"), Leader: kmsg.StringPtr("b"),
			CurrentStateTimestamp: 77, Members: []kmsg.GroupMetadataValueMember{
				{MemberID: "a", ClientID: "c", ClientHost: "/h", RebalanceTimeoutMillis: 2, SessionTimeoutMillis: 3, Subscription: subscription("t"), Assignment: []byte{1}},
				{MemberID: "b", InstanceID: kmsg.StringPtr("i"), RebalanceTimeoutMillis: -1, SessionTimeoutMillis: 3, Subscription: []byte{}}}}
		g, err := decodeGroup("g", v.AppendTo(nil))
		require.NoError(t, err)
		require.Equal(t, []any{Stable, int32(4), "b", "range", 2}, []any{g.state, g.generation, g.leader, *g.protocol, len(g.members)}, "group value version %d", version)
		since, rebalance, static := int64(77), int32(2), map[string]string{"i": "b"}
		if version < 2 {
			since = -1
		}
		if version < 1 {
			rebalance = 3 // the session's
		}
		if version < 3 {
			static = nil
		}
		require.Equal(t, []any{since, rebalance, int32(3), static}, []any{g.sinceMs, g.members[0].rebalanceMs, g.members[1].rebalanceMs, g.static})
	}
	for _, bad := range [][]byte{nil, {0}, {0, 5}, {0xff, 0xff}, {0, 4, 0, 0}} {
		_, err := decodeGroup("g", bad)
		require.ErrorIs(t, err, coordinator.ErrRecord)
	}
	_, err := New(nil, nil).Replay(coordinator.Position{}, coordinator.Record{Key: []byte{0, 2, 0, 9, 'x'}})
	require.ErrorIs(t, err, coordinator.ErrRecord)
}
