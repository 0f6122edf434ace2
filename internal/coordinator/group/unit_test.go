package group

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/coordtest"
	"github.com/kbroker/kbroker/internal/coordinator/group/classic"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/offsets"
)

func TestMemberIDsAreUniqueAndLikeKafkas(t *testing.T) {
	a, b := randomMemberID("client"), randomMemberID("client")
	require.NotEqual(t, a, b)
	require.Regexp(t, `^client-[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`, a)
}

// codes returns every error code in an answer.
func codes(resp kmsg.Response) []int16 {
	var out []int16
	add := func(cs ...int16) { out = append(out, cs...) }
	switch r := resp.(type) {
	case *kmsg.JoinGroupResponse:
		add(r.ErrorCode)
	case *kmsg.SyncGroupResponse:
		add(r.ErrorCode)
	case *kmsg.HeartbeatResponse:
		add(r.ErrorCode)
	case *kmsg.LeaveGroupResponse:
		add(r.ErrorCode)
	case *kmsg.OffsetCommitResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add(p.ErrorCode)
			}
		}
	case *kmsg.TxnOffsetCommitResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add(p.ErrorCode)
			}
		}
	case *kmsg.OffsetFetchResponse:
		add(r.ErrorCode)
		for _, g := range r.Groups {
			add(g.ErrorCode)
		}
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				add(p.ErrorCode)
			}
		}
	case *kmsg.OffsetDeleteResponse:
		add(r.ErrorCode)
	case *kmsg.DescribeGroupsResponse:
		for _, g := range r.Groups {
			add(g.ErrorCode)
		}
	case *kmsg.ListGroupsResponse:
		add(r.ErrorCode)
	case *kmsg.DeleteGroupsResponse:
		for _, g := range r.Groups {
			add(g.ErrorCode)
		}
	}
	return out
}

// everyRequest is one good request of each kind.
func everyRequest() map[string]kmsg.Request {
	s := &scene{peer: &localPeer{}, group: "g", gen: 1, protocolType: "consumer"}
	del, list, od := kmsg.NewPtrDeleteGroupsRequest(), kmsg.NewPtrListGroupsRequest(), kmsg.NewPtrOffsetDeleteRequest()
	del.Groups, list.Version, od.Group = []string{"g", "g", "h"}, 5, "g"
	oldTxn := s.txnCommitReq(1, txn{}, "", -1)
	return map[string]kmsg.Request{
		"join": s.joinReq(9, ""), "sync": s.syncReq("m", 1), "heartbeat": s.heartbeatReq("m", 1), "leave": s.leaveReq("m"),
		"commit": s.commitReq(8, "", -1), "txn commit": s.txnCommitReq(5, txn{}, "", -1), "old txn commit": oldTxn,
		"fetch": s.fetchReq(9, false), "fetch v1": s.fetchReq(1, false), "fetch v7": s.fetchReq(7, true), "delete offsets": od,
		"describe": s.describeReq(5), "list": list, "delete": del,
	}
}

