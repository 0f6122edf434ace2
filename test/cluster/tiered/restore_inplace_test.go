package tiered

import (
	"net/http"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

const registerWithoutStore = "config alter broker default --set schema.registry.wait.for.tier=false"

// putBackWithoutStore starts disks that lack a schema which the tier has, and returns its id.
func putBackWithoutStore(s *harness.Story) (restored *harness.Story, id int) {
	restored = s.BackUp()
	s.AwaitInSync()
	id = s.Nodes[1].Registry().Register("later", 2)
	time.Sleep(3 * time.Second)
	s.LoseAfterBackup()
	restored.StartInOutage()
	restored.AwaitInSync()
	return restored, id
}

func TestRestoreInPlaceChangesNoSchemaUntilTheStoreAnswers(t *testing.T) {
	for name, interval := range map[string]string{"the id is saved": "1000", "only the tier has the id": "3600000"} {
		t.Run(name, func(t *testing.T) {
			harness.RunStory(t, func(t *testing.T, original *harness.Story) {
				original.ExpectCommand(0, "config alter broker default --set remote.log.backup.interval.ms="+interval)
				s, later := putBackWithoutStore(original)
				defer s.Close()
				s.Write(1)
				for _, n := range s.Running() {
					require.Equal(t, s.Schema, n.Registry().Register("s", 1))
					require.Contains(t, n.Registry().Want(http.StatusServiceUnavailable, "POST /subjects/new/versions", harness.SchemaRequest(3)), registerWithoutStore)
				}
				s.SetStoreAway(false)
				r, id := s.Nodes[1].Registry(), 0
				s.Await("a new schema", func() bool {
					status, answer := r.Do(http.MethodPost, "/subjects/new/versions", harness.SchemaRequest(3))
					if status == http.StatusOK {
						id = harness.IDIn(answer)
					}
					return id != 0
				})
				r.WantSchema(later, 2)
				r.WantSchema(id, 3)
				s.Settle()
			})
		})
	}
}

// Dynamic keys: schema.registry.wait.for.tier
func TestRestoreInPlaceSkipsSchemaIDsIfItMayNotWait(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		s, later := putBackWithoutStore(original)
		defer s.Close()
		s.ExpectCommand(0, registerWithoutStore)
		r := s.Nodes[1].Registry()
		id := r.Register("new", 3)
		require.Greater(t, id, later)
		require.Equal(t, id+1, r.Register("next", 4), "ids are skipped once")
		s.SetStoreAway(false)
		s.AwaitFinding("tier-conflict")
		r.WantSchema(id, 3)
		s.ExpectCommand(0, "tier take-over --keep tier")
		time.Sleep(5 * time.Second)
		r.WantSchema(later, 2)
		require.Positive(t, s.SetAsideWith(`"subject":"next"`))
		require.Greater(t, r.Register("last", 5), id+1)
	})
}

func TestRestoreInPlaceNamesTheTopicsThatOnlyTheStoreHas(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		original := &harness.Story{Cluster: harness.NewTieredCluster(t, harness.ThreeCombined, harness.StorySettings...)}
		defer original.Close()
		original.CreateTiered("old", 3, harness.UploadSoon)
		s := original.BackUp()
		defer s.Close()
		original.AwaitInSync()
		prefixes := map[string]string{}
		for _, topic := range []string{"later", "taken", "unwanted", "deleted"} {
			original.CreateTiered(topic, 3, harness.UploadSoon)
			original.AppendRecords(topic, topic+"=1")
			original.AwaitUploaded(topic, 1)
			prefixes[topic] = manifest.TopicPrefix(original.StoredManifest(topic).Partition.Topic)
		}
		original.ExpectCommand(0, "topic delete deleted")
		schema := original.Nodes[1].Registry().Register("s", 1)
		time.Sleep(15 * time.Second)
		original.LoseAfterBackup()
		objects := s.Bucket.Keys(manifest.TopicsPrefix)

		s.StartAll()
		s.AwaitInSync()
		s.ExpectFinding(0, "topic-only-in-tier", "topic later", "delete "+prefixes["unwanted"])
		r := s.Nodes[1].Registry()
		require.Contains(t, r.Want(http.StatusServiceUnavailable, "POST /subjects/new/versions", harness.SchemaRequest(2)), "only in tiered storage")
		s.CreateTiered("later", 3, harness.UploadSoon)
		s.ExpectCommand(0, "topic delete later")
		s.CreateTopic("taken", 1, 3)
		s.CrashAll() // The saved metadata no longer have the topics.
		time.Sleep(time.Minute)
		require.Subset(t, s.Bucket.Keys(manifest.TopicsPrefix), objects)

		require.NoError(t, s.Bucket.Delete(t.Context(), s.Bucket.Keys(prefixes["unwanted"])))
		time.Sleep(5 * time.Second)
		remedies := regexp.MustCompile(`kbroker (tier restore \S+( --as NAME)?),`).FindAllStringSubmatch(s.ExpectCommand(0, "health"), -1)
		require.Len(t, remedies, 3)
		for _, remedy := range remedies {
			s.ExpectCommand(0, remedy[1])
		}
		s.AwaitInSync()
		require.Equal(t, []string{"0 later=1"}, s.CommittedRecords("later"))
		require.Equal(t, []string{"0 taken=1"}, s.CommittedRecords("NAME"))
		r.WantSchema(schema, 1)
		require.Greater(t, r.Register("new", 2), schema)
		s.ExpectHealthyWithout("topic-only-in-tier")
	})
}

