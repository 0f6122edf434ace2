package group

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
)

// commitOffset commits t-0 for group g, without a member.
func (l *lab) commitOffset(offset int64) int16 {
	r := (&scene{peer: &localPeer{l: l}, group: "g"}).commitReq(8, "", -1)
	r.Topics[0].Partitions[0].Offset = offset
	return codes(l.request(identity.Caller{}, r))[0]
}

// fetchOffset returns the offset of t-0 in group g, or the error, and how long the request took.
func (l *lab) fetchOffset(requireStable bool) string {
	r, start := (&scene{peer: &localPeer{}, group: "g"}).fetchReq(8, false), time.Now()
	r.RequireStable = requireStable
	g := l.request(identity.Caller{}, r).(*kmsg.OffsetFetchResponse).Groups[0]
	if g.ErrorCode != 0 {
		return fmt.Sprint(code(g.ErrorCode), " ", time.Since(start))
	}
	p := g.Topics[0].Partitions[0]
	return fmt.Sprint(code(p.ErrorCode), " ", p.Offset, time.Since(start))
}

// offsets.G7
func TestOffsetFetchWithAStalledFollower(t *testing.T) {
	inLab(t, func(l *lab) {
		require.Zero(l.t, l.commitOffset(1))
		l.log.Manual(true)
		require.Equal(l.t, kerr.CoordinatorNotAvailable.Code, l.commitOffset(2))
		require.Equal(l.t, "ok 1 0s", l.fetchOffset(true))

		l.elect()
		require.Equal(l.t, "COORDINATOR_NOT_AVAILABLE 5s", l.fetchOffset(false), "the previous coordinator may have acknowledged 2")
		l.log.Manual(false)
		l.log.CommitAll()
		require.Equal(l.t, "ok 2 0s", l.fetchOffset(false))

		l.request(identity.Caller{}, (&scene{peer: &localPeer{}, group: "g"}).txnCommitReq(5, txn{producer: 7}, "", -1))
		l.log.Manual(true)
		l.co.WriteMarker(0, model.Marker{ProducerID: 7, Commit: true}, func(error) {})
		require.Equal(l.t, "ok 2 0s", l.fetchOffset(false))
		require.Equal(l.t, "UNSTABLE_OFFSET_COMMIT -1 0s", l.fetchOffset(true))
		l.log.CommitAll()
		synctest.Wait()
		require.Equal(l.t, "ok 100 0s", l.fetchOffset(true))
	})
}

// group.G9
func TestOffsetsOfDeletedTopicsAreDeleted(t *testing.T) {
	for name, deletion := range map[string]func(l *lab){
		"without a coordinator": func(l *lab) {
			l.co.Resigned(0, l.epoch+1)
			synctest.Wait()
			l.co.ImageChanged(l.deleteTopic("t"))
			l.elect()
		},
		"while the log refuses writes": func(l *lab) {
			l.log.FailAppends(kerr.NotEnoughReplicas)
			l.co.ImageChanged(l.deleteTopic("t"))
			synctest.Wait()
			l.log.FailAppends(nil)
			time.Sleep(10 * time.Minute)
		},
		"and created again at once": func(l *lab) { l.co.ImageChanged(l.recreateTopic("t", model.NewUUID())) },
	} {
		inLab(t, func(l *lab) {
			l.commitOffset(1)
			r := (&scene{peer: &localPeer{}, group: "without topic ids"}).commitReq(4, "", -1)
			r.RetentionTimeMillis = 3600_000
			r.Topics = append(r.Topics, kmsg.OffsetCommitRequestTopic{Topic: "u", Partitions: r.Topics[0].Partitions[:1]})
			l.request(identity.Caller{}, r)
			require.EqualValues(l.t, 5, l.co.Stats().Offsets)
			deletion(l)
			synctest.Wait()
			require.EqualValues(l.t, 1, l.co.Stats().Offsets, name)
		})
	}
}

func TestOffsetRequestsWithEmptyAndRepeatedTopics(t *testing.T) {
	inLab(t, func(l *lab) {
		s := &scene{peer: &localPeer{l: l}, group: "g"}
		commit, txnCommit, fetch := s.commitReq(8, "", -1), s.txnCommitReq(5, txn{}, "", -1), s.fetchReq(7, false)
		commit.Topics = append(commit.Topics, kmsg.OffsetCommitRequestTopic{Topic: "u"}, kmsg.OffsetCommitRequestTopic{Topic: "nosuch"})
		require.Len(l.t, s.do("c", commit).(*kmsg.OffsetCommitResponse).Topics, 1)
		txnCommit.Topics = append(txnCommit.Topics, kmsg.TxnOffsetCommitRequestTopic{Topic: "u"})
		require.Len(l.t, s.do("c", txnCommit).(*kmsg.TxnOffsetCommitResponse).Topics, 1)
		deletion := &kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "u"}}}
		require.Equal(l.t, &kmsg.OffsetDeleteResponse{}, s.do("c", deletion))
		fetch.Topics = append(fetch.Topics, kmsg.OffsetFetchRequestTopic{Topic: "t", Partitions: []int32{1}})
		require.EqualValues(l.t, 43, s.do("c", fetch).(*kmsg.OffsetFetchResponse).Topics[1].Partitions[0].Offset)
	})
}