// Every request gets the right error while the coordinator cannot serve it.
func TestWithoutCoordinator(t *testing.T) {
	check := func(t *testing.T, l *lab, want *kerr.Error, but map[string]*kerr.Error) {
		for name, req := range everyRequest() {
			expect := want
			if e, ok := but[name]; ok {
				expect = e
			}
			all := codes(overTheWire(t, l.request(identity.Caller{}, req)))
			require.NotEmpty(t, all, name)
			for _, c := range all {
				if expect == nil {
					require.Zero(t, c, name)
				} else if c != 0 || len(all) == 1 {
					require.Equal(t, expect.Code, c, name)
				}
			}
			if expect != nil {
				require.Contains(t, all, expect.Code, name)
			}
		}
	}
	t.Run("not here", func(t *testing.T) {
		inLab(t, func(l *lab) {
			l.co.Resigned(0, 99)
			synctest.Wait()
			check(l.t, l, kerr.NotCoordinator, map[string]*kerr.Error{"list": nil})
			require.ErrorIs(l.t, l.end(l.ctx, 0, model.Marker{}), kerr.NotCoordinator)
		})
	})
	t.Run("loading", func(t *testing.T) {
		inLab(t, func(l *lab) {
			l.log.HideTail(true)
			l.log.Manual(true)
			l.request(identity.Caller{}, everyRequest()["join"])
			synctest.Wait() // answered before the group is written
			l.elect()
			check(l.t, l, kerr.CoordinatorLoadInProgress, map[string]*kerr.Error{
				"heartbeat":      nil, // the load gives the member a new session
				"old txn commit": kerr.CoordinatorNotAvailable,
				"sync":           kerr.RebalanceInProgress,
			})
			l.log.CommitAll()
			synctest.Wait()
			require.Equal(l.t, 1, l.co.Stats().Runtime.Active)
		})
	})
	t.Run("log refuses", func(t *testing.T) {
		inLab(t, func(l *lab) {
			l.log.FailAppends(kerr.KafkaStorageError)
			for _, name := range []string{"commit", "txn commit"} {
				require.Contains(l.t, codes(l.request(identity.Caller{}, everyRequest()[name])), kerr.NotCoordinator.Code, name)
			}
			l.log.FailAppends(kerr.MessageTooLarge)
			require.Contains(l.t, codes(l.request(identity.Caller{}, everyRequest()["commit"])), kerr.InvalidCommitOffsetSize.Code)
		})
	})
	t.Run("stopping", func(t *testing.T) { // the server ends the waiting and sends the answers
		inLab(t, func(l *lab) {
			hold := make(chan struct{})
			l.co.rt.Submit(0, func(*shard, time.Time) coordinator.Result { <-hold; return coordinator.Result{} }, func(error) {})
			ctx, cancel := context.WithCancel(l.ctx)
			cancel()
			l.ctx = ctx
			check(l.t, l, kerr.CoordinatorNotAvailable, nil)
			close(hold)
		})
	})
	t.Run("client gone", func(t *testing.T) {
		inLab(t, func(l *lab) {
			l.log.Manual(true)
			for _, req := range everyRequest() {
				ctx, cancel := context.WithTimeout(l.ctx, time.Second)
				l.serve(ctx, identity.Caller{}, req)
				cancel()
			}
			ctx, cancel := context.WithTimeout(l.ctx, time.Second)
			defer cancel()
			require.ErrorIs(l.t, l.end(ctx, 0, model.Marker{}), context.DeadlineExceeded)
		})
	})
}

type refuser struct{ asked []bool }

func (r *refuser) Verify(_ context.Context, tp model.TopicPartition, id string, p coordinator.Producer, add bool) error {
	r.asked = append(r.asked, add)
	if id == "bad" {
		return kerr.InvalidTxnState
	}
	return nil
}

func TestTransactionsAreVerified(t *testing.T) {
	v := &refuser{}
	inLab(t, func(l *lab) {
		s := &scene{peer: &localPeer{}, group: "g"}
		require.Equal(l.t, []int16{kerr.InvalidTxnState.Code}, codes(l.request(identity.Caller{}, s.txnCommitReq(5, txn{id: "bad"}, "", -1))))
		require.Empty(l.t, l.log.Batches(offsetsTP))
		require.Equal(l.t, []int16{0}, codes(l.request(identity.Caller{}, s.txnCommitReq(4, txn{id: "good"}, "", -1))))
		require.Equal(l.t, []bool{true, false}, v.asked, "old clients have added the group themselves")

		fenced := s.txnCommitReq(5, txn{id: "good", producer: 7, epoch: 3}, "", -1)
		require.Equal(l.t, []int16{0}, codes(l.request(identity.Caller{}, fenced)))
		fenced.ProducerEpoch = 2
		require.Equal(l.t, []int16{kerr.InvalidProducerEpoch.Code}, codes(l.request(identity.Caller{}, fenced)))
		fenced.Group = ""
		require.Equal(l.t, []int16{kerr.InvalidGroupID.Code}, codes(l.request(identity.Caller{}, fenced)))
	}, func(o *Options) { o.Verifier = v })
}

// ending is a Verifier that ends the transaction before its first answer is used.
type ending struct {
	l    *lab
	over *bool
}

func (e ending) Verify(ctx context.Context, _ model.TopicPartition, _ string, p coordinator.Producer, _ bool) error {
	if *e.over {
		return kerr.InvalidTxnState
	}
	*e.over = true
	return e.l.end(ctx, 0, model.Marker{ProducerID: p.ID, ProducerEpoch: p.Epoch, Commit: true})
}

