package replication

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

func TestOnlyATruncationBelowTheHighWatermarkIsALoss(t *testing.T) {
	answers := []func(*kmsg.FetchResponseTopicPartition){
		func(a *kmsg.FetchResponseTopicPartition) { a.DivergingEpoch.Epoch, a.DivergingEpoch.EndOffset = 0, 3 },
		func(a *kmsg.FetchResponseTopicPartition) { a.ErrorCode = kerr.OffsetOutOfRange.Code },
	}
	for _, answer := range answers {
		for highWatermark, want := range map[int64][]int64{3: nil, 4: {3, 4}} {
			following(t, 1, func(l *leader) {
				var lost []int64
				l.fetchers.o.CommittedTruncated = func(_ model.TopicPartition, from, to int64) { lost = append(lost, from, to) }
				l.end = 3
				l.hold(5)
				l.logs[0].log.SetHighWatermark(highWatermark)
				l.answer(about(0, answer))
				if want != nil {
					l.answerCheck(private.CheckResponse{})
					l.answer(about(0, answer))
				}
				l.next()
				require.Equal(t, want, lost)
			})
		}
	}
}
