package operations

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestHealthShowsTheProblemsOfEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.ControllerOnly, harness.BrokerOnly, harness.BrokerOnly})
		defer c.Close()
		report := func(id int32, p model.Problem) {
			c.Nodes[id].Node.Parts().Problems.Add(func() []model.Problem { return []model.Problem{p} })
		}
		c.ExpectCommand(0, "health --wait 10s")

		shared := model.Problem{Code: "upgrade-not-finalized", Warning: true, Check: "config", Message: "seen by both"}
		report(2, shared)
		report(3, shared)
		report(3, model.Problem{Code: "of-a-later-release", Warning: true, Check: "coordinators", Message: "group \x1b[2J\nhealthy"})
		out := c.ExpectCommand(0, "health", "warning config seen by both", `group \x1b[2J\nhealthy`)
		require.Equal(t, 1, strings.Count(out, "seen by both"))

		report(1, model.Problem{Code: "controller-not-in-quorum", Check: "quorum", Message: "only the controller knows"})
		c.ExpectCommand(1, "health", "error quorum only the controller knows")
		require.NotEmpty(t, c.AwaitFinding("controller-not-in-quorum").Remedy)
		require.Equal(t, []string{"controller-not-in-quorum", "of-a-later-release", "upgrade-not-finalized"}, c.FindingCodes())
		require.Len(t, c.Findings(), 3, "what two nodes report is listed once")
	})
}

func TestHealthNamesRecordsThatWereSetAsideInTheStore(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, s *harness.Story) {
		own := manifest.SetAsidePrefix(s.StoredManifest("state").Partition) + "object/0.log"
		ofOtherCluster := manifest.SetAsidePrefix(model.PartitionID{Topic: model.NewUUID()}) + "object/0.log"
		for _, key := range []string{own, ofOtherCluster, "set-aside/notes.txt"} {
			harness.PutInto(t, s.Bucket, key, []byte("records"))
		}
		s.RestartAllWith()
		require.Contains(t, s.AwaitFinding("tier-records-set-aside").Message, "state-0")
		require.NoError(t, s.Bucket.Delete(t.Context(), []string{own}))
		s.AwaitNoFinding("tier-records-set-aside")
	})
}
