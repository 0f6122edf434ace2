package controlnet

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// membership records the calls that a member of the quorum receives.
type membership struct {
	mu   sync.Mutex
	got  []*pb.Message
	told []string
}

func (m *membership) Step(msg *pb.Message) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.got = append(m.got, msg)
}

func (m *membership) note(format string, a ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.told = append(m.told, fmt.Sprintf(format, a...))
}

func (m *membership) ReportUnreachable(to model.MemberID) { m.note("%d unreachable", to.Node()) }
func (m *membership) ReportSnapshot(to model.MemberID, ok bool) {
	m.note("snapshot to %d: %v", to.Node(), ok)
}

// receive makes a controller pass incoming messages to an Inbox.
func (w *world) receive(host string, b *Inbox) {
	w.controller(host, func(req kmsg.Request) kmsg.Response {
		err := b.Receive(req.(*private.RaftMessagesRequest))
		return &private.RaftMessagesResponse{ErrorCode: protocol.CodeOf(err), ErrorMessage: protocol.MessageOf(err)}
	})
}

func (w *world) transport(m Member, refused func(int32, error)) *Transport {
	t := NewTransport(TransportOptions{NodeID: 1, Directory: w.directory(), Peer: w.peer(), ClusterID: cluster, Timeout: time.Second, Logger: zap.NewNop(), Refused: refused})
	t.Bind(m)
	return t
}

func message(kind pb.MessageType, index uint64, data []byte) *pb.Message {
	m := &pb.Message{Type: kind.Enum(), From: new(uint64(2)), To: new(uint64(3)), Index: &index}
	if kind == pb.MsgSnap {
		m.Snapshot = &pb.Snapshot{Data: data}
	} else if data != nil {
		m.Entries = []*pb.Entry{{Data: data}}
	}
	return m
}

// Messages of every size arrive whole and in order, and a snapshot does not hold up the rest.
func TestMessagesArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.net.SetDefaultDelay(time.Millisecond)
		there, here := &membership{}, &membership{}
		w.receive("c2", NewInbox(2, cluster, there))
		tr := w.transport(here, nil)
		snapshot := bytes.Repeat([]byte("snap"), 3<<20)
		tr.Send([]*pb.Message{message(pb.MsgSnap, 0, snapshot)})
		for i := range uint64(300) {
			size := 100
			if i%100 == 50 {
				size = 3*pieceBytes + 1
			}
			tr.Send([]*pb.Message{message(pb.MsgApp, i, bytes.Repeat([]byte{byte(i)}, size))})
			if i%10 == 0 {
				time.Sleep(time.Millisecond)
			}
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		next, snapshots := uint64(0), 0
		for at, m := range there.got {
			if m.GetType() == pb.MsgSnap {
				require.Equal(t, snapshot, m.GetSnapshot().GetData())
				require.Positive(t, at, "heartbeats overtake it")
				snapshots++
				continue
			}
			require.Equal(t, next, m.GetIndex())
			require.Equal(t, byte(next), m.GetEntries()[0].GetData()[0])
			next++
		}
		require.Equal(t, uint64(300), next)
		require.Equal(t, 1, snapshots)
		require.Equal(t, []string{"snapshot to 2: true"}, here.told)
		tr.Close()
		w.close()
	})
}

func TestUnreachableControllersAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		here := &membership{}
		tr := w.transport(here, nil)
		for range 3 * queueLength {
			tr.Send([]*pb.Message{message(pb.MsgHeartbeat, 0, nil)}) // never blocks
		}
		tr.Send([]*pb.Message{message(pb.MsgSnap, 0, []byte("s"))})
		time.Sleep(time.Second)
		synctest.Wait()
		require.Contains(t, here.told, "2 unreachable")
		require.Contains(t, here.told, "snapshot to 2: false")
		there := &membership{}
		w.receive("c2", NewInbox(2, cluster, there))
		tr.Send([]*pb.Message{message(pb.MsgHeartbeat, 7, nil)})
		time.Sleep(time.Second)
		synctest.Wait()
		require.Equal(t, uint64(7), there.got[0].GetIndex(), "what waited is not sent late")
		tr.Close()
		w.close()
	})
}

func TestRefusalsByAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		there := &membership{}
		w.receive("c2", NewInbox(2, func() string { return "c2" }, there))
		var why error
		tr := w.transport(&membership{}, func(id int32, err error) { require.Equal(t, int32(2), id); why = err })
		tr.Send([]*pb.Message{message(pb.MsgHeartbeat, 0, nil)})
		time.Sleep(time.Second)
		synctest.Wait()
		require.ErrorIs(t, why, kerr.InconsistentClusterID)
		require.ErrorContains(t, why, "controller 2 belongs to cluster c2, controller 1 to cluster c1")
		require.Empty(t, there.got)
		tr.Close()
		w.close()
	})
}

