package remedies

import (
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestRemediesForReplacements(t *testing.T) {
	harness.FollowInTurn(t, prepareAReplacement, chooseAmongBackupsWithOneID, repairForARehearsal, repeatARestore, restoreWhatIsLeft)
}

// The replacement lacks the store at first.
func prepareAReplacement(original *harness.Story) {
	c := harness.StartCluster(original.T, original.Bucket, harness.ThreeCombined, harness.StorySettings)
	s, rehearse := &harness.Story{Cluster: c, Rounds: original.Rounds, Schema: original.Schema, ExtraMarkers: 0}, "tier restore --all --read-only"+original.FromFlag()
	defer s.Close()
	for _, line := range []string{rehearse, "tier backups", "tier take-over"} {
		s.ExpectCommand(1, line, "set remote.log.storage.system.enable", "remote.log.storage.url")
	}
	s.Close()
	s.Settings = original.Settings
	s.StartAll()
	s.MustRun("health --wait 1m")
	time.Sleep(5 * time.Second)
	s.MustRun(rehearse)
	s.Check()
}

func chooseAmongBackupsWithOneID(original *harness.Story) {
	twin := neighbor(original)
	time.Sleep(3 * time.Second)
	twin.Close()
	s, from := original.WithCopyOfBucket().Replacement(), original.FromFlag()
	defer s.Close()
	clusterID := original.Nodes[1].Node.Parts().Metadata.Image().ClusterID()
	refusal := s.ExpectCommand(1, "tier restore --all --from "+clusterID, "2 backups have the cluster id")
	s.Follow(refusal, "tier backups", original.StoreOwner().String())

	s.ExpectCommand(2, "tier restore events --read-only", "--read-only needs --from")
	s.ExpectCommand(1, "tier restore events --read-only"+s.FromFlag(), "--from")
	s.Restore("events --read-only" + from)
	s.ExpectCommand(1, "tier restore state"+from, "or add --read-only")
	s.Restore("state --read-only" + from)
	s.Follow(s.ExpectCommand(1, "tier restore --all"+from, "run that first"), "tier take-over")
	s.Restore("--all" + from)
	s.WriteNext()
	s.Settle()
}

// One rehearsal has the original repair its manifest. For the other, the original is gone.
func repairForARehearsal(original *harness.Story) {
	harness.SpoiledManifests["lost"](original.T, original.Bucket, original.StoredManifest("events"))
	rehearse := "tier restore --all --read-only" + original.FromFlag()
	gone := original.WithCopyOfBucket()
	drill := original.Replacement()
	defer drill.Close()
	drill.ExpectCommand(1, rehearse, "run kbroker tier check on the old cluster")
	original.ExpectCommand(1, "tier check", "kbroker health says what to do")
	original.ExpectFinding(1, "tier-manifest-unusable", "kbroker tier check TOPIC --rewrite-manifests")
	original.MustRun("tier check events --rewrite-manifests")
	drill.MustRun(rehearse)
	drill.Check()
	drill.Close()

	s := gone.Replacement()
	defer s.Close()
	s.Follow(s.ExpectCommand(1, rehearse, "and restore without --read-only"), "tier take-over")
	s.Restore("--all" + original.FromFlag())
	s.WriteNext()
	s.Settle()
}

// A manifest changes before each of the restore's writes, as that of a busy original does. Later it is damaged.
func repeatARestore(original *harness.Story) {
	s, from, m := original.WithCopyOfBucket().Replacement(), original.FromFlag(), original.StoredManifest("events")
	defer s.Close()
	var second atomic.Pointer[string]
	setStoreHook(s.Cluster, func(r memstore.Request) memstore.Fault {
		if r.Op == objectstore.OpPut && r.Key == manifest.Key(m.Partition) {
			m.Generation, m.Nonce = m.Generation+1, model.NewUUID()
			harness.PutInto(s.T, s.Bucket, r.Key, m.Encode())
			if second.Load() == nil {
				_, output := s.CommandLine("tier restore state" + from)
				second.Store(&output)
			}
		}
		return memstore.Fault{}
	})
	s.ExpectCommand(1, "tier restore events"+from, "run the restore again")
	require.Contains(s, *second.Load(), "try again when it has ended")
	setStoreHook(s.Cluster, nil)
	s.Restore("state" + from)

	for _, n := range s.Running() {
		metadata := n.Node.Parts().Metadata
		n.Store.SetHook(func(r memstore.Request) (f memstore.Fault) {
			if r.Key == manifest.Key(m.Partition) && metadata.Image().Topic("events") != nil {
				f.Err = objectstore.ErrUnavailable
			}
			return f
		})
	}
	s.ExpectCommand(0, "tier restore events --timeout 10s"+from, "kbroker health shows whether one is stuck")
	s.AwaitFinding("tier-comparison-waiting", "events-0")
	s.Close()
	s.Each(func(n *harness.Node) error { return n.StartWithBucket(harness.FailingBucket) })
	s.RequireNoEndOffset("events")
	s.EndBucketOutage()
	s.MustRun("health --wait 2m")

	harness.SpoiledManifests["damaged"](s.T, s.Bucket, m)
	s.Follow(s.ExpectCommand(1, "tier restore --all"+from), "tier check events --rewrite-manifests")
	s.Restore("--all" + from)
	s.WriteNext()
	s.Settle()
}

// The bucket lacks the last object of each topic, and all that tells the name of a young one.
func restoreWhatIsLeft(original *harness.Story) {
	original.SetTopicConfigs("state", "min.compaction.lag.ms=3600000")
	rounds := original.Rounds
	inOneUpload(original, func() { original.Write(555) })
	original.CommitOffset("job", "state", 4)
	original.Settle()
	left := original.WithCopyOfBucket()
	left.Rounds = rounds
	loseObjectsWith(left, "k555")
	original.CreateTiered("young", 3, harness.UploadSoon)
	young := original.UploadEach("young", "a=1")[0]
	key := young.Objects[0].Key(young.Partition)
	harness.PutInto(original.T, left.Bucket, key, original.Bucket.Content(key))

	s, from := left.Replacement(), original.FromFlag()
	defer s.Close()
	refusal := s.ExpectCommand(1, "tier restore --all --dry-run"+from, "add --give-up-missing", "restore them by that id with --as NAME")
	s.ExpectCommand(0, "tier restore --all --dry-run --give-up-missing"+from, "see --newest-offsets")
	s.Restore("--all --give-up-missing --newest-offsets" + from)
	require.EqualValues(s, 4, s.CommittedOffset("job", "state").At)
	s.Restore(regexp.MustCompile(`the tier (\S+) has objects`).FindStringSubmatch(refusal)[1] + " --as young" + from)
	require.Equal(s, []string{"0 a=1"}, s.CommittedRecords("young"))
	s.WriteNext()
	s.Settle()
}

func TestRemediesForCopiesOfSchemas(t *testing.T) {
	harness.FollowInTurn(t, copySchemas, copySchemasToFewerBrokers, startTheReplicaWithTheSchemas)
}

func copySchemas(original *harness.Story) {
	s := neighbor(original)
	defer s.Close()
	source, target := original.Nodes[1].Registry(), s.Nodes[11].Registry()
	line, second := "schema copy --from "+source.URL, source.Register("second", 2)
	s.ExpectCommand(2, "schema copy", "want the address of the source: --from URL")
	require.NoError(s, s.Nodes[13].Stop())
	s.MustRun("broker remove 13")
	s.ExpectCommand(1, line+" --timeout 10s", "Start the other brokers", "the same command continues the copy")
	require.NoError(s, s.Nodes[13].Start())

	require.Equal(s, original.Schema, target.Register("second", 2))
	s.ExpectCommand(1, line, "delete it there permanently, and copy with --force")
	s.MustRun("schema delete second@1 --permanent")
	s.ExpectCommand(0, line+" --force", "verified 2 versions")
	target.Register("second", 3)
	s.ExpectCommand(1, line, "delete it there, unless clients use the target already")
	s.MustRun("schema delete second@2")
	s.ExpectCommand(0, line, "verified 2 versions")

	s.CrashAll()
	s.MustRun("health --wait 1m")
	for _, n := range slices.Concat(original.Running(), s.Running()) {
		n.Registry().WantSchema(original.Schema, 1)
		n.Registry().WantSchema(second, 2)
	}
	require.Equal(s, original.MustRun("schema show second"), s.MustRun("schema show second"))
}

func copySchemasToFewerBrokers(original *harness.Story) {
	const factor = "schema.registry.topic.replication.factor"

	s := neighbor(original)
	defer s.Close()
	require.NoError(s, s.Nodes[13].Stop())
	s.MustRun("broker remove 13")
	line := "schema copy --from " + original.Nodes[1].Registry().URL
	s.ExpectCommand(1, line+" --timeout 10s", "or lower "+factor)
	s.Nodes[11].Restart(factor + "=2")
	s.Nodes[12].Restart(factor + "=2")
	s.ExpectCommand(0, line, "verified 2 versions")
	for _, n := range s.Running() {
		n.Registry().WantSchema(original.Schema, 1)
	}
}

func startTheReplicaWithTheSchemas(s *harness.Story) {
	s.RestartAllWith("schema.registry.topic.replication.factor=1")
	s.MustRun("topic alter _schemas --config min.insync.replicas=1")
	s.MustRun("reassign start _schemas:0=2")
	require.NoError(s, s.Nodes[2].Stop())
	require.NoError(s, s.Nodes[1].Stop())
	require.NoError(s, s.Nodes[1].Start())
	_, refusal := s.CommandLine("schema list --registry " + s.Nodes[1].Registry().URL)
	require.Contains(s, refusal, "run 'kbroker health'")
	s.AwaitFinding("schemas-topic-unreadable", "kbroker topic describe _schemas")
	require.Contains(s, strings.ToLower(s.MustRun("topic describe _schemas")), "offline")
	require.NoError(s, s.Nodes[2].Start())
	s.MustRun("health --wait 1m")
	s.Nodes[1].Registry().WantSchema(s.Schema, 1)
}