// The log is shorter than the tier, and a restart makes its leader forget which records it has taken without the store.
func TestRestoreInPlaceKeepsRecordsBelowTheEndOfTheTier(t *testing.T) {
	for name, expired := range map[string]bool{"the tier has those offsets": false, "the tier begins above them": true} {
		t.Run(name, func(t *testing.T) {
			harness.RunStory(t, func(t *testing.T, original *harness.Story) {
				s := original.BackUp()
				defer s.Close()
				original.Write(111, 112)
				original.Settle()
				if expired {
					original.ExpectCommand(0, "topic delete-records events:0 --all --execute")
				}
				original.BackUp() // It raises the leader epochs.
				original.Write(113)
				time.Sleep(10 * time.Second)
				want := original.StoredManifest("events").Objects
				original.Close()

				s.StartInOutage("auto.leader.rebalance.enable=false")
				s.Write(222)
				s.SetStoreAway(false)
				time.Sleep(20 * time.Second)
				for _, n := range s.Running() {
					n.AwaitTier("events", "the new records", func(st tier.Status) bool { return st.LocalStart < st.LogEnd })
				}
				s.Close()
				s.StartAll()
				time.Sleep(20 * time.Second)
				s.ExpectFinding(1, "tier-conflict")
				s.ExpectCommand(0, "tier take-over --keep tier")
				time.Sleep(5 * time.Second)
				require.Equal(t, want, s.StoredManifest("events").Objects)
				require.Equal(t, len(harness.TieredOfStory), s.SetAsideWith("k222"))
			})
		})
	}
}

// The log is longer than the tier, which has no batch left to compare. The store returns only after another restart.
func TestRestoreInPlaceSeesAConflictWithAnEmptyTier(t *testing.T) {
	for name, c := range map[string]struct {
		replicas      int16
		originalSkips bool
	}{
		"a stop": {replicas: 3}, "a crash": {replicas: 1},
		"a stop below the tier's epoch": {replicas: 3, originalSkips: true}, "a crash below it": {replicas: 1, originalSkips: true},
	} {
		t.Run(name, func(t *testing.T) {
			harness.RunStory(t, func(t *testing.T, original *harness.Story) {
				original.CreateTiered("t", c.replicas, harness.UploadSoon, "min.insync.replicas=1")
				original.AppendRecords("t", "a=0")
				s := original.BackUp()
				defer s.Close()
				original.BackUp() // It raises the leader epochs.
				original.AwaitInSync()
				for range 2 {
					if c.originalSkips {
						original.Close()
						original.StartInOutage()
					}
					original.AppendRecords("t", "b=1")
				}
				original.SetStoreAway(false)
				original.AwaitUploaded("t", 3)
				original.ExpectCommand(0, "topic delete-records t:0 --all --execute")
				time.Sleep(10 * time.Second)
				original.Close()

				s.StartInOutage()
				s.AppendRecords("t", "c=1", "d=2", "e=3")
				if c.replicas == 1 {
					s.Leader("t", 0).Kill(1, 100)
				}
				s.Close()
				s.SetStoreAway(false)
				s.StartAll()
				time.Sleep(30 * time.Second)
				require.Equal(t, []string{"0 a=0", "1 c=1", "2 d=2", "3 e=3"}, s.CommittedRecords("t"))
				health := s.ExpectFinding(1, "tier-conflict", "kbroker tier take-over --dry-run")
				require.NotContains(t, health, tier.ErrNotLeader.Error())
				_, choices := s.CommandLine("tier take-over --dry-run")
				require.Contains(t, choices, "--keep log is impossible")
				s.ExpectCommand(0, "tier take-over --keep tier")
				time.Sleep(5 * time.Second)
				s.ExpectFinding(0, "records-set-aside", ".truncated.log")
			})
		})
	}
}

