package backup

import (
	"crypto/sha256"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// maxRestores bounds how many deletions and restores of one topic are traced.
const maxRestores = 100

// Restorable reports whether a deletion keeps the tier of a deleted topic. A tier that its topic has left is kept only for backups of
// the disks. d may be nil.
func Restorable(img *metadata.Image, d *metadata.TierDeletion) bool {
	return d != nil && d.Phase == metadata.TierKept && img.TopicByID(d.TopicID) == nil
}

// RestoredID returns the id that a topic gets if a restore cannot keep the one that it had.
func RestoredID(owner, topic model.UUID) model.UUID {
	sum := sha256.Sum256(slices.Concat(owner[:], topic[:]))
	sum[0] &= 0x7f // Its text must not begin with a dash.
	return model.UUID(sum[:16])
}

// Undoes reports whether the topic was restored after a deletion, which only metadata that were put back can still have.
func (t *Topic) Undoes(owner model.UUID, d *metadata.TierDeletion) bool {
	if t.TierID != d.ID || t.ID == d.TopicID {
		return false
	}
	id := d.TopicID
	for i := 0; i < maxRestores && id != t.ID; i++ {
		id = RestoredID(owner, id)
	}
	return id == t.ID
}
