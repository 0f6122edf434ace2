package metadata

import (
	"encoding/hex"
	"flag"
	"fmt"
	"math"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata/scram"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew; then read the diff")

// everyRecord holds each kind of record with all fields set, and in the shapes that are coded differently.
func everyRecord() []Record {
	healthy := part(id(1), 0, 1, 2, 3)
	healthy.State.PartitionEpoch, healthy.State.LeaderEpoch = 300, 7
	ill := &PartitionRecord{TopicID: id(1), Index: 1, State: Partition{
		Replicas: []int32{4, 1, 2}, ISR: []int32{1}, Adding: []int32{4}, Removing: []int32{2}, ELR: []int32{2}, LastKnownELR: []int32{4},
		Directories: []model.UUID{{}, id(9), id(8)}, Incarnations: []int64{12, 1, 1 << 40}, Leader: 1, LeaderEpoch: 5, PartitionEpoch: 6, Recovering: true,
	}}
	former := &FormerISR{Replicas: []int32{3, 2}, LogEnd: 300, HighWatermark: 290}
	shrunk := part(id(1), 2, 1, 2, 3)
	shrunk.State.ISR, shrunk.State.FormerISR = []int32{1}, former
	integrity := &Integrity{Abandoned: []Replica{{3, 1}}, CompactedBelow: 200, CompactedBy: []Replica{{1, 1}, {2, 7}},
		TierFloor: 100, Downloaded: []Replica{{2, 7}}}
	compacted := part(id(1), 3, 1, 2, 3)
	compacted.State.Integrity = integrity
	return []Record{
		&ClusterRecord{ClusterID: "5L6g3nShT-eMCtK--X86sw"},
		&CountersRecord{LastIncarnation: 1 << 40, LastBrokerEpoch: 77},
		&FeatureRecord{Name: "metadata.version", Level: 33},
		&UpgradedRecord{},
		&KafkaOriginRecord{},
		&TierStoreRecord{Store: TierStore{Owner: id(7), Location: "s3://bucket/prefix"}},
		&TopicTierRecord{TopicID: id(1), TierID: id(2)},
		&TierDeletionRecord{Deletion: TierDeletion{
			ID: id(2), TopicID: id(1), Topic: "orders", Partitions: 3, Phase: TierFenced, Due: 1_700_000_000_000,
		}},
		&TierDeletedRecord{ID: id(2)},
		&TierAccessRecord{Access: TierReadOnly, Origin: id(8)},
		&LeaderEpochRecord{TopicID: id(1), Index: 2, LeaderEpoch: 1 << 20},
		&TierRunsRecord{Runs: TierRuns{{id(1), 3, true}, {id(2), 12, false}}},
		&TierVerdictRecord{Run: id(2), Verdict: TierStampsUnknown},
		&TierMarksRecord{Unchecked: true, Partitions: []TierMark{{model.PartitionID{Topic: id(1), Partition: 2}, 5}}},
		&SchemaIDsRecord{Context: ".staging", Highest: 17},
		&HistoryRecord{ID: id(1), Ancestors: []string{"a", "b"}, SourceOffset: 7, SourceEpoch: 4, FirstBrokerEpoch: 1 << 40},
		register(1, 5),
		&RegisterBrokerRecord{ID: math.MaxInt32, Epoch: math.MaxInt64, Listeners: []Listener{{"A", "", math.MaxUint16, 3}}, InControlledShutdown: true},
		&BrokerChangeRecord{ID: 1, Epoch: 5},
		&BrokerChangeRecord{ID: 1, Epoch: 5, Fenced: ptr(false), InControlledShutdown: ptr(true), LogDirs: []model.UUID{}},
		&BrokerChangeRecord{ID: 1, Epoch: 5, LogDirs: []model.UUID{id(3), id(4)}},
		&BrokerImpairedRecord{ID: 1, Epoch: 5, Impairments: []model.Impairment{
			{Cause: model.DiskFull, Path: "/data", Dir: id(3)}, {Cause: model.Unreachable, Recovering: true},
		}},
		&BrokerDemotedRecord{ID: 1, Epoch: 5, Demoted: true},
		&UnregisterBrokerRecord{ID: 1, Epoch: 5},
		&TopicRecord{Name: "orders", ID: id(1)},
		healthy,
		ill,
		&PartitionChangeRecord{TopicID: id(1), Index: 2, Leader: NoLeaderChange},
		&PartitionChangeRecord{TopicID: id(1), Index: 2, Leader: -1, ISR: []int32{}, ELR: []int32{1}, LastKnownELR: []int32{1}, Recovering: ptr(false)},
		&PartitionChangeRecord{TopicID: id(1), Index: 2, Leader: 4, Replicas: []int32{4, 5}, ISR: []int32{4}, Adding: []int32{}, Removing: []int32{},
			ELR: []int32{}, LastKnownELR: []int32{}, Directories: []model.UUID{id(1), {}}, Incarnations: []int64{3, 4}, Recovering: ptr(true)},
		&RemoveTopicRecord{ID: id(1)},
		&ConfigRecord{Resource: ConfigResource{ResourceTopic, "orders"}, Key: "retention.ms", Value: ptr("1000")},
		&ConfigRecord{Resource: ConfigResource{ResourceGroup, "g"}, Key: "k", Value: ptr("")},
		&ConfigRecord{Resource: ConfigResource{ResourceBroker, ""}, Key: "k"},
		&ACLRecord{ACL{2, "orders-", 4, "User:alice", "10.0.0.0/8", 3, 3}},
		&RemoveACLRecord{ACL{3, "*", 3, "User:*", "*", 8, 2}},
		&ClientQuotaRecord{Entity: QuotaEntity{User: QuotaName{QuotaNamed, "alice"}, ClientID: QuotaName{Match: QuotaDefault}}, Key: RequestPercentage, Value: 12.5},
		&ProducerIDsRecord{BrokerID: 1, BrokerEpoch: 5, Next: 1000},
		controller(3, 0xcafe, true),
		&ControllerRecord{},
		credentialOf("alice", scram.SHA512, 8192),
		&RemoveSCRAMCredentialRecord{Name: "alice", Mechanism: scram.SHA256},
		tokenOf("id"),
		&RemoveDelegationTokenRecord{ID: "id"},
		&RemoveControllerRecord{Member: model.NewMemberID(3, 0xcafe)},
		&BrokerAwayRecord{ID: 1, Epoch: 5, Since: 1_700_000_000_000},
		&RemovalRecord{ID: model.PartitionID{Topic: id(1), Partition: 2}, Removal: Removal{Below: 3, LeaderEpoch: 4, ReleasedMs: 5,
			ExposedMs: 6, Upcoming: []model.TombstoneRun{{End: 7, DueMs: 8}}}},
		&UntrackedRecord{TopicID: id(1)},
		&endedHoldsRecord{topicID: id(1), holds: []endedHold{{pattern: "g*", endedMs: 2}}},
		&RemovalRecord{ID: model.PartitionID{Topic: id(1)}, Removal: Removal{Below: 2, RemoveBelow: 3, ErasedBelow: 4}},
		&ReaderNoteRecord{reading.Note{Stop: reading.Stop{From: 1, To: 2, End: 3, AtMs: 4}}},
		&DeletedTopicRecord{Name: "orders", ID: id(1), LastIncarnation: 7},
		&RemovalRecord{ID: model.PartitionID{Topic: id(1)}, Removal: Removal{Below: 3, ReleasedMs: 5, PreviousMs: 4}},
		&ReaderNoteRecord{reading.Note{Key: reading.Key{PartitionID: model.PartitionID{Topic: model.UUID{1}, Partition: 2}, Reader: reading.Client("c", "h")},
			Read: reading.Read{Floor: 3, BeganMs: 4, Stage: reading.Refused, Finished: true},
			Miss: reading.Miss{Grade: reading.Stale, Offset: 5, AtMs: 7}, AcknowledgedMs: 6}},
		&PartitionChangeRecord{TopicID: id(1), Index: 2, Leader: NoLeaderChange, LastKnownELR: []int32{}, FormerISR: former},
		&PartitionChangeRecord{TopicID: id(1), Index: 2, Leader: NoLeaderChange, FormerISR: &FormerISR{}},
		shrunk,
		&PartitionChangeRecord{TopicID: id(1), Index: 2, Leader: 1, FormerISR: former, Integrity: integrity},
		&PartitionChangeRecord{TopicID: id(1), Index: 2, Leader: NoLeaderChange, Integrity: &Integrity{}},
		&IntegrityRecord{ID: model.PartitionID{Topic: id(1), Partition: 2}, Integrity: *integrity},
		compacted,
		&MirrorRecord{Name: "prod", ID: id(9), SourceClusterID: "c", Paused: true, Properties: MirrorProperties{"topics": "a", "tiered": "true"}},
		&TopicMirrorRecord{TopicID: id(1), Mirror: TopicMirror{Name: "prod", MirrorID: id(9), SourceClusterID: "c", SourceID: id(2),
			State: MirrorStopped, Reason: StopDiverged, Detail: "why", AdoptedMs: 3}},
		&PartitionMirrorRecord{ID: model.PartitionID{Topic: id(1), Partition: 2}, Mirror: PartitionMirror{OpenFill, 3, 4, 5, 0}},
		&PromotedNameRecord{Mirror: "prod", Topic: "orders"},
		&ResumedNameRecord{Mirror: "prod", Topic: "orders"},
		&MirrorRecord{Name: "prod", ID: id(9), Properties: MirrorProperties{}, Switched: true},
		&TopicMirrorRecord{TopicID: id(1), Mirror: TopicMirror{State: MirrorPromoted, Acknowledged: &SourceEnds{id(2), []int64{7, 0}}}},
		&MirrorRecord{Name: "prod", ID: id(9), Properties: MirrorProperties{}, Switched: true,
			AfterSwitch: &AfterSwitch{Selected: []string{"a.*"}, Acknowledged: map[string]SourceEnds{"b": {id(2), []int64{7}}}}},
		&RemoveMirrorRecord{Name: "prod"},
		NewEraseRecord(model.PartitionID{Topic: id(1), Partition: 2},
			erased.Request{ID: id(3), Ranges: []erased.Range{{First: 5, Last: 5}, {First: 41, Last: 45, Epoch: 7}}}),
		&DropErasedRecord{ID: model.PartitionID{Topic: id(1), Partition: 2}, Floor: erased.Floor{Below: 6, Epoch: 7}},
		&QueuedMoveRecord{ID: model.PartitionID{Topic: id(1), Partition: 2}, Target: []int32{4, 2, 3}},
		&BrokerDefaultsRecord{ID: 1, Epoch: 5, Defaults: []TopicDefault{{"retention.ms", "-1"}}},
		&BrokerEarlyAcksRecord{ID: 1, Epoch: 5, Topics: []model.UUID{id(1), id(2)}},
	}
}

