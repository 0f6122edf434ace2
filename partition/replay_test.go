package partition

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A start without a high watermark replays the producers from the first segment, although the later snapshots are right.
func TestAReplayTakesNoProducerFromADamagedHeader(t *testing.T) {
	for field, pos := range map[string]int64{"producer id": 49, "producer epoch": 51} {
		t.Run(field, func(t *testing.T) {
			source := history(t)
			b := source.twin(true)
			b.flip(source.part.Segments()[0].LogPath(), pos, 2)
			o := b.options(true)
			o.HighWatermark = 0
			var err error
			b.part, err = Open(t.Context(), o)
			require.NoError(t, err)
			b.scrub()
			b.repairFrom(source)
			b.equals(source)
		})
	}
}
