package group

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
	"github.com/kbroker/kbroker/internal/metadata"
)

// handling sorts the error codes of one request by what clients do with them. Each field lists names.
type handling struct {
	// retried are those after which Java and librdkafka both go on, without an error for the application.
	retried string
	// expected are the others that Java's handler names.
	expected string
	// final are sent although that handler calls them unexpected, because the request could not succeed however often it is repeated.
	final string
}

const (
	moved   = "NOT_COORDINATOR COORDINATOR_NOT_AVAILABLE "
	waiting = moved + "COORDINATOR_LOAD_IN_PROGRESS "
	// refusedMember are the refusals that the heartbeats of all modern groups share.
	refusedMember = "INVALID_REQUEST GROUP_MAX_SIZE_REACHED UNSUPPORTED_VERSION GROUP_ID_NOT_FOUND "
)

// clientHandling was read from the clients' sources after Kafka 4.4. Java's handlers are in AbstractCoordinator, ConsumerCoordinator,
// CommitRequestManager, the HeartbeatRequestManagers, TransactionManager and the package admin.internals. librdkafka's are in
// rdkafka_cgrp.c, rdkafka_request.c and rdkafka_txnmgr.c. The codes of authorization are left out.
var clientHandling = map[kmsg.Key]handling{
	kmsg.JoinGroup: {
		retried:  waiting + "UNKNOWN_MEMBER_ID MEMBER_ID_REQUIRED",
		expected: "REBALANCE_IN_PROGRESS FENCED_INSTANCE_ID INCONSISTENT_GROUP_PROTOCOL INVALID_SESSION_TIMEOUT INVALID_GROUP_ID GROUP_MAX_SIZE_REACHED",
	},
	kmsg.SyncGroup: {
		retried:  moved + "REBALANCE_IN_PROGRESS UNKNOWN_MEMBER_ID ILLEGAL_GENERATION",
		expected: "FENCED_INSTANCE_ID",
		final:    "INVALID_GROUP_ID INCONSISTENT_GROUP_PROTOCOL GROUP_MAX_SIZE_REACHED",
	},
	kmsg.Heartbeat: {
		retried:  moved + "REBALANCE_IN_PROGRESS UNKNOWN_MEMBER_ID ILLEGAL_GENERATION",
		expected: "FENCED_INSTANCE_ID",
		final:    "INVALID_GROUP_ID",
	},
	kmsg.LeaveGroup: {retried: waiting, expected: "UNKNOWN_MEMBER_ID FENCED_INSTANCE_ID", final: "INVALID_GROUP_ID"},
	kmsg.OffsetCommit: {
		retried: waiting + "UNKNOWN_TOPIC_OR_PARTITION",
		expected: "UNKNOWN_TOPIC_ID OFFSET_METADATA_TOO_LARGE INVALID_COMMIT_OFFSET_SIZE FENCED_INSTANCE_ID REBALANCE_IN_PROGRESS " +
			"UNKNOWN_MEMBER_ID ILLEGAL_GENERATION STALE_MEMBER_EPOCH INVALID_GROUP_ID GROUP_ID_NOT_FOUND",
		final: "UNSUPPORTED_VERSION",
	},
	// Java 3.3 does not retry CONCURRENT_TRANSACTIONS yet. It would get that code only for a commit that arrives after its own EndTxn.
	kmsg.TxnOffsetCommit: {
		retried: waiting + "UNKNOWN_TOPIC_OR_PARTITION CONCURRENT_TRANSACTIONS",
		expected: "UNKNOWN_TOPIC_ID FENCED_INSTANCE_ID TRANSACTION_ABORTABLE UNKNOWN_MEMBER_ID ILLEGAL_GENERATION GROUP_ID_NOT_FOUND " +
			"STALE_MEMBER_EPOCH INVALID_PRODUCER_EPOCH",
		final: "INVALID_GROUP_ID OFFSET_METADATA_TOO_LARGE INVALID_COMMIT_OFFSET_SIZE INVALID_TXN_STATE INVALID_PRODUCER_ID_MAPPING",
	},
	kmsg.OffsetFetch: {
		retried:  waiting + "UNSTABLE_OFFSET_COMMIT",
		expected: "UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_ID UNKNOWN_MEMBER_ID STALE_MEMBER_EPOCH",
	},
	kmsg.OffsetDelete: {
		retried:  waiting,
		expected: "GROUP_ID_NOT_FOUND INVALID_GROUP_ID NON_EMPTY_GROUP GROUP_SUBSCRIBED_TO_TOPIC UNKNOWN_TOPIC_OR_PARTITION",
	},
	kmsg.DescribeGroups: {retried: waiting, expected: "GROUP_ID_NOT_FOUND"},
	kmsg.ListGroups:     {retried: "COORDINATOR_NOT_AVAILABLE COORDINATOR_LOAD_IN_PROGRESS"},
	kmsg.DeleteGroups:   {retried: waiting, expected: "INVALID_GROUP_ID NON_EMPTY_GROUP GROUP_ID_NOT_FOUND"},
	kmsg.ConsumerGroupHeartbeat: {
		retried:  waiting + "UNKNOWN_MEMBER_ID FENCED_MEMBER_EPOCH",
		expected: refusedMember + "UNSUPPORTED_ASSIGNOR INVALID_REGULAR_EXPRESSION UNRELEASED_INSTANCE_ID FENCED_INSTANCE_ID",
	},
	kmsg.ShareGroupHeartbeat: {retried: waiting + "UNKNOWN_MEMBER_ID FENCED_MEMBER_EPOCH", expected: refusedMember},
	kmsg.StreamsGroupHeartbeat: {
		retried:  waiting + "UNKNOWN_MEMBER_ID FENCED_MEMBER_EPOCH",
		expected: "INVALID_REQUEST GROUP_MAX_SIZE_REACHED UNSUPPORTED_VERSION STREAMS_INVALID_TOPOLOGY UNRELEASED_INSTANCE_ID FENCED_INSTANCE_ID",
		final:    "GROUP_ID_NOT_FOUND",
	},
	kmsg.ConsumerGroupDescribe:     {retried: waiting, expected: "GROUP_ID_NOT_FOUND UNSUPPORTED_VERSION", final: "INVALID_GROUP_ID"},
	kmsg.ShareGroupDescribe:        {retried: waiting, expected: "GROUP_ID_NOT_FOUND", final: "INVALID_GROUP_ID UNSUPPORTED_VERSION"},
	kmsg.StreamsGroupDescribe:      {retried: waiting, expected: "GROUP_ID_NOT_FOUND", final: "INVALID_GROUP_ID UNSUPPORTED_VERSION"},
	kmsg.DescribeShareGroupOffsets: {retried: waiting},
	kmsg.AlterShareGroupOffsets:    {retried: waiting, expected: "GROUP_ID_NOT_FOUND NON_EMPTY_GROUP INVALID_REQUEST UNKNOWN_TOPIC_OR_PARTITION"},
	kmsg.DeleteShareGroupOffsets:   {retried: waiting, expected: "GROUP_ID_NOT_FOUND NON_EMPTY_GROUP INVALID_GROUP_ID UNKNOWN_TOPIC_OR_PARTITION"},
}

