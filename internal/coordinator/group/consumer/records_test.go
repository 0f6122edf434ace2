package consumer

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/coordtest"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// Apache Kafka 4.4.0 wrote the log while it answered the script consumer-groups of test/compat/diff. Each record is replayed
// and then written again from the state.
func TestRecordsAreKafkasByteForByte(t *testing.T) {
	log, err := os.ReadFile("../testdata/kafka-4.4.0-consumer-groups.log")
	require.NoError(t, err)
	groups, seen := New(&kind.Env{}, &modern.Stats{}).(*Groups), map[int16]bool{}
	for _, r := range coordtest.Records(t, log) {
		key := kbin.Reader{Src: r.Key}
		recordType, id, name := key.Int16(), key.String(), key.String()
		if !groups.Owns(recordType) {
			continue
		}
		seen[recordType] = true
		require.Equal(t, r.Key, newGroup(nil, id).Tombstone(recordType, name).Key)
		for n := range len(r.Value) {
			_, err := New(&kind.Env{}, &modern.Stats{}).Replay(coordinator.Position{}, coordinator.Record{Key: r.Key, Value: r.Value[:n]})
			require.ErrorIs(t, err, coordinator.ErrRecord, "type %d cut to %d bytes", recordType, n)
		}
		_, err := groups.Replay(coordinator.Position{}, r)
		if require.NoError(t, err); r.Value != nil {
			require.Equal(t, r.Value, groups.Table[id].rewrite(t, recordType, name, r.Value), "type %d", recordType)
		}
	}
	require.Equal(t, []int16{3, 4, 5, 6, 7, 8, 16}, lists.SortedKeys(seen))
	require.Equal(t, []string{"idle", "regex"}, lists.SortedKeys(groups.Table))
}

func (g *group) rewrite(t *testing.T, recordType int16, name string, original []byte) []byte {
	r, err := g.Change(time.Time{}, func() error {
		switch m, types := g.Members[name], schema.Types; recordType {
		case types.Metadata:
			g.SetMetadata("copy", m.Metadata)
		case types.Target:
			g.SetTarget(name, m.Target)
		case types.Current:
			g.SetCurrent(name, m.Current)
		case types.TargetEpoch: // The time follows the version, the epoch and the head of its tag.
			g.SealTarget((&kbin.Reader{Src: original[min(9, len(original)):]}).Int64())
		case groupRecord:
			g.Write(recordType, "", (&groupValue{g.Epoch, g.topicsHash}).layout)
		case regexRecord:
			var v regexValue
			require.NoError(t, coordinator.DecodeValue(original, v.layout))
			g.Write(recordType, name, (&regexValue{g.matches[name], v.imageOffset, v.atMs}).layout)
		}
		return nil
	})
	require.NoError(t, err)
	return r.Records[0].Value
}