// A commit that was sent twice may still be under way when its transaction ends. It would begin another one, which never ends, and
// the group's offsets would be unstable for good.
func TestALateOffsetCommitBeginsNoTransaction(t *testing.T) {
	inLab(t, func(l *lab) {
		s := &scene{peer: &localPeer{}, group: "g"}
		late := s.txnCommitReq(4, txn{id: "x", producer: 7, epoch: 3}, "", -1)
		require.Equal(l.t, []int16{0}, codes(l.request(identity.Caller{}, late)))
		require.EqualValues(l.t, 1, l.co.Stats().PendingOffsets)
		l.co.opts.Verifier = ending{l, new(bool)}
		require.Equal(l.t, []int16{kerr.InvalidTxnState.Code}, codes(l.request(identity.Caller{}, late)))
		require.Zero(l.t, l.co.Stats().PendingOffsets)
		require.EqualValues(l.t, 1, l.co.Stats().Offsets)
	})
}

// A heartbeat that came in time counts, however long the partition was held up by a slow disk, and by others in front.
func TestHeartbeatsThatWaitKeepTheirMembers(t *testing.T) {
	inLab(t, func(l *lab) {
		s := &scene{peer: &localPeer{l: l}, group: "g", protocolType: kind.ConsumerProtocolType}
		s.m1 = s.join("c")
		s.settle()
		s.do("c", s.syncReq(s.m1, 1))
		heartbeat := func() int16 {
			return l.request(identity.Caller{}, s.heartbeatReq(s.m1, 1)).(*kmsg.HeartbeatResponse).ErrorCode
		}
		disk := make(chan struct{})
		write := func() {
			l.co.rt.Submit(0, func(*shard, time.Time) coordinator.Result { <-disk; return coordinator.Result{} }, func(error) {})
			synctest.Wait()
		}
		for _, others := range []int{0, 100} {
			write()
			write()
			for range others {
				l.co.rt.Submit(0, func(*shard, time.Time) coordinator.Result { return coordinator.Result{} }, func(error) {})
			}
			beat := make(chan int16, 1)
			go func() { beat <- heartbeat() }()
			synctest.Wait()
			disk <- struct{}{}
			time.Sleep(40 * time.Second) // longer than a session
			disk <- struct{}{}
			require.Zero(l.t, <-beat)
			time.Sleep(time.Second)
			require.Zero(l.t, heartbeat())
		}
	})
}

// A group that is being written survives a new leader epoch of the same coordinator.
func TestANewGroupSurvivesAnEpoch(t *testing.T) {
	inLab(t, func(l *lab) {
		s := &scene{peer: &localPeer{}, group: "g", protocolType: kind.ConsumerProtocolType}
		l.co.Elected(1, 1)
		l.log.Lead(model.TopicPartition{Topic: offsetsTP.Topic, Partition: 1}, 1)
		synctest.Wait()
		l.log.Manual(true)
		require.Equal(l.t, []int16{kerr.MemberIDRequired.Code}, codes(l.request(identity.Caller{ClientID: "c"}, s.joinReq(4, ""))))
		committed := make(chan []int16, 1)
		go func() { committed <- codes(l.request(identity.Caller{}, s.commitReq(8, "", -1))) }()
		synctest.Wait()
		hold := make(chan struct{}) // the only worker hears of the end of the old epoch and of the new one at once
		l.co.rt.Submit(1, func(*shard, time.Time) coordinator.Result { <-hold; return coordinator.Result{} }, func(error) {})
		synctest.Wait()
		l.log.Lead(offsetsTP, l.epoch+1)
		l.co.Elected(0, l.epoch+1)
		close(hold)
		synctest.Wait()
		l.log.CommitAll()
		require.Equal(l.t, []int16{0, 0}, <-committed)
		require.EqualValues(l.t, 42, l.request(identity.Caller{}, s.fetchReq(8, false)).(*kmsg.OffsetFetchResponse).Groups[0].Topics[0].Partitions[0].Offset)
	}, func(o *Options) { o.Config().Groups.Threads = 1 })
}

func TestOldestOffsetCommitHasItsOwnTime(t *testing.T) {
	inLab(t, func(l *lab) {
		s := &scene{peer: &localPeer{}, group: "g"}
		r := s.commitReq(1, "", -1)
		r.Topics[0].Partitions[0].Timestamp, r.Topics[0].Partitions[1].Timestamp = 12345, -1
		require.Equal(l.t, []int16{0, 0}, codes(l.request(identity.Caller{}, r)))
		_, err := coordinator.Peek(l.ctx, l.co.rt, 0, func(s *shard, now time.Time) int {
			times := map[int32]int64{}
			for e := range s.offsets.Entries("g") {
				times[e.Partition] = e.CommitMs
			}
			require.Equal(l.t, map[int32]int64{0: 12345, 1: now.UnixMilli()}, times)
			return 0
		})
		require.NoError(l.t, err)
	})
}

