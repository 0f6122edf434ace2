package leadercheck

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

var topicID = model.UUID{1}

// fakeWitness answers a request with the response that the test sends it.
type fakeWitness chan kmsg.Response

func (fakeWitness) Close() {}

func (f fakeWitness) Do(ctx context.Context, _ kmsg.Request) (kmsg.Response, error) {
	select {
	case resp := <-f:
		return resp, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// fixture is broker 1, which leads in epoch 5. Broker 2 is in the ISR, 3 is in the ELR, and 4 cannot be elected.
type fixture struct {
	*Checker
	t         *testing.T
	img       *metadata.Image
	witnesses map[int32]fakeWitness
}

func withFixture(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		img, _, err := metadata.Empty().Apply([]metadata.Record{
			&metadata.TopicRecord{Name: "t", ID: topicID},
			&metadata.PartitionRecord{TopicID: topicID, State: metadata.Partition{
				Replicas: []int32{1, 2, 3, 4}, ISR: []int32{1, 2}, ELR: []int32{3}, Leader: 1, LeaderEpoch: 5,
				Directories: make([]model.UUID, 4), Incarnations: []int64{1, 1, 1, 1},
			}},
		})
		require.NoError(t, err)
		f := &fixture{t: t, img: img, witnesses: map[int32]fakeWitness{2: make(fakeWitness), 3: make(fakeWitness), controllerID: make(fakeWitness)}}
		f.Checker = New(Options{
			NodeID: 1, BrokerEpoch: func() int64 { return 1 }, Logger: zap.NewNop(),
			Peer: func(id int32) Peer { return f.witnesses[id] }, Controller: f.witnesses[controllerID].Do,
		})
		defer f.Close()
		test(t, f)
	})
}

func (f *fixture) confirm(epoch int32) chan error {
	result := make(chan error, 2)
	f.Confirm(f.img, model.TopicPartition{Topic: "t"}, epoch, func(err error) { result <- err })
	f.t.Cleanup(func() { require.Empty(f.t, result, "leadercheck.L3: the check ended twice") })
	synctest.Wait()
	return result
}

func (f *fixture) replicaAnswers(id int32, code *kerr.Error, knownEpoch int32) {
	p := kmsg.FetchResponseTopicPartition{ErrorCode: code.Code}
	p.CurrentLeader.LeaderEpoch = knownEpoch
	f.witnesses[id] <- &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{TopicID: topicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}}
	synctest.Wait()
}

// leadercheck.L2
func TestReplicaVerdicts(t *testing.T) {
	for _, tc := range []struct {
		code  *kerr.Error
		known int32
		want  error
	}{
		{kerr.NotLeaderForPartition, 5, nil},
		{kerr.UnknownLeaderEpoch, -1, nil},
		{kerr.FencedLeaderEpoch, 6, errDeposed},
		{kerr.NotLeaderForPartition, 6, errDeposed},
		{kerr.NotLeaderForPartition, -1, errTimeout},
		{kerr.UnknownTopicID, -1, errTimeout},
	} {
		withFixture(t, func(t *testing.T, f *fixture) {
			result := f.confirm(5)
			f.replicaAnswers(2, kerr.NotLeaderForPartition, 5)
			require.Empty(t, result, "one witness is not enough")
			f.replicaAnswers(3, tc.code, tc.known)
			require.Equal(t, tc.want, <-result, tc)
		})
	}
}

// leadercheck.L2
func TestControllerDecidesWhenReplicasAreSilent(t *testing.T) {
	for code, want := range map[*kerr.Error]error{kerr.InvalidUpdateVersion: nil, kerr.FencedLeaderEpoch: errDeposed, kerr.NotController: errTimeout} {
		withFixture(t, func(t *testing.T, f *fixture) {
			began, result := time.Now(), f.confirm(5)
			f.witnesses[controllerID] <- &kmsg.AlterPartitionResponse{Topics: []kmsg.AlterPartitionResponseTopic{{
				TopidID: topicID, Partitions: []kmsg.AlterPartitionResponseTopicPartition{{ErrorCode: code.Code}},
			}}}
			require.Equal(t, escalateAfter, time.Since(began))
			require.Equal(t, want, <-result)
		})
	}
}

// leadercheck.L1, leadercheck.L4
func TestChecksShareOnlyLaterRequests(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		round := func() {
			f.replicaAnswers(2, kerr.NotLeaderForPartition, 5)
			f.replicaAnswers(3, kerr.NotLeaderForPartition, 5)
		}
		first, second, third := f.confirm(5), f.confirm(5), f.confirm(5)
		round()
		require.NoError(t, <-first)
		require.Empty(t, second, "the requests were sent before it began")
		round()
		require.NoError(t, <-second)
		require.NoError(t, <-third)
	})
}

// leadercheck.L3
func TestCloseEndsChecks(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		require.Equal(t, errDeposed, <-f.confirm(4))
		open := f.confirm(5)
		f.Close()
		require.Equal(t, errClosed, <-open)
		require.Equal(t, errClosed, <-f.confirm(5))
	})
}
