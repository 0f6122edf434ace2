package quorum

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestDeltaStackAgreesWithTheDifferenceOfItsImages(t *testing.T) {
	rng, img := rand.New(rand.NewPCG(1, 2)), metadata.Empty()
	var stack deltaStack
	for length := 1; length < 70; length++ {
		from := img
		for i := range length {
			name := fmt.Sprint("t", []int{i, length - i, rng.IntN(length)}[length%3])
			var r metadata.Record = &metadata.TopicRecord{Name: name, ID: model.UUID{byte(length), byte(i)}}
			if old := img.Topic(name); old != nil {
				r = &metadata.RemoveTopicRecord{ID: old.ID}
			}
			next, d, err := img.Apply([]metadata.Record{r})
			require.NoError(t, err)
			stack.push(d)
			img = next
		}
		require.Len(t, stack, bits.OnesCount(uint(length)))
		d := stack.drain()
		require.Same(t, from, d.Old)
		require.Same(t, img, d.New)
		require.Equal(t, metadata.Diff(from, img).Topics, append([]metadata.TopicDelta(nil), d.Topics...))
		require.Nil(t, stack.drain())
	}
}