// An offset of a topic that was deleted and created again is hidden, even before the coordinator hears of the deletion.
func TestOffsetOfAnEarlierTopic(t *testing.T) {
	inLab(t, func(l *lab) {
		s := &scene{peer: &localPeer{l: l}, group: "g"}
		l.request(identity.Caller{}, s.commitReq(8, "", -1))
		fetched := func(version int16, all bool) (offsets []int64) {
			q := s.fetchReq(version, all)
			if version < 10 && !all {
				q.Groups[0].Topics[0].TopicID = model.UUID{} // which is not on the wire
			}
			for _, t := range l.request(identity.Caller{}, q).(*kmsg.OffsetFetchResponse).Groups[0].Topics {
				offsets = append(offsets, t.Partitions[0].Offset)
			}
			return offsets
		}
		for _, version := range []int16{8, 10} {
			require.Equal(l.t, []int64{42}, fetched(version, false))
			require.Equal(l.t, []int64{42}, fetched(version, true))
		}
		l.recreateTopic("t", model.NewUUID())
		for _, version := range []int16{8, 10} {
			require.Equal(l.t, []int64{-1}, fetched(version, false), "by name or by id")
			require.Empty(l.t, fetched(version, true))
		}
		r := s.commitReq(4, "", -1)
		r.RetentionTimeMillis = 1000 // written in the version that has no topic id
		l.request(identity.Caller{}, r)
		require.Equal(l.t, []int64{42}, fetched(8, false))
	})
}

// A round of expiry is bounded, and the next one comes at once.
func TestExpiryInRounds(t *testing.T) {
	inLab(t, func(l *lab) {
		s := &scene{peer: &localPeer{}}
		for range 6 {
			r := s.commitReq(4, "", -1)
			r.Group, r.RetentionTimeMillis = "g"+string(rune('0'+l.co.Stats().Commits/2)), 1000
			l.request(identity.Caller{}, r)
		}
		require.EqualValues(l.t, 12, l.co.Stats().Offsets)
		time.Sleep(10*time.Minute + time.Second)
		synctest.Wait()
		require.Zero(l.t, l.co.Stats().Offsets)
		require.Zero(l.t, l.co.Stats().Groups[classic.Empty])
		for _, b := range l.log.Batches(offsetsTP) {
			require.LessOrEqual(l.t, len(b), 400)
		}
		l.elect()
		require.Zero(l.t, l.co.Stats().Groups[classic.Empty])
	}, func(*Options) {}, func(o *Options) { o.Log.(interface{ LimitBatches(int) }).LimitBatches(400) })
}

// A failed write is retried only after a pause, however much is due to expire.
func TestExpiryThatTheLogRefuses(t *testing.T) {
	inLab(t, func(l *lab) {
		const count = maxExpired + 100
		var recs []coordinator.Record
		for i := range count {
			c := offsets.Value{Offset: 1, CommitMs: time.Now().UnixMilli(), ExpireMs: time.Now().UnixMilli() + 1000}
			recs = append(recs, c.Record(offsets.Key{Group: fmt.Sprintf("g%d", i/100), Topic: "t", Partition: int32(i % 100)}, kind.LatestVersions))
		}
		done := make(chan error, 1)
		l.co.rt.Submit(0, func(*shard, time.Time) coordinator.Result { return coordinator.Result{Records: recs, Split: true} }, func(err error) { done <- err })
		require.NoError(l.t, <-done)
		l.log.FailAppends(kerr.NotEnoughReplicas)
		time.Sleep(time.Hour + time.Minute)
		synctest.Wait()
		require.EqualValues(l.t, count, l.co.Stats().Offsets)
		require.Zero(l.t, l.co.Stats().Expirations)
		l.log.FailAppends(nil)
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		require.Zero(l.t, l.co.Stats().Offsets)
		require.EqualValues(l.t, count, l.co.Stats().Expirations)
	})
}

// A group may have more offsets than one batch takes deletions.
func TestLargeGroupIsDeleted(t *testing.T) {
	inLab(t, func(l *lab) {
		s := &scene{peer: &localPeer{}, group: "g"}
		for range 4 {
			l.request(identity.Caller{}, s.commitReq(4, "", -1))
			s.group += "g"
		}
		r := kmsg.NewPtrDeleteGroupsRequest()
		r.Version, r.Groups = 2, []string{"g", "gg", "ggg", "gggg"}
		for _, g := range l.request(identity.Caller{}, r).(*kmsg.DeleteGroupsResponse).Groups {
			require.Zero(l.t, g.ErrorCode, g.Group)
		}
		require.Zero(l.t, l.co.Stats().Offsets)
		require.Zero(l.t, l.co.Stats().Groups[classic.Empty])
	}, func(o *Options) { o.Log.(interface{ LimitBatches(int) }).LimitBatches(200) })
}