// unstorable is final for every request, as in Kafka: what it asks for does not fit into a record.
const unstorable = "UNKNOWN_SERVER_ERROR INVALID_REQUEST"

// errorsIn returns the names of the errors at all levels of a response.
func errorsIn(v reflect.Value) (names []string) {
	switch v = reflect.Indirect(v); {
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for i := range v.Len() {
			names = append(names, errorsIn(v.Index(i))...)
		}
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if f := v.Field(i); f.Kind() == reflect.Int16 && f.Int() != 0 && v.Type().Field(i).Name == "ErrorCode" {
				names = append(names, code(int16(f.Int())))
			} else {
				names = append(names, errorsIn(f)...)
			}
		}
	}
	return names
}

// checkingErrors compares every response of every test in this package with clientHandling.
func checkingErrors(t *testing.T, serve Handlers) Handlers {
	return func(ctx context.Context, c identity.Caller, req kmsg.Request) kmsg.Response {
		resp, h := serve(ctx, c, req), clientHandling[kmsg.Key(req.Key())]
		for _, name := range errorsIn(reflect.ValueOf(resp)) {
			known := strings.Fields(strings.Join([]string{h.retried, h.expected, h.final, unstorable}, " "))
			assert.Contains(t, known, name, "clients do not expect this from %s", kmsg.NameForKey(req.Key()))
		}
		return resp
	}
}

// agreeingStates is a share coordinator that accepts everything.
type agreeingStates struct{}

func (agreeingStates) Do(_ context.Context, _ kmsg.Key, _ string, entries []sharestate.Entry) []sharestate.Entry {
	return entries
}

// workingRequests creates groups of every kind, and returns requests to them that each succeed on their own.
func (l *lab) workingRequests() []kmsg.Request {
	l.apply(&metadata.FeatureRecord{Name: metadata.FeatureShareVersion, Level: 1})
	in := func(group string) *scene {
		return &scene{peer: &localPeer{l: l}, group: group, protocolType: "consumer"}
	}
	mixed := l.classicConsumer("consumer", nil)
	l.beat("A", 0, "2:")
	stable, completing, idle := in("stable"), in("completing"), in("idle")
	stable.m1, completing.m1 = stable.do("c", stable.joinReq(9, "", instance("i"))).(*kmsg.JoinGroupResponse).MemberID, completing.rejoin("").MemberID
	stable.do("c", stable.syncReq(stable.m1, 1, stable.m1))
	idle.do("c", idle.commitReq(8, "", -1))
	streamsJoin := func(member string) kmsg.Request {
		r := streamsHeartbeat(member, member, 0)
		r.Group = "streams"
		return r
	}
	resetShare := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "share", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}}}}
	idle.do("c", streamsJoin("A"))
	idle.do("c", resetShare)
	return []kmsg.Request{
		in("new").joinReq(3, ""), stable.joinReq(9, "", instance("i")), mixed.joinReq(3, mixed.m1),
		completing.syncReq(completing.m1, 1, completing.m1), mixed.syncReq(mixed.m1, 1),
		stable.heartbeatReq(stable.m1, 1), mixed.heartbeatReq(mixed.m1, 1), stable.leaveReq(stable.m1), mixed.leaveReq(mixed.m1),
		stable.commitReq(8, stable.m1, 1), idle.txnCommitReq(3, txn{}, "", -1), idle.txnCommitReq(5, txn{}, "", -1), idle.fetchReq(9, true),
		&kmsg.OffsetDeleteRequest{Group: "idle", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}},
		stable.describeReq(6), &kmsg.ListGroupsRequest{Version: 5}, &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{"idle", "share"}},
		consumerHeartbeat("B", 0), &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}},
		streamsJoin("B"), &kmsg.StreamsGroupDescribeRequest{Groups: []string{"streams"}},
		&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "share", MemberID: "A", SubscribedTopicNames: []string{"u"}},
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{"share"}}, resetShare,
		&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "share"}}},
		&kmsg.DeleteShareGroupOffsetsRequest{GroupID: "share", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}}},
	}
}

