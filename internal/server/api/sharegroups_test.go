package api

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/sharefetch"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
)

func (f fakeGroups) ShareGroupHeartbeat(_ context.Context, c Caller, q *kmsg.ShareGroupHeartbeatRequest) *kmsg.ShareGroupHeartbeatResponse {
	return f.ask(c, q).(*kmsg.ShareGroupHeartbeatResponse)
}

func (f fakeGroups) ShareGroupDescribe(_ context.Context, c Caller, q *kmsg.ShareGroupDescribeRequest) *kmsg.ShareGroupDescribeResponse {
	return f.ask(c, q).(*kmsg.ShareGroupDescribeResponse)
}

func (f fakeGroups) AlterShareGroupOffsets(_ context.Context, c Caller, q *kmsg.AlterShareGroupOffsetsRequest) *kmsg.AlterShareGroupOffsetsResponse {
	return f.ask(c, q).(*kmsg.AlterShareGroupOffsetsResponse)
}

func (f fakeGroups) DeleteShareGroupOffsets(_ context.Context, c Caller, q *kmsg.DeleteShareGroupOffsetsRequest) *kmsg.DeleteShareGroupOffsetsResponse {
	return f.ask(c, q).(*kmsg.DeleteShareGroupOffsetsResponse)
}

func (f fakeGroups) DescribeShareGroupOffsets(_ context.Context, g kmsg.DescribeShareGroupOffsetsRequestGroup) kmsg.DescribeShareGroupOffsetsResponseGroup {
	f.ask(Caller{}, &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{g}})
	return kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID}
}

type fakeShares struct{ w *world }

func (f fakeShares) Serve(_ context.Context, req *sharefetch.Request, done func(sharefetch.Response)) {
	f.w.note("share session of %s\n", req.Group)
	var resp sharefetch.Response
	for _, p := range req.Partitions {
		resp.Results = append(resp.Results, sharefetch.Result{PartitionID: p.PartitionID, AckErr: req.Authorize(p.Topic)})
	}
	done(resp)
}

func (f fakeShares) Do(_ context.Context, op kmsg.Key, group string, entries []sharestate.Entry) []sharestate.Entry {
	f.w.note("%s of %s\n", op.Name(), group)
	return entries
}

func TestShareFetchAnswerNamesTheLeaderAndIsEncodedAsKmsgDoes(t *testing.T) {
	w := newWorld(t)
	w.imageLine(t, []string{"broker", "1"})
	w.imageLine(t, []string{"topic", "a"})
	a := w.shareFetchAnswer(&Request{Version: 2, Peer: &Peer{Listener: "PLAINTEXT"}}, &sharefetch.Response{LockDuration: time.Second, Results: []sharefetch.Result{{
		PartitionID: model.PartitionID{Topic: topicID("a")}, Err: kerr.NotLeaderForPartition, AckErr: kerr.InvalidRecordState,
		Acquired: []sharestate.Batch{{FirstOffset: 3, LastOffset: 4, DeliveryCount: 5}},
	}}})
	require.Len(t, a.share.NodeEndpoints, 1)
	p := &a.share.Topics[0].Partitions[0]
	require.EqualValues(t, 1, p.CurrentLeader.LeaderID)
	p.Records = []byte{}
	encoded, _ := a.AppendTo(nil)
	require.Equal(t, a.share.AppendTo(nil), encoded)
}
