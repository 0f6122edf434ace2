package restore

import (
	"context"
	"fmt"
	"time"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// maxRecheckTime is how long an erasure's search waits for the store to confirm what is in its way.
const maxRecheckTime = time.Second

// LooseCopies lists the tiers and partitions that only the store knows, because they may have values that an erasure is about. It asks
// the store only if there were some, which an operator may have removed. c may be nil.
func (c *RollbackCheck) LooseCopies(ctx context.Context) []copies.Loose {
	if c == nil {
		return nil
	}
	before := c.stored.Load()
	if before == nil {
		return []copies.Loose{notCompared}
	}
	if len(before.looseCopies(c.o.Image())) == 0 {
		return nil
	}
	c.recheck.Wake()
	ctx, cancel := context.WithTimeout(ctx, maxRecheckTime)
	defer cancel()
	for c.stored.Load() == before && ctx.Err() == nil {
		loop.Sleep(ctx, maxRecheckTime/50, nil)
	}
	return c.stored.Load().looseCopies(c.o.Image())
}

var notCompared = copies.Loose{Of: copies.AnyTopic, Obstacle: copies.Obstacle{
	Kind: copies.KindTier, What: "the bucket has not been compared with the metadata yet",
	Remedy: "it may hold an earlier tier of this topic, so a receipt needs its answer; if that lasts, see kbroker health",
}}

func (v *inventory) looseCopies(img *metadata.Image) (found []copies.Loose) {
	add := func(s *storedTier, topic, what, remedy string) {
		found = append(found, copies.Loose{
			Of: func(name string, _ model.UUID) bool { return topic == "" || name == topic },
			Obstacle: copies.Obstacle{
				Kind: copies.KindKept, What: manifest.TopicPrefix(s.id) + " in the bucket " + what, Remedy: remedy, NeedsOperator: true,
			},
		})
	}
	const lacking = "is a tier of this topic that the metadata lack"
	cluster := img.TierStore()
	for _, s := range v.unexplained(img) {
		switch t := img.TopicByID(s.id); {
		case !s.read:
			found = append(found, notCompared)
		case s.topic == "" && !s.nameless:
		case t != nil && !t.EverTiered: // The id shows whose records it has, whatever its owner.
			add(s, t.Name, lacking, "do as kbroker health says, and erase the key again")
		case s.nameless:
			add(s, "", "has no manifest that tells its topic", s.remedy(img))
		case s.owner == cluster.Owner, s.owner == cluster.Origin:
			add(s, s.topic, lacking, s.remedy(img))
		}
	}
	for _, t := range v.grown(img) {
		add(t.tier, t.name, "has partitions that the metadata lack", "run "+addPartitions(t)+", and erase the key again")
	}
	return found
}

func (s *storedTier) remedy(img *metadata.Image) string {
	const remove = "remove it if no other cluster uses it"
	if s.fenced || img.TierDeletion(s.id) != nil {
		return "its deletion has left partitions; " + remove
	}
	from := ""
	if !s.nameless && s.owner != img.TierStore().Owner {
		from = " --from " + s.owner.String()
	}
	return fmt.Sprintf("run kbroker tier restore %s%s --as NAME and erase the key there, or %s", s.id, from, remove)
}
