package private

import (
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew; then read the diff")

// message is a request or a response.
type message interface {
	Key() int16
	AppendTo(b []byte) []byte
	ReadFrom(b []byte) error
}

func text(s string) *string { return &s }

// examples holds every message with all of its fields set, and empty.
func examples() []message {
	return []message{
		&RaftMessagesRequest{ClusterID: "c1", From: 1, To: 2, Lane: 1, Pieces: []RaftPiece{{Size: 3, Data: []byte("abc")}, {Size: 0x100000, Offset: 0x200, Data: []byte("d")}}},
		&RaftMessagesRequest{Pieces: []RaftPiece{}},
		&RaftMessagesResponse{ErrorCode: 104, ErrorMessage: text("another cluster")},
		&RaftMessagesResponse{},
		&DemoteBrokerRequest{BrokerID: 3, Demoted: true},
		&DemoteBrokerResponse{ErrorCode: 31, ErrorMessage: text("no"), Leaders: 2},
		&DescribeProblemsRequest{Except: []int32{1}, Silent: []int32{2}, Brief: true},
		&DescribeProblemsResponse{Problems: []Problem{}, Brokers: []int32{1}, Controllers: []int32{2}},
		&FetchMetadataRequest{
			ClusterID: "c1", NodeID: 7, Index: 0x100, Epoch: 3, SnapshotIndex: 0x90, SnapshotEpoch: 2, SnapshotOffset: 0x1000, MaxBytes: 0x10000, MaxWaitMillis: 500,
		},
		&FetchMetadataRequest{},
		&FetchMetadataResponse{
			ErrorCode: 41, ErrorMessage: text("no"), ClusterID: "c1", LeaderID: 1, LeaderEpoch: 4, LeaderHost: "h", LeaderPort: 9093, HighWatermark: 0x101,
			Entries: []MetadataEntry{{Index: 0x101, Epoch: 4, Records: []byte("rec")}}, SnapshotIndex: 0x90, SnapshotEpoch: 2, SnapshotSize: 0x2000, SnapshotData: []byte("snap"),
		},
		&FetchMetadataResponse{Entries: []MetadataEntry{}},
		&OffsetExchangeRequest{BrokerID: 8, BrokerEpoch: 0x900, Limits: []OffsetLimits{
			{TopicID: [16]byte{1, 15: 2}, Partition: 3, LeaderEpoch: 4, TombstonesBelow: 0x500, MarkersBelow: 0x600}}, Progress: []OffsetProgress{
			{TopicID: [16]byte{1, 15: 2}, Partition: 4, LeaderEpoch: 5, Incarnation: 6, CleanUpTo: 0x700, TransactionsTo: 0x800, TombstonesBelow: 0xa00, MarkersBelow: 0xb00}}},
		&OffsetExchangeRequest{Limits: []OffsetLimits{}, Progress: []OffsetProgress{}},
		&OffsetExchangeResponse{ErrorCode: 31, BrokerEpoch: 0x900, Progress: []OffsetProgress{
			{TopicID: [16]byte{1, 15: 2}, Partition: 3, ErrorCode: 74, LeaderEpoch: 4, Incarnation: 5, CleanUpTo: 0x700, TransactionsTo: 0x800, TombstonesBelow: 0xa00, MarkersBelow: 0xb00}}},
		&OffsetExchangeResponse{Progress: []OffsetProgress{}},
		&DescribeCompactionRequest{TopicIDs: [][16]byte{{1, 15: 2}}},
		&DescribeCompactionRequest{TopicIDs: [][16]byte{}},
		&DescribeCompactionResponse{ErrorCode: 31, Partitions: []CompactionState{{TopicID: [16]byte{1, 15: 2}, Partition: 3, TombstonesBelow: 0x400, MarkersBelow: 0x500,
			Tombstones: 6, Markers: 7, HeldBytes: 0x800, CleanableUpTo: 0x900, Reason: "why", LastPass: 0xa00, Error: "err", HeldSince: 0xd00, NextPass: 0xe00, NextReason: "next",
			Replicas: []ReplicaCompaction{{ID: 1, CleanUpTo: 0xb00, TransactionsTo: 0xc00}}}}},
		&DescribeCompactionResponse{Partitions: []CompactionState{}},
		&DescribeCompactionResponse{Partitions: []CompactionState{{Release: &ReleaseState{SafeFrom: 5, HeldSince: 6, Obstacle: "why"}}}},
		&ReleaseTombstonesRequest{BrokerID: 1, BrokerEpoch: 2, Partitions: []TombstoneRelease{{TopicID: [16]byte{3}, Partition: 4,
			LeaderEpoch: 5, Basis: 6, Below: 7, ReleasedMs: 8, ExposedMs: 9, Upcoming: []model.TombstoneRun{{End: 10, DueMs: 11}}}}},
		&ReleaseTombstonesResponse{ErrorCode: 31, ErrorCodes: []int16{0, 74}},
		&GroupHoldsRequest{OffsetsPartitions: []int32{1}, SharePartitions: []int32{2}, Moved: []model.PartitionID{{Topic: model.UUID{6}, Partition: 7}},
			Questions: []HoldQuestion{{TopicID: [16]byte{3}, Groups: []string{"a*"}, Partitions: []HoldOffset{{Partition: 4, LeaderEpoch: 8, Offset: 5}}}}},
		&GroupHoldsResponse{ErrorCode: 14, Offsets: []int64{5}},
		&DescribeReadersRequest{Groups: []string{"g"}, TopicIDs: [][16]byte{{1}}},
		&DescribeReadersResponse{ErrorCode: 14, Omitted: 8, Readers: []Reader{{Group: "g", Topic: "t", Partition: 1, Offset: 2, Held: true,
			DueMs: 3, DeadlineMs: 4, MissedMs: 5, MissedFrom: 6}}},
		&DescribeReadersRequest{Clients: true},
		&DescribeReadersResponse{Readers: []Reader{{Topic: "t", Grade: reading.Skipped, Client: reading.Client("c", "h"), RefusedMs: 7}}},
		&MirrorRequest{OperationRequest{Operation: "list", Arguments: []byte("{}")}},
		&AlterMirrorResponse{OperationResponse{ErrorCode: 44, ErrorMessage: text("no"), Result: []byte("{}")}},
		&NoteReadersRequest{Notes: []reading.Note{{Key: reading.Key{PartitionID: model.PartitionID{Topic: model.UUID{1}, Partition: 2}, Reader: reading.Client("c", "h")},
			Read: reading.Read{Floor: 3, BeganMs: 4, Stage: reading.Refused, Finished: true},
			Miss: reading.Miss{Grade: reading.Stale, Offset: 5, AtMs: 7}, AcknowledgedMs: 6}}},
		&NoteReadersRequest{Notes: []reading.Note{{Stop: reading.Stop{From: 1, To: 2, End: 3, AtMs: 4}}}},
		&NoteReadersResponse{ErrorCode: 31, Dropped: []int32{1}},
		&AcknowledgeMissesRequest{Topic: "t", Groups: []string{"g"}, Clients: []string{"c"}},
		&AcknowledgeMissesResponse{ErrorCode: 29, ErrorMessage: text("no"), Acknowledged: 2},
		&ConsoleRequest{Session: "1.s", RemoteAddr: "h:1", Method: "POST", Path: "/api/x", Query: "name=t", Body: []byte("{}")},
		&ConsoleResponse{ErrorCode: 91, Status: 200, Body: []byte("{}")},
		&ProbeRequest{WaitMillis: 500},
		&ProbeResponse{ErrorCode: 31, NodeID: 2},
		&HandoverRequest{ClusterID: "c1", FromVoter: true, WantSeed: true},
		&HandoverResponse{ErrorCode: 31, ErrorMessage: text("no"), NodeID: 2, Stage: 1, Voters: []int32{2, 3}, LogEpoch: 4, LogEndOffset: 0x500, Objection: "why",
			Promised: 7, Accepted: 6, Seed: []byte("seed")},
		&RecoveryRequest{
			From:    RecoveryNode{NodeID: 2, Process: [16]byte{1}, ClusterID: "c", Ancestors: []string{"a"}, History: 9, Offset: 8, Epoch: 7},
			Reports: true, Directories: []model.UUID{{2}},
			Logs: []RecoveryLog{{Topic: "t", TopicID: [16]byte{3}, Partition: 4, Incarnation: 5, Directory: [16]byte{2}}},
		},
		&RecoveryResponse{ErrorCode: 31, Stage: RecoveryCollecting, Node: RecoveryNode{NodeID: 1, Ancestors: []string{"a"}}, Reported: true},
		&ScrubRequest{ID: 7, TopicIDs: [][16]byte{{1}}, AcceptLoss: true},
		&ScrubResponse{ErrorCode: 31, ErrorMessage: text("no"), Done: true, Logs: 2, TotalBytes: 9, CheckedBytes: 8, Omitted: 3,
			Findings: []ScrubFinding{{Topic: "t", Partition: 1, From: 4, To: 6, State: ScrubWaiting, File: "f", Cause: "c", Obstacle: "o"}}},
		&FindKeysRequest{TopicID: model.UUID{1}, Partition: 2, LeaderEpoch: 3, MaxWaitMillis: 4, Uncommitted: true,
			Range: SearchRange{From: 5, Below: 8, SkipFrom: 6, SkipTo: 7}, Keys: [][]byte{[]byte("k"), {}}},
		&FindKeysResponse{ThrottleMillis: 1, ErrorCode: 56, ErrorMessage: text("no"), End: 9, HighWatermark: 10, Sealed: 2, BytesRead: 3,
			Rest: SearchRange{From: 5, Below: 8, SkipFrom: 6, SkipTo: 7}, Hits: []KeyHit{{Key: 1, Offset: 6, Timestamp: 4, Tombstone: true}}},
		&CountRecordsRequest{MaxWaitMillis: 1, Thorough: true, Partitions: []model.PartitionID{{Topic: model.UUID{2}, Partition: 3}}},
		&CountRecordsResponse{Counts: []RecordCount{{ErrorCode: 6, Records: 1, Exact: true}}},
		&DescribeErasureRequest{OwnCopies: true, Query: []byte("{}")},
		&DescribeErasureResponse{ErrorCode: 42, ErrorMessage: new("no"), Result: []byte("[]")},
		&CompactRequest{TopicID: model.UUID{1}, Partitions: []CompactTarget{{Partition: 2, UpTo: 3}}},
		&CompactResponse{ErrorCode: 44, Replicas: []CompactProgress{{CleanUpTo: 1, WaitsFor: "a pass", NeedsOperator: true}}},
		&CompactRequest{Partitions: []CompactTarget{{UpTo: 3, ForErasure: true, ErasedBelow: 2}}},
		&CompactResponse{Replicas: []CompactProgress{{RemovedByMs: 4}}},
		&ReleaseTombstonesRequest{Partitions: []TombstoneRelease{{RemoveBelow: 5, ErasedBelow: 6}}},
		&DescribeCompactionResponse{Partitions: []CompactionState{{Stay: &TombstoneStay{Why: StaysForGroup, UntilMs: 7, KeptFrom: 8, KeepMs: 9}}}},
		&DescribeHandoverRequest{},
		&DescribeHandoverResponse{ErrorCode: 31, Switched: true, Split: true, Obstacle: "why", Controllers: []HandoverController{{ID: 1, Address: "h:1", State: ControllerDown}}},
		&DescribeNodeRequest{NodeID: 3, Forwarded: true, Part: NodeStacks},
		&DescribeNodeResponse{ErrorCode: 31, ErrorMessage: text("no"), Text: []byte("abc"), Voters: []int32{1}},
		&DescribeProblemsRequest{AskControllers: true, Except: []int32{1, 2}},
		&DescribeProblemsResponse{ErrorCode: 31, Problems: []Problem{{Warning: true, Check: "disks", Message: "why"}}},
	}
}

// The bytes between nodes change only with the version, because old and new nodes run together during an upgrade.
func TestGoldenMessages(t *testing.T) {
	var b strings.Builder
	for _, m := range examples() {
		_, isRequest := m.(kmsg.Request)
		kind := map[bool]string{true: "request", false: "response"}[isRequest]
		fmt.Fprintf(&b, "%s %s, key %#x\n%s\n", Name(m.Key()), kind, m.Key(), hex.Dump(m.AppendTo(nil)))
	}
	e := Seal([]byte("request"), identity.Caller{Principal: identity.User("alice"), Host: "10.0.0.1", Broker: 3})
	fmt.Fprintf(&b, "Envelope request\n%s\n", hex.Dump(e.AppendTo(nil)))
	const name = "testdata/messages.hex"
	if *rewrite {
		require.NoError(t, os.WriteFile(name, []byte(b.String()), 0o644))
	}
	want, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, string(want), b.String())
}

