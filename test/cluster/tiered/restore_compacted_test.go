package tiered

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestRestoreBringsSchemasBackAndGivesNoIDTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := harness.NewClusterOnBucket(t, harness.NewBucket(), 1, harness.WithRegistry)
		defer a.Close()
		kept := a.Nodes[1].Registry().Register("s", 1)
		a.AwaitUploaded(model.SchemasTopic, 1)
		a.SetStoreAway(true)
		lost := a.Nodes[1].Registry().Register("s", 2)
		from := a.LoseAfterBackup()

		b := harness.NewClusterOnBucket(t, a.Bucket, 2, harness.WithRegistry)
		defer b.Close()
		b.Restore("--all" + from)
		for _, n := range b.Running() {
			n.Registry().WantSchema(kept, 1)
			require.Equal(t, kept, n.Registry().Register("s", 1))
			require.Greater(t, n.Registry().Register("s", 3), lost)
		}
	})
}