// Pieces that do not fit together are refused, and nothing of them reaches the quorum.
func TestInboxRefusesWhatDoesNotFit(t *testing.T) {
	there := &membership{}
	b := NewInbox(2, cluster, there)
	send := func(from int32, p private.RaftPiece) error {
		return b.Receive(&private.RaftMessagesRequest{ClusterID: testCluster, From: from, To: 2, Pieces: []private.RaftPiece{p}})
	}
	for name, p := range map[string]private.RaftPiece{
		"negative size":       {Size: -1},
		"negative offset":     {Size: 5, Offset: -1, Data: []byte("a")},
		"beyond the end":      {Size: 5, Offset: 4, Data: []byte("ab")},
		"huge":                {Size: 1 << 40, Data: []byte("a")},
		"without a beginning": {Size: 5, Offset: 2, Data: []byte("ab")},
		"no message":          {Size: 3, Data: []byte("abc")},
	} {
		require.ErrorIs(t, send(1, p), kerr.InvalidRequest, name)
	}
	require.NoError(t, send(1, private.RaftPiece{Size: 9, Data: []byte("abc")}))
	require.ErrorIs(t, send(1, private.RaftPiece{Size: 9, Offset: 4, Data: []byte("e")}), kerr.InvalidRequest, "a hole")
	require.ErrorIs(t, send(1, private.RaftPiece{Size: 9, Offset: 3, Data: []byte("d")}), kerr.InvalidRequest, "after that it begins anew")
	for from := range int32(maxUnfinished) {
		require.NoError(t, send(from, private.RaftPiece{Size: 9, Data: []byte("abc")}))
	}
	require.ErrorIs(t, send(99, private.RaftPiece{Size: 9, Data: []byte("abc")}), kerr.PolicyViolation)
	require.ErrorContains(t, b.Receive(&private.RaftMessagesRequest{To: 3}), "this is node 2, not node 3")
	require.Empty(t, there.got)
}

// From any starting point the observer finds the active controller, and later its successor.
func TestMetadataAreFetchedFromTheActiveController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		var active atomic.Int32
		active.Store(2)
		var answers [4]atomic.Int32
		for id := int32(1); id <= 3; id++ {
			w.controller(fmt.Sprint("c", id), func(kmsg.Request) kmsg.Response {
				answers[id].Add(1)
				active := active.Load()
				resp := &private.FetchMetadataResponse{LeaderID: active, LeaderEpoch: active, LeaderHost: fmt.Sprint("c", active), LeaderPort: 9093, HighWatermark: int64(id)}
				if id != active {
					resp.ErrorCode = kerr.NotController.Code
				}
				return resp
			})
		}
		d := w.directory()
		m := NewMetadata(w.peer(), d, cluster, time.Second, zap.NewNop())
		for range 20 {
			resp, err := m.FetchMetadata(t.Context(), &private.FetchMetadataRequest{})
			require.NoError(t, err)
			require.Equal(t, int64(2), resp.HighWatermark)
		}
		require.LessOrEqual(t, answers[1].Load()+answers[3].Load(), int32(1))
		a, _ := d.Active()
		require.Equal(t, Active{ID: 2, Epoch: 2, Address: "c2:9093"}, a, "the router goes there too")

		active.Store(3)
		resp, err := m.FetchMetadata(t.Context(), &private.FetchMetadataRequest{})
		require.NoError(t, err)
		require.Equal(t, int64(3), resp.HighWatermark)

		w.net.Isolate("c3") // silent from now on
		time.AfterFunc(5*time.Second, func() { active.Store(1) })
		// The others still name it for a while.
		resp, err = m.FetchMetadata(t.Context(), &private.FetchMetadataRequest{})
		require.NoError(t, err)
		require.Equal(t, int64(1), resp.HighWatermark)
		w.net.HealAll()
		m.Close()
		w.close()
	})
}

func TestMetadataOfAnotherClusterEndTheObserver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for id := 1; id <= 3; id++ {
			w.controller(fmt.Sprint("c", id), func(kmsg.Request) kmsg.Response {
				why := "it is another cluster"
				return &private.FetchMetadataResponse{LeaderID: 1, ErrorCode: kerr.InconsistentClusterID.Code, ErrorMessage: &why}
			})
		}
		m := NewMetadata(w.peer(), w.directory(), cluster, time.Second, zap.NewNop())
		_, err := m.FetchMetadata(t.Context(), &private.FetchMetadataRequest{})
		require.ErrorIs(t, err, kerr.InconsistentClusterID)
		require.ErrorContains(t, err, "it is another cluster")
		m.Close()
		w.close()
		require.False(t, errors.Is(err, kerr.NotController))
	})
}