func TestMessagesComeBackAsTheyWere(t *testing.T) {
	for _, m := range examples() {
		wire := m.AppendTo(nil)
		got := reflect.New(reflect.TypeOf(m).Elem()).Interface().(message)
		require.NoError(t, got.ReadFrom(wire))
		require.Equal(t, m.AppendTo(nil), got.AppendTo(nil))
		for n := range wire {
			require.Error(t, got.ReadFrom(wire[:n]), "%T cut at %d", m, n)
		}
	}
}

// Unknown tags of a later version are skipped.
func TestUnknownTagsAreSkipped(t *testing.T) {
	wire := (&RaftMessagesResponse{ErrorCode: 5}).AppendTo(nil)
	wire = append(wire[:len(wire)-1], 2, 9, 3, 'n', 'e', 'w', 200, 1, 0)
	m := &RaftMessagesResponse{}
	require.NoError(t, m.ReadFrom(wire))
	require.Equal(t, int16(5), m.ErrorCode)
	require.Error(t, m.ReadFrom(append(wire, 0)), "bytes behind the end")
}

func TestEnvelopeCarriesAllGroupsOrIsRefused(t *testing.T) {
	groups, err := identity.NewGroups([]string{"b", "a"})
	require.NoError(t, err)
	e := Seal(nil, identity.Caller{Groups: groups})
	require.Contains(t, hex.EncodeToString(e.AppendTo(nil)), "e3d601"+"05"+"0302610262")
	got, err := CallerOf(e)
	require.NoError(t, err)
	require.Equal(t, groups, got.Groups)
	e.UnknownTags.Set(groupsTag, []byte{3, 2, 'a'})
	_, err = CallerOf(e)
	require.ErrorContains(t, err, "groups in an Envelope")
}

