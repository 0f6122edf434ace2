package offsets

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

// Earlier releases decode offsets with kmsg.
func TestReadingIsStoredInEveryVersionAndOtherDecodersSkipIt(t *testing.T) {
	for _, version := range []int16{1, 3, 4} {
		v := Value{Offset: 7, LeaderEpoch: 2, Metadata: "m", CommitMs: 9, ExpireMs: NoExpiry, TopicID: model.UUID{1}}
		var without, with kmsg.OffsetCommitValue
		plain := v.Record(Key{}, kind.ValueVersions{Offset: version}).Value
		require.NoError(t, without.ReadFrom(plain))
		v.Reading = &coord.Reading{BeganMs: 1 << 62, CheckedMs: 2, MissedMs: 3, MissedFrom: 4, LateMs: 5, LateFrom: 6,
			Floor: 7, RewoundMs: 8, RewoundFrom: 9, Doubtful: version == 3, Resumed: version == 4}
		value := v.Record(Key{}, kind.ValueVersions{Offset: version}).Value
		require.NoError(t, with.ReadFrom(value))
		with.UnknownTags = kmsg.Tags{}
		require.Equal(t, without, with)

		got, err := DecodeValue(value)
		require.NoError(t, err)
		require.Equal(t, []any{v.Reading, model.UUID(with.TopicID)}, []any{got.Reading, got.TopicID})
		for n := range len(plain) {
			_, err := DecodeValue(value[:n])
			require.Error(t, err, "%d bytes of version %d", n, version)
		}
	}
}