// The bytes on disk must not change unless a version does.
func TestGoldenRecords(t *testing.T) {
	var b strings.Builder
	for _, r := range everyRecord() {
		fmt.Fprintf(&b, "%s\n%s\n", reflect.TypeOf(r).Elem().Name(), hex.Dump(AppendBatch(nil, []Record{r})))
	}
	const name = "testdata/records.hex"
	if *rewrite {
		require.NoError(t, os.WriteFile(name, []byte(b.String()), 0o644))
	}
	want, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, string(want), b.String())
}

func TestRecordsSurviveTheCodec(t *testing.T) {
	all := everyRecord()
	got, err := DecodeBatch(AppendBatch([]byte("kept")[:0], all))
	require.NoError(t, err)
	require.Equal(t, all, got)
	kinds := map[recordKind]bool{}
	for _, r := range all {
		kinds[r.kind()] = true
	}
	for k := range recordKind(255) {
		require.Equal(t, newRecord(k) != nil, kinds[k], "kind %d is in everyRecord", k)
		if r := newRecord(k); r != nil {
			require.Equal(t, k, r.kind())
		}
	}
	got, err = DecodeBatch(AppendBatch(nil, nil))
	require.NoError(t, err)
	require.Empty(t, got)
	require.Equal(t, []byte("kept\x00\x00"), AppendBatch([]byte("kept"), nil), "appends")
}

