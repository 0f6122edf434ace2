package erasure

import (
	"context"
	"fmt"
	"time"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/metadata"
)

func wasTierOf(d *metadata.TierDeletion, t *metadata.Topic) bool {
	return d.TopicID == t.ID || d.Topic == t.Name
}

// formerTiers names the tiers that the topic has left, and those of deleted topics with its name.
func formerTiers(img *metadata.Image, t *metadata.Topic) (found []copies.Obstacle) {
	for d := range img.TierDeletions() {
		if d.Phase == metadata.TierFenced || !wasTierOf(d, t) {
			continue
		}
		o := copies.Obstacle{Kind: copies.KindTier, Broker: copies.None, Partition: copies.None,
			What: fmt.Sprintf("the former tier %s is being deleted", d.ID), Remedy: seeHealth}
		if d.Phase == metadata.TierKept {
			o.What = fmt.Sprintf("the former tier %s is kept for remote.log.delete.delay.ms", d.ID)
			o.Remedy = "it goes at " + time.UnixMilli(d.Due).UTC().Format(time.RFC3339)
		}
		found = append(found, o)
	}
	return found
}

// addLateWrites searches the former tiers that are deleted. That proves something only after all brokers have said that no upload is on
// its way (erasure.E6).
func (s *Service) addLateWrites(ctx context.Context, img *metadata.Image, surveys []*survey, hurry bool) {
	if s.o.SweepFenced == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	for _, v := range surveys {
		for d := range img.TierDeletions() {
			if len(v.general) > 0 || !wasTierOf(d, v.topic) {
				continue
			}
			var round int64
			s.update(v.topic, func(w *watch) { round = w.disturbed })
			left, err := s.o.SweepFenced(ctx, d, round, hurry)
			if err != nil {
				left = []copies.Leftover{{Obstacle: copies.Obstacle{Kind: copies.KindTier,
					What: fmt.Sprintf("the former tier %s has not been searched for late uploads yet: %v", d.ID, err), Remedy: seeHealth}}}
			}
			for _, l := range left {
				l.Broker, l.Partition = copies.None, copies.None
				v.general = append(v.general, l.Obstacle)
			}
		}
	}
}
