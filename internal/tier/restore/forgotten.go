package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// maxForgottenNamed bounds the warnings of kbroker health.
const maxForgottenNamed = 10

// forgottenTier is a tier of this cluster that the metadata lack. Nothing deletes it (erase.E1).
type forgottenTier struct {
	id    model.UUID
	topic string
}

// findForgotten reads the manifests of the unknown tiers once. Later calls only drop the tiers that were restored or removed, so
// that clusters which share the store cost nothing more.
func (c *RollbackCheck) findForgotten(ctx context.Context, store objectstore.Store, tiers []model.UUID) error {
	var found []*forgottenTier
	if c.forgotten.Load() != nil {
		found = slices.DeleteFunc(c.stillForgotten(), func(f *forgottenTier) bool { return !slices.Contains(tiers, f.id) })
		c.forgotten.Store(&found)
		return nil
	}
	for _, id := range tiers {
		found = append(found, &forgottenTier{id: id})
	}
	img := c.o.Image()
	found = unknownTo(img, found)
	err := inParallel(ctx, found, func(ctx context.Context, f *forgottenTier) error {
		m, err := firstManifest(ctx, store, f.id)
		if m != nil && !m.Deleted && m.Owner == img.TierStore().Owner {
			f.topic = m.Topic
		}
		return err
	})
	if err != nil {
		return err
	}
	found = slices.DeleteFunc(found, func(f *forgottenTier) bool { return f.topic == "" })
	c.forgotten.Store(&found)
	return nil
}

// unknownTo returns a new slice with the tiers that no topic or deletion explains.
func unknownTo(img *metadata.Image, tiers []*forgottenTier) []*forgottenTier {
	used := map[model.UUID]bool{}
	for t := range img.AllTopics() {
		used[t.ID], used[t.TierID] = true, true
	}
	return slices.DeleteFunc(slices.Clone(tiers), func(f *forgottenTier) bool { return used[f.id] || img.TierDeletion(f.id) != nil })
}

// stillForgotten asks the newest metadata, because a topic may be restored, or this broker may have lagged.
func (c *RollbackCheck) stillForgotten() []*forgottenTier {
	if found := c.forgotten.Load(); found != nil && len(*found) > 0 {
		return unknownTo(c.o.Image(), *found)
	}
	return nil
}

func (c *RollbackCheck) forgottenProblems() (problems []model.Problem) {
	warn := func(format string, args ...any) {
		problems = append(problems, model.Problem{Check: "partitions", Warning: true, Message: fmt.Sprintf(format, args...)})
	}
	found := c.stillForgotten()
	for _, f := range found[:min(len(found), maxForgottenNamed)] {
		subject, rename := "topic", ""
		if c.o.Image().Topic(f.topic) != nil {
			subject, rename = "another topic named", " --as NAME"
		}
		warn("%s %s is only in tiered storage, as after a restore of disks that are older than it. Run kbroker tier restore %s%s, "+
			"or delete %s in the store to give it up", subject, f.topic, f.id, rename, manifest.TopicPrefix(f.id))
	}
	if more := len(found) - maxForgottenNamed; more > 0 {
		warn("%d more topic(s) are only in tiered storage; kbroker tier check lists them as unused", more)
	}
	return problems
}