// A snapshot is written of an image while others read it: the race detector sees a write that changes nothing, too.
func TestWritingTouchesNothing(t *testing.T) {
	all := everyRecord()
	want := AppendBatch(nil, all)
	var writers sync.WaitGroup
	for range 2 {
		writers.Go(func() { require.Equal(t, want, AppendBatch(nil, all)) })
	}
	writers.Wait()
}

// metadata.M8
func TestUnknownIsAnError(t *testing.T) {
	for name, tc := range map[string]struct {
		bytes []byte
		want  string
	}{
		"batch version":  {[]byte{9, 0}, "metadata batch of version 9"},
		"record type":    {[]byte{0, 1, 200, 0, 0}, "record type 200"},
		"record version": {[]byte{0, 1, byte(kindRemoveTopic), 1, 0}, "record type 10 has version 1, this binary reads up to 0"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := DecodeBatch(tc.bytes)
			require.ErrorIs(t, err, ErrUnknownRecord)
			require.ErrorContains(t, err, tc.want)
		})
	}
}

func TestMalformedIsAnError(t *testing.T) {
	good := AppendBatch(nil, everyRecord())
	for cut := range len(good) {
		_, err := DecodeBatch(good[:cut])
		require.Error(t, err, "cut at %d", cut)
	}
	for name, b := range map[string][]byte{
		"empty":              {},
		"bytes behind":       append(good[:len(good):len(good)], 0),
		"too many records":   {0, 200, 1, 1, 0, 0},
		"endless varint":     {0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff},
		"body too long":      {0, 1, byte(kindFeature), 0, 4, 1, 'a', 2, 9},
		"body too short":     {0, 1, byte(kindFeature), 0, 2, 1, 'a'},
		"string too long":    {0, 1, byte(kindCluster), 0, 2, 100, 'a'},
		"boolean 2":          {0, 1, byte(kindBrokerChange), 0, 5, 2, 2, 2, 0, 0},
		"level out of range": {0, 1, byte(kindFeature), 0, 5, 1, 'a', 0x80, 0x80, 0x20},
		"flags unknown":      append([]byte{0, 1, byte(kindPartition), 0, 18}, append(make([]byte, 17), 0x80)...),
		"many list elements": append([]byte{0, 1, byte(kindPartition), 0, 20}, append(make([]byte, 18), 0xff, 0x7f)...),
	} {
		t.Run(name, func(t *testing.T) {
			_, err := DecodeBatch(b)
			require.ErrorIs(t, err, ErrMalformed)
		})
	}
}

