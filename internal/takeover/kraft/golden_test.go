package kraft

import (
	"bytes"
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/quota"
	"github.com/kbroker/kbroker/protocol/record"
)

// golden is a controller's folder, which TestRecordKRaftLog of test/takeover has recorded from Apache Kafka.
type golden struct {
	dir           string
	level         int16
	at            Position
	log, snapshot []byte
}

func goldens(t testing.TB) []golden {
	all := []golden{{dir: "testdata/3.9.1", level: 21}, {dir: "testdata/4.4.0", level: 33}}
	require.Equal(t, MaxMetadataVersion, all[len(all)-1].level, "record a metadata log of the latest Kafka release")
	for i := range all {
		g := &all[i]
		snapshots, _, err := List(vfs.OS{}, g.dir)
		require.NoError(t, err)
		g.at = snapshots[len(snapshots)-1]
		g.log, err = os.ReadFile(filepath.Join(g.dir, SegmentName(0)))
		require.NoError(t, err)
		g.snapshot, err = os.ReadFile(filepath.Join(g.dir, SnapshotName(g.at)))
		require.NoError(t, err)
	}
	return all
}

func (g golden) state(t *testing.T) *State {
	s, err := ReadSnapshot("cluster", g.at, g.snapshot)
	require.NoError(t, err)
	return s
}

func decodeAll(t testing.TB, data []byte) (records []Record) {
	for b, err := range record.Split(data) {
		require.NoError(t, err)
		batch, err := DecodeBatch(b)
		require.NoError(t, err)
		records = append(records, batch...)
	}
	return records
}

// content returns the records of an image in a form in which nil and empty lists are equal.
func content(t *testing.T, img *metadata.Image) []metadata.Record {
	records, err := metadata.DecodeBatch(metadata.AppendBatch(nil, slices.Collect(img.Records())))
	require.NoError(t, err)
	return records
}

func TestKafkasRecordsEncodeToTheSameBytes(t *testing.T) { // kraft.K1
	seen := map[string]bool{}
	for _, g := range goldens(t) {
		for b := range record.Split(slices.Concat(g.log, g.snapshot)) {
			records := decodeAll(t, b)
			for raw := range b.Records(record.NewDecoder(maxBatchBytes)) {
				r := records[raw.Offset-b.BaseOffset()]
				key, value := encodeRecord(r, g.level)
				if _, ok := r.(*BrokerRegistrationChange); ok { // Kafka writes the lowest version that holds the change
					value[2] = raw.Value[2]
				}
				require.True(t, bytes.Equal(raw.Key, key))
				require.Equal(t, raw.Value, value, "%s: %T", g.dir, r)
				seen[typeOf(r).name] = true
			}
		}
	}
	for _, c := range rareRecords {
		seen[typeOf(c.record).name] = true
	}
	require.Len(t, seen, 27+5)
}

func TestReplayOfTheLogEqualsKafkasSnapshot(t *testing.T) { // kraft.K4
	for _, g := range goldens(t) {
		s := NewState("cluster")
		for b := range record.Split(g.log) {
			if b.NextOffset() <= g.at.EndOffset {
				_, err := s.Apply(b)
				require.NoError(t, err)
			}
			if s.Applied() == s.Position() { // a restart changes nothing
				var err error
				s, err = Unmarshal(s.Marshal())
				require.NoError(t, err)
			}
		}
		want := g.state(t)
		require.Equal(t, content(t, want.Image()), content(t, s.Image()))
		require.Equal(t, []any{g.at, want.Voters(), want.acls, []int32{101}}, []any{s.Position(), s.Voters(), s.acls, s.Electorate()})
		require.Len(t, s.Controllers(), 1)
		require.True(t, s.Image().UnderKRaft())
	}
}

func TestImageOfKafkasFolder(t *testing.T) {
	for _, g := range goldens(t) {
		s, err := ReadDir(vfs.OS{}, g.dir, "cluster", math.MaxInt64)
		require.NoError(t, err)
		require.Empty(t, Obstacles(s.Facts()))
		img := s.Image()
		require.Equal(t, g.level, img.Feature(metadata.FeatureMetadataVersion))
		require.Equal(t, []any{"rack-2", false, true}, []any{img.Broker(2).Rack, img.Broker(1).Fenced, img.Broker(2).Fenced})
		require.Nil(t, img.Topic("gone"))
		require.Equal(t, map[string]string{"min.insync.replicas": "2"}, img.Config(metadata.ResourceTopic, "kept"))
		require.Positive(t, img.NextProducerID())

		moving := img.Topic("moving").Partitions[0]
		require.Equal(t, [][]int32{{2, 1}, {1}, {2}, {1}}, [][]int32{moving.Replicas, moving.ISR, moving.Adding, moving.Removing})
		require.Equal(t, img.Broker(1).LogDirs[0], moving.Directory(1))
		require.Empty(t, img.Topic("cleared").Partitions[0].ELR)
		if g.level == 33 {
			require.Equal(t, []int32{2}, img.Topic("kept").Partitions[0].ELR)
			require.Len(t, s.Voters(), 1)
		}

		require.Equal(t, []*metadata.ACL{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "kept", PatternType: kmsg.ACLResourcePatternTypePrefixed,
			Principal: "User:kept", Host: "127.0.0.9", Operation: kmsg.ACLOperationWrite, Permission: kmsg.ACLPermissionTypeDeny,
		}}, slices.Collect(img.ACLsFrom("", "")))
		require.True(t, img.SCRAMUser("kept")[0].HasPassword("secret"))
		require.Equal(t, metadata.QuotaLimits{1024}, img.Quotas().Of(metadata.QuotaEntity{User: quota.Name(new("kept")), ClientID: quota.Name(nil)}))
		token := slices.Collect(img.DelegationTokens())[0]
		require.Equal(t, []identity.Principal{identity.User("operator"), identity.User("kept")}, append([]identity.Principal{token.Owner}, token.Renewers...))
		require.IsIncreasing(t, []int64{token.IssueTime, token.ExpiryTime, token.MaxTime})
	}
}

// essence lists a snapshot's records without the orders, ids and records that the translation does not keep.
func essence(t *testing.T, snapshot []byte) (lines []string) {
	for _, r := range decodeAll(t, snapshot) {
		switch r := r.(type) {
		case *RegisterController, *ZKMigrationState, *SnapshotHeader:
			continue
		case *AccessControlEntry:
			clear(r.ID[:])
		case *ClientQuota:
			slices.SortFunc(r.Entity, func(a, b QuotaComponent) int { return strings.Compare(a.Type, b.Type) })
		case *RegisterBroker:
			r.CordonedLogDirs = nil
			slices.SortFunc(r.Features, func(a, b FeatureRange) int { return strings.Compare(a.Name, b.Name) })
		}
		text, err := json.Marshal(r)
		require.NoError(t, err)
		lines = append(lines, typeOf(r).name+string(text))
	}
	slices.Sort(lines)
	return lines
}

func TestSnapshotOfAnAdoptedImageEqualsKafkas(t *testing.T) {
	for _, g := range goldens(t) {
		s := g.state(t)
		img, err := Adopt(s.Image())
		require.NoError(t, err)
		require.False(t, img.UnderKRaft())
		require.NoError(t, img.RequireLevel(metadata.OldestServedLevel, "ACLs"))
		require.Equal(t, g.at.EndOffset, img.NextBrokerEpoch())
		require.Equal(t, essence(t, g.snapshot), essence(t, Snapshot(img, SnapshotOptions{Voters: s.Voters()})))
	}
}