func TestOptionsAreChecked(t *testing.T) {
	_, err := New(Options{})
	require.ErrorContains(t, err, "log, configuration, image and number of partitions")
	o := newCluster().options(coordtest.New(), 1)
	o.Config().Groups.MaxSize = 0
	_, err = New(o)
	require.ErrorContains(t, err, "group.max.size")
}

// Only a foreign log can show the deletion of a group without that of its offsets.
func TestOffsetsOutliveTheirGroup(t *testing.T) {
	s := newCluster().bareShard()
	k := offsets.Key{Group: "g", Topic: "t", Partition: 0}
	require.NoError(t, s.Replay(coordinator.Position{}, (&offsets.Value{Offset: 7, ExpireMs: offsets.NoExpiry}).Record(k, kind.LatestVersions)))
	require.NoError(t, s.Replay(coordinator.Position{Offset: 1}, kind.ClassicTombstone("g")))
	require.Equal(t, "Empty", s.describeClassic("g", 6).State)
	require.Contains(t, s.dumpOffsets("g"), "{Offset:7 ")
	s.consistent(t)
	r := s.expire(time.UnixMilli(defaultConfig().Offsets.Retention.Milliseconds() + 1))
	require.Equal(t, []coordinator.Record{k.Tombstone(), kind.ClassicTombstone("g")}, r.Records)
	require.NoError(t, s.Replay(coordinator.Position{Offset: 2}, r.Records[0]))
	require.NoError(t, s.Replay(coordinator.Position{Offset: 3}, r.Records[1]))
	require.Empty(t, s.groupIDs())
	require.NoError(t, s.Replay(coordinator.Position{Offset: 4}, kind.ClassicTombstone("g")), "of a group that is not there")
	require.NoError(t, s.Replay(coordinator.Position{Offset: 5}, k.Tombstone()))
	s.consistent(t)
}

// The session of a restarted static member can run out while its new id waits for the high watermark.
func TestStaticMemberExpiresAfterASlowReplacement(t *testing.T) {
	inLab(t, func(l *lab) {
		s := &scene{peer: &localPeer{l: l}, group: "g", protocolType: kind.ConsumerProtocolType}
		join := s.joinReq(9, "", instance("i"), session(6000))
		s.do("c", s.syncReq(s.do("c", join).(*kmsg.JoinGroupResponse).MemberID, 1))
		l.log.Manual(true)
		s.async("c", join)
		time.Sleep(7 * time.Second)
		l.log.CommitAll()
		time.Sleep(5 * time.Second)
		require.EqualValues(l.t, 1, l.co.Stats().Groups[classic.Stable])
		time.Sleep(2 * time.Second)
		require.EqualValues(l.t, 1, l.co.Stats().Groups[classic.Empty])
	}, func(o *Options) { o.Config().Offsets.CommitTimeout = time.Minute })
}

// The server refuses such strings. If one got past it, its record would fail every later load or name another group.
func TestOverlongStringsDoNotReachTheLog(t *testing.T) {
	for _, size := range []int{1 << 15, 1<<16 + 1} {
		inLab(t, func(l *lab) {
			long := strings.Repeat("x", size)
			s := &scene{peer: &localPeer{l: l}, group: long, protocolType: "consumer"}
			for _, r := range []kmsg.Request{s.commitReq(8, "", -1), s.txnCommitReq(5, txn{}, "", -1)} {
				require.Equal(l.t, "INVALID_REQUEST", s.outcome(r))
			}
			s.outcome(s.joinReq(9, ""))
			l.beat(long, 0, "INVALID_REQUEST")
			require.Empty(l.t, l.log.Batches(offsetsTP))
		})
	}
}

func TestMemberIDFitsTheProtocol(t *testing.T) {
	require.Len(t, randomMemberID(strings.Repeat("x", 1<<15-1)), 1<<15-1)
}

// group.G6
func TestRecordOfAnUnknownTypeIsSkipped(t *testing.T) {
	s := newCluster().bareShard()
	require.NoError(t, s.Replay(coordinator.Position{}, coordinator.Record{Key: []byte{0, 99}, Value: []byte{1}}))
	require.EqualValues(t, 1, s.stats.unknownRecords.Load())
}
