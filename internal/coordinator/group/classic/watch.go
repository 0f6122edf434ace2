package classic

import (
	"maps"

	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
	"github.com/kbroker/kbroker/internal/metadata"
)

// topicWatch stands in for a leader that does not know its role (classic.G10). Only the leader of a classic group asks for a
// rebalance when the subscribed topics change, so new partitions would otherwise have no owner.
type topicWatch struct {
	// hash summarizes the subscribed topics as of image.
	hash  int64
	image *metadata.Image
}

// watchTopics makes the coordinator watch the subscribed topics until the next rebalance.
func (g *group) watchTopics(img *metadata.Image) {
	if g.watch == nil {
		g.watch = &topicWatch{hash: modern.HashTopics(img, maps.Keys(g.subscribed)), image: img}
	}
}

// topicsChanged reports whether a watched topic was created, deleted or enlarged.
func (s *Groups) topicsChanged(g *group) bool {
	if g.watch == nil {
		return false
	}
	img := s.env.Image()
	if img == g.watch.image {
		return false
	}
	g.watch.image = img
	return modern.HashTopics(img, maps.Keys(g.subscribed)) != g.watch.hash
}
