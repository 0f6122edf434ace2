package storage

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// compactOnlyLeader leaves t without compaction, after only broker 2 has compacted the records.
func compactOnlyLeader(c *harness.Cluster, records ...string) {
	c.SetTopicConfigs("t", "cleanup.policy=compact")
	writePlainly(c, records...)
	require.NoError(c, c.Nodes[3].Stop())
	c.CommandLine("compaction run t")
	c.Await("the pass", func() bool {
		return !strings.Contains(c.ServedBy(c.Nodes[2]), harness.MarkedValue)
	})
	c.SetTopicConfigs("t", "cleanup.policy=delete")
	require.NoError(c, c.Nodes[3].Start())
	c.AwaitInSync()
	c.Await("the old value on the follower", func() bool {
		return strings.Contains(c.ServedBy(c.Nodes[3]), harness.MarkedValue)
	})
}

func TestNoRecordIsErasedWhileCompactionHasLeftReplicasDifferent(t *testing.T) {
	withErasableTopic(t, func(c *harness.Cluster) {
		compactOnlyLeader(c, "bob=1", "alice="+harness.MarkedValue, "alice=new", "carol=1")
		const cause = "broker 2 and broker 3 with different records, first at offset 1"
		refusal := c.ExpectCommand(2, "record erase t --key alice"+forReceipt, cause, "records from offset 4 on")
		c.ExpectCommand(2, "record erase t"+byMarkedText+forReceipt, cause)
		c.ExpectCommand(4, "key erase --topics t dave"+forReceipt, cause)

		// The command of an older release does not ask for a comparison.
		eraser, done := newEraser(c.Client())
		defer done()
		err := eraser.Erase(c.Context(), "t", erasableTopic(c).ID, 0, []erased.Range{{First: 2, Last: 2}}, "")
		require.ErrorIs(c, err, kerr.PolicyViolation)
		require.ErrorContains(c, err, cause)
		require.Zero(c, erasableTopic(c).Erased(0).Count())

		writePlainly(c, "poison=1")
		eraseRecords(c, 0, "t --offset 0:4")

		steps := regexp.MustCompile(`'kbroker (reassign [^']*)'`).FindAllStringSubmatch(refusal, -1)
		require.Len(c, steps, 2)
		for _, step := range steps {
			c.ExpectCommand(0, step[1])
		}
		rc, text := eraseRecords(c, 0, "t --key alice")
		require.True(c, rc.Complete)
		require.Empty(c, c.PlacesOfMarked())
		require.Equal(c, c.ServedBy(c.Nodes[2]), c.ServedBy(c.Nodes[3]))
		c.ExpectCommand(0, "record verify --key alice "+fileWith(c, text), "no record is left")
	})
}

func TestKeyEraseServesATopicWhoseReplicasDiffer(t *testing.T) {
	withErasableTopic(t, func(c *harness.Cluster) {
		compactOnlyLeader(c, "alice="+harness.MarkedValue, "alice=new", "carol=1")
		c.SetTopicConfigs("t", "cleanup.policy=compact")
		c.ExpectCommand(0, "key erase t alice"+forReceipt)
		require.Empty(c, c.PlacesOfMarked())
	})
}

func TestASearchIsNotVerifiedWhileReplicasDiffer(t *testing.T) {
	withErasableTopic(t, func(c *harness.Cluster) {
		writePlainly(c, "bob=1", "alice="+harness.MarkedValue)
		_, text := eraseRecords(c, 0, "t"+byMarkedText)
		compactOnlyLeader(c, "alice="+harness.MarkedValue, "alice=new")
		verify := "record verify --timeout 10m " + fileWith(c, text)
		c.ExpectCommand(0, verify, "holds")
		c.ExpectCommand(4, verify+byMarkedText, "first at offset 2")

		c.SetTopicConfigs("t", "cleanup.policy=compact")
		c.Follow(c.ExpectCommand(4, verify+byMarkedText), "compaction run t --wait")
		c.ExpectCommand(0, verify+byMarkedText, "no record is left")
	})
}

func TestEquallyCompactedReplicasAreErasedUnlessOneIsAway(t *testing.T) {
	withErasableTopic(t, func(c *harness.Cluster) {
		c.SetTopicConfigs("t", "cleanup.policy=compact")
		var records []string
		for i := range 60_000 { // The survivors need two pages.
			records = append(records, fmt.Sprint(i/2, "=", i))
		}
		writePlainly(c, records...)
		c.ExpectCommand(0, "compaction run t --wait --timeout 10m")
		c.SetTopicConfigs("t", "cleanup.policy=delete")
		require.NoError(c, c.Nodes[3].Stop())
		c.ExpectCommand(2, "record erase t --offset 0:1 --yes", "broker 3: it is down")
		require.NoError(c, c.Nodes[3].Start())
		c.AwaitInSync()
		rc, _ := eraseRecords(c, 0, "t --offset 0:1")
		require.True(c, rc.Complete)
	})
}

func TestNoReceiptIfTheOnlyCompactedReplicaWasAwayDuringTheSearch(t *testing.T) {
	withErasableTopic(t, func(c *harness.Cluster) {
		compactOnlyLeader(c, "alice="+harness.MarkedValue, "alice=new", "carol=1")
		require.NoError(c, c.Nodes[2].Stop())
		started := make(chan error, 1)
		time.AfterFunc(time.Minute, func() { started <- c.Nodes[2].Start() })
		rc, _ := eraseRecords(c, 4, "t --offset 0:1", "with different records, first at offset 0")
		require.NoError(c, <-started)
		require.False(c, rc.Complete)
	})
}

func TestDisksAreComparedWithACompactedTier(t *testing.T) {
	withErasableTier(t, "cleanup.policy=compact local.retention.ms=-2 local.retention.bytes=-2", func(c *harness.Cluster) {
		c.PutAndWait(time.Minute, "alice=old", "alice=new", "bob=1")
		absent := c.OtherBroker()
		writePlainly(c, "carol="+harness.MarkedValue, "carol=new")
		require.NoError(c, absent.Stop())
		c.PutAndWait(time.Minute, "dave=1")
		require.NotContains(c, c.InBucket("t"), harness.MarkedValue)
		c.SetTopicConfigs("t", "cleanup.policy=delete")
		require.NoError(c, absent.Start())
		c.AwaitInSync()
		c.ExpectCommand(2, "record erase t --key carol"+forReceipt, "with different records, first at offset 3")

		c.SetTopicConfigs("t", "local.retention.ms=1000", "segment.ms=1000")
		c.PutAndWait(10*time.Minute, "erin=1")
		rc, _ := eraseRecords(c, 0, "t --key carol")
		require.True(c, rc.Complete)
		require.Empty(c, c.PlacesOfMarked())
	})
}