func TestRestoreInPlaceSetsALogAsideThatEndsBelowTheTier(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		original.CreateTiered("t", 3, harness.UploadSoon)
		original.AppendRecords("t", "early=0")
		s := original.BackUp()
		defer s.Close()
		original.AppendRecords("t", "b=1")
		original.AwaitUploaded("t", 2)
		original.ExpectCommand(0, "topic delete-records t:0 --all --execute")
		time.Sleep(10 * time.Second)
		original.Close()

		for _, n := range s.Nodes { // The high watermarks lag, as after a crash.
			require.NoError(t, n.Disk.Remove("/data/replication-offset-checkpoint"))
		}
		s.StartAll()
		s.AppendRecords("t", "c=2")
		require.Equal(t, []string{"2 c=2"}, s.ServesFrom(s.Leader("t", 0), "t", kgo.ReadCommitted(), 2).Records)
		require.Equal(t, 1, s.SetAsideWith("early"))
	})
}

func TestReplicaThatIsMovedInAConflictKeepsItsRecords(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		original.CreateTiered("t", 1, harness.UploadSoon, "min.insync.replicas=1")
		original.MustRun("reassign start t:0=1")
		s := original.BackUp()
		defer s.Close()
		original.UploadEach("t", "a=1")
		original.Close()

		s.StartInOutage()
		s.AppendRecords("t", "b=1", "c=2")
		s.SetStoreAway(false)
		s.AwaitFinding("tier-conflict")
		s.MustRun("reassign start t:0=2")
		require.Equal(t, []string{"0 b=1", "1 c=2"}, s.CommittedRecords("t"))
		s.MustRun("tier take-over --keep log")
		s.AwaitUploaded("t", 2)
		require.Equal(t, "0 b=1, 1 c=2", s.InBucket("t"))
	})
}

// The original has compacted other records at those offsets, and has removed a tombstone.
func TestReplicasInAConflictIgnoreTheCompactionOfTheTier(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		original.CreateTiered("t", 1, harness.UploadSoon, "min.insync.replicas=1", "cleanup.policy=compact", "delete.retention.ms=1000",
			"min.cleanable.dirty.ratio=0.01", "segment.ms=1000", "max.compaction.lag.ms="+harness.DistantDeadline)
		original.MustRun("reassign start t:0=1")
		s := original.BackUp()
		defer s.Close()
		original.UploadEach("t", "a=1", "a", "b=1")
		original.AwaitRemovalOfTombstone("t")
		original.Close()

		s.StartInOutage()
		s.AppendRecords("t", "c=1", "d", "e=2", "f=3")
		want := s.CommittedRecords("t")
		s.SetStoreAway(false)
		s.AwaitFinding("tier-conflict")
		for _, replicas := range []string{"1,2", "2", "3"} {
			s.MustRun("reassign start t:0=" + replicas)
			time.Sleep(20 * time.Second)
			require.Equal(t, want, s.CommittedRecords("t"), replicas)
		}
		s.ExpectCommand(1, "tier leave t --discard", "in conflict")
	})
}

// The disks begin inside an object, whose later records are the original's.
func TestReadsAndRepairsInAConflictDoNotTrustTheTier(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, original *harness.Story) {
		original.CreateTiered("t", 2, harness.UploadSoon, harness.DropSoon, "cleanup.policy=compact")
		original.AppendRecords("t", "old=1", "a=1")
		original.AwaitLocalStart("t", 2, original.ReplicasOf("t")...)
		s := original.BackUp()
		defer s.Close()
		original.AppendRecords("t", "a=2", "b=0", "b=1")
		original.MustRun("compaction run t --wait")
		require.Len(t, original.StoredManifest("t").Objects, 1)
		original.Close()

		s.StartInOutage()
		s.AppendRecords("t", "c=1", harness.DoomedKey+"=2", "e=3")
		s.SetStoreAway(false)
		s.AwaitFinding("tier-conflict")
		time.Sleep(20 * time.Second)
		for _, n := range s.ReplicasOf("t") {
			require.Equal(t, []string{"0 old=1", "2 c=1", "3 " + harness.DoomedKey + "=2", "4 e=3"}, s.Serves(n, "t", kgo.ReadCommitted()).Records)
			n.DamageBatches("t", harness.Containing(harness.DoomedKey))
		}
		require.NotContains(t, s.ExpectCommand(1, "scrub t --wait 10s"), "the tier has them")
		s.ExpectCommand(0, "scrub t --accept-loss", "given up")
	})
}