func TestEnvelopeTellsWhoAsks(t *testing.T) {
	for _, o := range []identity.Caller{
		{Principal: identity.User("alice"), Host: "10.0.0.1", Broker: 3}, {Principal: identity.User("CN=a:b"), Host: "2001:db8::1", Broker: 0}, {Principal: identity.Anonymous(), Broker: -1},
	} {
		e := kmsg.NewPtrEnvelopeRequest()
		require.NoError(t, e.ReadFrom(Seal([]byte("r"), o).AppendTo(nil)))
		got, err := CallerOf(e)
		require.NoError(t, err)
		require.Equal(t, o, got)
		e.RequestPrincipal = e.RequestPrincipal[:3]
		_, err = CallerOf(e)
		require.ErrorContains(t, err, "principal in an Envelope")
	}
	r := kmsg.NewPtrEnvelopeResponse()
	require.Equal(t, int64(-1), Offset(r))
	SetOffset(r, 77)
	wire := r.AppendTo(nil)
	r = kmsg.NewPtrEnvelopeResponse()
	require.NoError(t, r.ReadFrom(wire))
	require.Equal(t, int64(77), Offset(r))
}

func TestEveryKeyHasAMessageAndAName(t *testing.T) {
	for key := FirstKey + 1; key < KeysEnd; key++ {
		m := New(key)
		require.Equal(t, key, m.Key())
		require.Equal(t, key, m.ResponseKind().Key())
		require.Equal(t, key, m.ResponseKind().RequestKind().Key())
		require.True(t, m.IsFlexible())
		require.NotEqual(t, "Unknown", Name(key))
	}
	require.Nil(t, New(FirstKey))
	require.Nil(t, New(KeysEnd))
}

// Whatever the bytes, nothing panics and little is allocated.
func FuzzMessages(f *testing.F) {
	for _, m := range examples() {
		f.Add(m.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for key := FirstKey + 1; key < KeysEnd; key++ {
			req := New(key)
			if req.ReadFrom(b) == nil {
				again := New(key)
				require.NoError(t, again.ReadFrom(req.AppendTo(nil)))
			}
			if resp := New(key).ResponseKind(); resp.ReadFrom(b) == nil {
				require.NoError(t, New(key).ResponseKind().ReadFrom(resp.AppendTo(nil)))
			}
		}
	})
}

func TestTooManyKeysAreRefusedWhileTheyAreRead(t *testing.T) {
	var got FindKeysRequest
	require.NoError(t, got.ReadFrom((&FindKeysRequest{Keys: make([][]byte, MaxFindKeys)}).AppendTo(nil)))
	require.ErrorContains(t, got.ReadFrom((&FindKeysRequest{Keys: make([][]byte, 2*MaxFindKeys)}).AppendTo(nil)), "more than 50000")
	require.Len(t, got.Keys, MaxFindKeys+1)
}
