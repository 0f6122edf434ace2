package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

// The leader of a tiered partition gets its role only after it has compared its log with the tier.
func TestJournalsThatAllReplicasOfATieredTopicHaveLostAreReported(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		s.onTiered(holdUploads)
		s.write(2, 222)
		for _, n := range s.running() {
			n.kill(1, 0)
			for _, path := range n.pathsIn("/data", ".wal") {
				require.NoError(t, vfs.WriteFileAtomic(n.disk, path, nil))
			}
		}
		s.startAll()
		time.Sleep(time.Minute)
		s.awaitHealthSays("the journal of the most complete replica was damaged")
		for _, n := range s.running() {
			require.NotContains(t, string(n.file("/data/"+string(logdir.DoubtfulEnds))), "state 0", "neither reported nor caught up")
		}
	})
}
