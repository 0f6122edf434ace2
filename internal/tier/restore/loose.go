package restore

import (
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// LooseCopies lists the tiers that only the store knows, because they may have values that an erasure is about. c may be nil.
func (c *RollbackCheck) LooseCopies() (found []copies.Loose) {
	if c == nil {
		return nil
	}
	if c.forgotten.Load() == nil {
		return []copies.Loose{{Of: copies.AnyTopic, Obstacle: copies.Obstacle{Kind: copies.KindTier,
			What: "the store has not been compared with the metadata since the broker's start", Remedy: "if that lasts, see kbroker health"}}}
	}
	add := func(tier model.UUID, topic string) {
		found = append(found, copies.Loose{Of: func(name string, _ model.UUID) bool { return name == topic }, Obstacle: copies.Obstacle{
			Kind: copies.KindKept, What: manifest.TopicPrefix(tier) + " in the store is a tier of " + topic + " that the metadata lack",
			Remedy: "bring it back as kbroker health says and erase the key there, or remove it", NeedsOperator: true,
		}})
	}
	for id, own := range *c.detached.Load() {
		if t := c.o.Image().TopicByID(id); own && t != nil && !t.EverTiered {
			add(id, t.Name)
		}
	}
	for _, f := range c.stillForgotten() {
		add(f.id, f.topic)
	}
	return found
}
