package broker

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// A topic whose log cannot be opened is deleted and created again. The new topic has none of the old records.
func TestATopicMadeAnewBeginsEmptyAlsoWhereTheOldOneWasOffline(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		c.createTopic("t", []int32{1})
		for range 3 {
			n.must("t", "old")
		}
		n.shutDown(false)
		require.NoError(t, vfs.WriteFile(n.fs, filepath.Join("data", "t-0", "not-a-segment.log"), []byte("stray")))
		n.start()
		require.ErrorIs(t, (<-n.produce("t", "x", 1, time.Second)).err, kerr.KafkaStorageError)
		c.deleteTopic("t")
		c.createTopic("t", []int32{1})
		p := <-n.produce("t", "new", 1, time.Second)
		require.NoError(t, p.err)
		require.Zero(t, p.offset)
		time.Sleep(2 * time.Minute)
		entries, err := n.fs.ReadDir("data")
		require.NoError(t, err)
		for _, e := range entries {
			if e.IsDir() {
				require.Equal(t, "t-0", e.Name(), "what was deleted goes from the disk")
			}
		}
	})
}
