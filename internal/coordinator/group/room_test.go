package group

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestSubscriptionThatExceedsABatchIsRefusedWithTheRemedy(t *testing.T) {
	inLab(t, func(l *lab) {
		names := []string{strings.Repeat("a", 600), strings.Repeat("b", 600)}
		subscribe := func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.SubscribedTopicNames = names }
		l.apply(&metadata.FeatureRecord{Name: metadata.FeatureShareVersion, Level: 1})
		l.log.LimitBatches(1000)
		require.Contains(t, *l.beat("A", 0, "INVALID_REQUEST", subscribe).ErrorMessage, "max.message.bytes")
		shared := l.co.ShareGroupHeartbeat(t.Context(), identity.Caller{},
			&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "s", MemberID: "A", SubscribedTopicNames: names})
		require.Equal(t, "INVALID_REQUEST", code(shared.ErrorCode))
		require.Contains(t, *shared.ErrorMessage, "max.message.bytes")

		l.log.LimitBatches(10_000)
		l.beat("A", 0, "2:", subscribe)
	})
}