// Whatever decodes is applied or refused without a panic, and is written back to the same meaning.
func FuzzDecodeBatch(f *testing.F) {
	f.Add(AppendBatch(nil, everyRecord()))
	for _, r := range everyRecord() {
		f.Add(AppendBatch(nil, []Record{r}))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		records, err := DecodeBatch(b)
		if err != nil {
			return
		}
		again, err := DecodeBatch(AppendBatch(nil, records))
		require.NoError(t, err)
		require.Equal(t, records, again)
		img, d, err := Empty().Apply(records)
		if err == nil {
			require.Same(t, img, d.New)
			restored, _, err := Empty().Apply(collect(img))
			require.NoError(t, err)
			require.Equal(t, dump(img), dump(restored), "metadata.M7")
		}
	})
}

func TestOnlyALossEpochOrARiseRaisesTheVersionOfARecord(t *testing.T) {
	const versionAt = 3 // It follows the batch's version, the count and the kind.
	for version, integrity := range []Integrity{{}, {LossEpoch: 7}, {Rises: []LimitRise{{9, 8, 1 << 40}}, Rebuilt: []Replica{{3, 4}}}} {
		records := []Record{&IntegrityRecord{Integrity: integrity}, &RemoveTopicRecord{}}
		batch := AppendBatch(nil, records)
		require.EqualValues(t, version, batch[versionAt])
		decoded, err := DecodeBatch(batch)
		require.NoError(t, err)
		require.Equal(t, records, decoded)
	}
}