// passingFaults are the troubles of a coordinator that end without any action of the client.
func passingFaults() map[string]func(*lab) {
	faults := map[string]func(*lab){
		"none":             func(*lab) {},
		"moved":            func(l *lab) { l.co.Resigned(0, 99) },
		"deposed":          func(l *lab) { l.log.Lead(offsetsTP, 99) },
		"stalled follower": func(l *lab) { l.log.Manual(true) },
		"moved during the write": func(l *lab) {
			l.log.Manual(true)
			time.AfterFunc(time.Second, func() { l.log.Lead(offsetsTP, 99) })
		},
		"loading": func(l *lab) {
			l.log.HideTail(true)
			l.log.Manual(true)
			l.beat("uncommitted", 0, "COORDINATOR_NOT_AVAILABLE")
			l.elect()
			require.Zero(l.t, l.co.Stats().Runtime.Active)
		},
		"unreadable": func(l *lab) {
			l.log.FailReads(kerr.CorruptMessage)
			l.elect()
		},
	}
	for _, err := range []*kerr.Error{kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend, kerr.KafkaStorageError,
		kerr.NotLeaderForPartition, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.UnknownTopicOrPartition} {
		faults[err.Message] = func(l *lab) { l.log.FailAppends(err) }
	}
	return faults
}

func TestClientsRetryWhatAPassingFaultCauses(t *testing.T) {
	for name, fault := range passingFaults() {
		t.Run(name, func(t *testing.T) {
			asked, failed := map[kmsg.Key]bool{}, false
			for i, count := 0, 1; i < count; i++ {
				inLab(t, func(l *lab) {
					requests := l.workingRequests()
					key := kmsg.Key(requests[i].Key())
					count, asked[key] = len(requests), true
					fault(l)
					synctest.Wait()
					got := errorsIn(reflect.ValueOf(l.request(identity.Caller{}, requests[i])))
					assert.Subset(l.t, strings.Fields(clientHandling[key].retried), got, key.Name())
					failed = failed || slices.ContainsFunc(got, func(name string) bool { return name != kerr.RebalanceInProgress.Message })
				}, func(o *Options) { o.ShareStates = agreeingStates{} })
			}
			require.Len(t, asked, len(clientHandling))
			require.Equal(t, name != "none", failed)
		})
	}
}

// refusingVerifier is a transaction coordinator that gives one error.
type refusingVerifier struct{ err error }

func (v refusingVerifier) Verify(context.Context, model.TopicPartition, string, coordinator.Producer, bool) error {
	return v.err
}

func TestProducersRetryWhileTheirTransactionCannotBeVerified(t *testing.T) {
	for _, err := range []error{kerr.ConcurrentTransactions, kerr.NetworkException, kerr.NotCoordinator, kerr.CoordinatorLoadInProgress,
		kerr.UnknownTopicOrPartition, context.DeadlineExceeded} {
		inLab(t, func(l *lab) {
			s := &scene{peer: &localPeer{l: l}, group: "g"}
			for version := range int16(txnCommitImplicit + 1) {
				assert.Contains(l.t, strings.Fields(clientHandling[kmsg.TxnOffsetCommit].retried), s.outcome(s.txnCommitReq(version, txn{}, "", -1)), err)
			}
		}, func(o *Options) { o.Verifier = refusingVerifier{err} })
	}
}

func TestCommitThatExceedsABatch(t *testing.T) {
	inLab(t, func(l *lab) {
		s := &scene{peer: &localPeer{l: l}, group: "g"}
		l.log.LimitBatches(70)
		require.Equal(l.t, "INVALID_COMMIT_OFFSET_SIZE", s.outcome(s.commitReq(8, "", -1)))
		require.Equal(l.t, "INVALID_COMMIT_OFFSET_SIZE", s.outcome(s.txnCommitReq(5, txn{}, "", -1)))
	})
}
