package broker

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// Random faults hit a partition that allows unclean elections. Records may be lost. Once the faults end, the replicas must be equal, in
// sync and without open transactions.
func TestReplicasAgreeInTheEnd(t *testing.T) {
	long.Search(t)
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			run(t, func(t *testing.T) { agreeInTheEnd(t, rand.New(rand.NewPCG(seed, 3))) })
		})
	}
}

// storm is a partition of topic "t" on three brokers in trouble.
type storm struct {
	*cluster
	r   *rand.Rand
	seq map[int64]int32 // of transactional producers
	// open are the producers whose transaction is.
	open map[int64]bool
}

func agreeInTheEnd(t *testing.T, r *rand.Rand) {
	s := &storm{newCluster(t, 3), r, map[int64]int32{}, map[int64]bool{}}
	s.createTopic("t", []int32{1, 2, 3}, "unclean.leader.election.enable", "true", "internal.segment.bytes", "400")
	for range 120 {
		s.step()
	}
	s.calm()
	for id := range int64(3) { // also those whose marker was lost with an election
		s.open[id] = true
		s.end(id)
		require.False(t, s.open[id])
	}
	s.nodes[s.partition("t").Leader].must("t", "last")
	time.Sleep(time.Second)
	first := s.nodes[1].replica("t").Log().Offsets()
	require.Equal(t, first.HighWatermark, first.LogEnd)
	require.Equal(t, first.HighWatermark, first.LastStable)
	from := int64(0)
	for _, n := range s.nodes {
		o := n.replica("t").Log().Offsets()
		require.Equal(t, []int64{first.LastStable, first.HighWatermark, first.LogEnd}, []int64{o.LastStable, o.HighWatermark, o.LogEnd})
		from = max(from, o.LogStart)
	}
	want := s.batches(1, from)
	require.Equal(t, want, s.batches(2, from))
	require.Equal(t, want, s.batches(3, from))
}

// batches describes what a node has from an offset on.
func (s *storm) batches(node int32, from int64) (out []string) {
	for _, seg := range s.nodes[node].replica("t").Log().Segments() {
		_, err := seg.Scan(0, nil, func(b record.Batch, _ int64) error {
			if b.LastOffset() >= from {
				out = append(out, fmt.Sprintf("%d-%d epoch %d crc %x", b.BaseOffset(), b.LastOffset(), b.LeaderEpoch(), b.CRC()))
			}
			return nil
		})
		require.NoError(s.t, err)
	}
	return out
}

// calm ends all trouble.
func (s *storm) calm() {
	for id := range int32(3) {
		s.setCut(id+1, id%3+1, false)
		s.setCut(id+1, (id+1)%3+1, false)
		if n := s.nodes[id+1]; n.b == nil {
			n.start()
		}
	}
	require.Eventually(s.t, func() bool { return len(s.partition("t").ISR) == 3 }, 2*time.Minute, time.Second, "%+v", s.partition("t"))
}

// leader returns the node that leads, nil when it is down or there is none.
func (s *storm) leader() *clusterNode {
	if n := s.nodes[s.partition("t").Leader]; n != nil && n.b != nil {
		return n
	}
	return nil
}

func (s *storm) step() {
	n := s.nodes[1+s.r.Int32N(3)]
	switch x := s.r.IntN(20); {
	case x < 8:
		s.write()
	case x < 10:
		for id := range int64(3) {
			if s.open[id] && s.r.IntN(2) == 0 {
				s.end(id)
			}
		}
	case x < 12:
		if l := s.leader(); l != nil {
			if hw := l.replica("t").Log().HighWatermark(); hw > 0 {
				l.deleteRecords("t", s.r.Int64N(hw+1), time.Second)
			}
		}
	case x < 14 && n.b != nil:
		n.crash(s.r.Uint64(), s.r.IntN(101))
	case x == 14 && n.b != nil:
		n.shutDown(false)
	case x < 17 && n.b == nil:
		n.start()
	case x < 18:
		s.setCut(n.id, n.id%3+1, s.r.IntN(2) == 0)
	default:
		time.Sleep(time.Duration(s.r.IntN(20_000)) * time.Millisecond)
	}
}

// write appends a batch, of a transaction perhaps.
func (s *storm) write() {
	l := s.leader()
	if l == nil {
		return
	}
	id := s.r.Int64N(6)
	o := record.Options{}
	if id < 3 {
		o = record.Options{Idempotent: true, Transactional: true, ProducerID: id, BaseSequence: s.seq[id]}
	}
	b := record.NewBuilder(o)
	n := 1 + s.r.Int32N(3)
	for range n {
		b.Add(time.Now().UnixMilli(), []byte("k"), fmt.Append(nil, s.r.IntN(1000)))
	}
	batch, err := b.Finish()
	require.NoError(s.t, err)
	done := make(chan error, 1)
	l.b.Produce(context.Background(), ProduceRequest{Acks: int16(s.r.IntN(2)*2 - 1), Timeout: time.Second, Version: 9,
		Partitions: []ProducePartition{{Topic: TopicRef{Name: "t"}, Records: batch}}}, func(r []ProduceResult) { done <- r[0].Err })
	if err := <-done; err == nil && id < 3 {
		s.seq[id] += n
		s.open[id] = true
	}
}

// end writes the marker of a transaction. Where that fails it is tried again.
func (s *storm) end(id int64) {
	l := s.leader()
	if l == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	m := model.Marker{ProducerID: id, Commit: s.r.IntN(2) == 0}
	if l.b.WriteMarkers(ctx, []MarkerRequest{{Marker: m, Partitions: []model.TopicPartition{{Topic: "t"}}}})[0][0] == nil {
		s.open[id] = false
	}
}
