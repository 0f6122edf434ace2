package api

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/private"
)

func TestRightsOfRepairs(t *testing.T) {
	w := newWorld(t)
	w.imageLine(t, []string{"broker", "1"})
	w.imageLine(t, []string{"topic", "a"})
	id := w.image.Topic("a").ID
	needs := func(req kmsg.Request) string { return neededRights(t, w, directly, w.Table().Find(req.Key()), req) }

	for _, req := range []*kmsg.FetchRequest{(&private.RangeRequest{TopicID: id, To: 1}).Fetch(), (&private.CheckRequest{TopicID: id}).Fetch()} {
		require.Equal(t, "CLUSTER_ACTION CLUSTER else CLUSTER_AUTHORIZATION_FAILED", needs(req))
	}
	require.Contains(t, needs(&private.ScrubRequest{TopicIDs: [][16]byte{id}, AcceptLoss: true}), "DELETE TOPIC else TOPIC_AUTHORIZATION_FAILED")
	require.NotContains(t, needs(&private.ScrubRequest{TopicIDs: [][16]byte{id}}), "TOPIC")
}
