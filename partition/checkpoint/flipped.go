package checkpoint

import (
	"math/bits"
	"path/filepath"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

// IsFlippedTopicID reports whether the topic id file of a partition differs in exactly one bit from what WriteTopicID writes for id.
// Topic ids are random, so another topic's is never that close.
func IsFlippedTopicID(fsys vfs.FS, dir string, id model.UUID) bool {
	want := formatTopicID(id)
	text, err := vfs.ReadFile(fsys, filepath.Join(dir, TopicIDFile))
	if err != nil || len(text) != len(want) {
		return false
	}
	flipped := 0
	for i := range text {
		flipped += bits.OnesCount8(text[i] ^ want[i])
	}
	return flipped == 1
}
