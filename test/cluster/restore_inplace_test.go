package cluster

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
)

const registerWithoutStore = "config alter broker default --set schema.registry.wait.for.tier=false"

// putBackWithoutStore starts disks that lack a schema which the tier has, and returns its id.
func (s *story) putBackWithoutStore() (restored *story, id int) {
	restored = s.backUp()
	s.awaitInSync()
	id = s.nodes[1].registry().register("later", 2)
	time.Sleep(3 * time.Second)
	s.loseAfterBackup()
	restored.startInOutage()
	restored.awaitInSync()
	return restored, id
}

func TestRestoreInPlaceChangesNoSchemaUntilTheStoreAnswers(t *testing.T) {
	for name, interval := range map[string]string{"the id is saved": "1000", "only the tier has the id": "3600000"} {
		t.Run(name, func(t *testing.T) {
			runStory(t, func(t *testing.T, original *story) {
				original.expectCommand(0, "config alter broker default --set remote.log.backup.interval.ms="+interval)
				s, later := original.putBackWithoutStore()
				defer s.close()
				s.write(1)
				for _, n := range s.running() {
					require.Equal(t, s.schema, n.registry().register("s", 1))
					require.Contains(t, n.registry().want(http.StatusServiceUnavailable, "POST /subjects/new/versions", schemaRequest(3)), registerWithoutStore)
				}
				s.setStoreAway(false)
				r, id := s.nodes[1].registry(), 0
				s.await("a new schema", func() bool {
					status, answer := r.do(http.MethodPost, "/subjects/new/versions", schemaRequest(3))
					if status == http.StatusOK {
						id = idIn(answer)
					}
					return id != 0
				})
				r.wantSchema(later, 2)
				r.wantSchema(id, 3)
				s.settle()
			})
		})
	}
}

// Dynamic keys: schema.registry.wait.for.tier
func TestRestoreInPlaceSkipsSchemaIDsIfItMayNotWait(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		s, later := original.putBackWithoutStore()
		defer s.close()
		s.expectCommand(0, registerWithoutStore)
		r := s.nodes[1].registry()
		id := r.register("new", 3)
		require.Greater(t, id, later)
		require.Equal(t, id+1, r.register("next", 4), "ids are skipped once")
		s.setStoreAway(false)
		s.awaitHealthSays("has other records than the tier")
		r.wantSchema(id, 3)
		s.expectCommand(0, "tier take-over --keep tier")
		time.Sleep(5 * time.Second)
		r.wantSchema(later, 2)
		require.Positive(t, s.setAsideWith(`"subject":"next"`))
		require.Greater(t, r.register("last", 5), id+1)
	})
}

func TestRestoreInPlaceNamesTheTopicsThatOnlyTheStoreHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original := &story{cluster: newTieredCluster(t, threeCombined, storySettings...)}
		defer original.close()
		original.createTiered("old", 3, uploadSoon)
		s := original.backUp()
		defer s.close()
		original.awaitInSync()
		prefixes := map[string]string{}
		for _, topic := range []string{"later", "taken", "unwanted", "deleted"} {
			original.createTiered(topic, 3, uploadSoon)
			original.appendRecords(topic, topic+"=1")
			original.awaitUploaded(topic, 1)
			prefixes[topic] = manifest.TopicPrefix(original.storedManifest(topic).Partition.Topic)
		}
		original.expectCommand(0, "topic delete deleted")
		schema := original.nodes[1].registry().register("s", 1)
		time.Sleep(15 * time.Second)
		original.loseAfterBackup()
		objects := s.bucket.Keys(manifest.TopicsPrefix)

		s.startAll()
		s.awaitInSync()
		s.expectCommand(0, "health", "topic later is only in tiered storage", "delete "+prefixes["unwanted"])
		r := s.nodes[1].registry()
		require.Contains(t, r.want(http.StatusServiceUnavailable, "POST /subjects/new/versions", schemaRequest(2)), "only in tiered storage")
		s.createTiered("later", 3, uploadSoon)
		s.expectCommand(0, "topic delete later")
		s.createTopic("taken", 1, 3)
		s.crashAll() // The saved metadata no longer have the topics.
		time.Sleep(time.Minute)
		require.Subset(t, s.bucket.Keys(manifest.TopicsPrefix), objects)

		require.NoError(t, s.bucket.Delete(t.Context(), s.bucket.Keys(prefixes["unwanted"])))
		time.Sleep(5 * time.Second)
		remedies := regexp.MustCompile(`kbroker (tier restore \S+( --as NAME)?),`).FindAllStringSubmatch(s.expectCommand(0, "health"), -1)
		require.Len(t, remedies, 3)
		for _, remedy := range remedies {
			s.expectCommand(0, remedy[1])
		}
		s.awaitInSync()
		require.Equal(t, []string{"0 later=1"}, s.committedRecords("later"))
		require.Equal(t, []string{"0 taken=1"}, s.committedRecords("NAME"))
		r.wantSchema(schema, 1)
		require.Greater(t, r.register("new", 2), schema)
		require.NotContains(t, s.expectCommand(0, "health"), "only in tiered storage")
	})
}

// The log is shorter than the tier, and a restart makes its leader forget which records it has taken without the store.
func TestRestoreInPlaceKeepsRecordsBelowTheEndOfTheTier(t *testing.T) {
	for name, expired := range map[string]bool{"the tier has those offsets": false, "the tier begins above them": true} {
		t.Run(name, func(t *testing.T) {
			runStory(t, func(t *testing.T, original *story) {
				s := original.backUp()
				defer s.close()
				original.write(111, 112)
				original.settle()
				if expired {
					original.expectCommand(0, "topic delete-records events:0 --all --execute")
				}
				original.backUp() // It raises the leader epochs.
				original.write(113)
				time.Sleep(10 * time.Second)
				want := original.storedManifest("events").Objects
				original.close()

				s.startInOutage("auto.leader.rebalance.enable=false")
				s.write(222)
				s.setStoreAway(false)
				time.Sleep(20 * time.Second)
				for _, n := range s.running() {
					n.awaitTier("events", "the new records", func(st tier.Status) bool { return st.LocalStart < st.LogEnd })
				}
				s.close()
				s.startAll()
				time.Sleep(20 * time.Second)
				s.expectCommand(1, "health", "has other records than the tier")
				s.expectCommand(0, "tier take-over --keep tier")
				time.Sleep(5 * time.Second)
				require.Equal(t, want, s.storedManifest("events").Objects)
				require.Equal(t, len(tieredOfStory), s.setAsideWith("k222"))
			})
		})
	}
}

// The log is longer than the tier, which has no batch left to compare. The store returns only after another restart.
func TestRestoreInPlaceSeesAConflictWithAnEmptyTier(t *testing.T) {
	for name, c := range map[string]struct {
		replicas              int16
		originalSkips, level3 bool
	}{
		"a stop": {replicas: 3}, "a crash": {replicas: 1}, "a backup of level 3": {replicas: 3, level3: true},
		"a stop below the tier's epoch": {replicas: 3, originalSkips: true}, "a crash below it": {replicas: 1, originalSkips: true},
	} {
		t.Run(name, func(t *testing.T) {
			runStory(t, func(t *testing.T, original *story) {
				original.createTiered("t", c.replicas, uploadSoon, "min.insync.replicas=1")
				original.appendRecords("t", "a=0")
				if c.level3 {
					original.lowerToLevel3()
				}
				s := original.backUp()
				defer s.close()
				original.backUp() // It raises the leader epochs.
				original.awaitInSync()
				for range 2 {
					if c.originalSkips {
						original.close()
						original.startInOutage()
					}
					original.appendRecords("t", "b=1")
				}
				original.setStoreAway(false)
				original.awaitUploaded("t", 3)
				original.expectCommand(0, "topic delete-records t:0 --all --execute")
				time.Sleep(10 * time.Second)
				original.close()

				s.startInOutage()
				if c.level3 {
					s.expectCommand(0, "feature upgrade")
				}
				s.appendRecords("t", "c=1", "d=2", "e=3")
				if c.replicas == 1 {
					s.leader("t", 0).kill(1, 100)
				}
				s.close()
				s.setStoreAway(false)
				s.startAll()
				time.Sleep(30 * time.Second)
				require.Equal(t, []string{"0 a=0", "1 c=1", "2 d=2", "3 e=3"}, s.committedRecords("t"))
				health := s.expectCommand(1, "health", "has other records than the tier", "kbroker tier take-over --dry-run")
				require.NotContains(t, health, tier.ErrNotLeader.Error())
				_, choices := s.commandLine("tier take-over --dry-run")
				require.Contains(t, choices, "--keep log is impossible")
				s.expectCommand(0, "tier take-over --keep tier")
				time.Sleep(5 * time.Second)
				s.expectCommand(0, "health", ".truncated.log")
			})
		})
	}
}

func TestRestoreInPlaceSetsALogAsideThatEndsBelowTheTier(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.createTiered("t", 3, uploadSoon)
		original.appendRecords("t", "early=0")
		s := original.backUp()
		defer s.close()
		original.appendRecords("t", "b=1")
		original.awaitUploaded("t", 2)
		original.expectCommand(0, "topic delete-records t:0 --all --execute")
		time.Sleep(10 * time.Second)
		original.close()

		for _, n := range s.nodes { // The high watermarks lag, as after a crash.
			require.NoError(t, n.disk.Remove("/data/replication-offset-checkpoint"))
		}
		s.startAll()
		s.appendRecords("t", "c=2")
		require.Equal(t, []string{"2 c=2"}, s.servesFrom(s.leader("t", 0), "t", kgo.ReadCommitted(), 2).records)
		require.Equal(t, 1, s.setAsideWith("early"))
	})
}

func TestReplicaThatIsMovedInAConflictKeepsItsRecords(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.createTiered("t", 1, uploadSoon, "min.insync.replicas=1")
		original.mustRun("reassign start t:0=1")
		s := original.backUp()
		defer s.close()
		original.uploadEach("t", "a=1")
		original.close()

		s.startInOutage()
		s.appendRecords("t", "b=1", "c=2")
		s.setStoreAway(false)
		s.awaitHealthSays("has other records than the tier")
		s.mustRun("reassign start t:0=2")
		require.Equal(t, []string{"0 b=1", "1 c=2"}, s.committedRecords("t"))
		s.mustRun("tier take-over --keep log")
		s.awaitUploaded("t", 2)
		require.Equal(t, "0 b=1, 1 c=2", s.inBucket("t"))
	})
}

// The original has compacted other records at those offsets, and has removed a tombstone.
func TestReplicasInAConflictIgnoreTheCompactionOfTheTier(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.createTiered("t", 1, uploadSoon, "min.insync.replicas=1", "cleanup.policy=compact", "delete.retention.ms=1000",
			"min.cleanable.dirty.ratio=0.01")
		original.mustRun("reassign start t:0=1")
		s := original.backUp()
		defer s.close()
		original.uploadEach("t", "a=1", "a", "b=1")
		original.awaitRemovalOfTombstone("t")
		original.close()

		s.startInOutage()
		s.appendRecords("t", "c=1", "d", "e=2", "f=3")
		want := s.committedRecords("t")
		s.setStoreAway(false)
		s.awaitHealthSays("has other records than the tier")
		for _, replicas := range []string{"1,2", "2", "3"} {
			s.mustRun("reassign start t:0=" + replicas)
			time.Sleep(20 * time.Second)
			require.Equal(t, want, s.committedRecords("t"), replicas)
		}
		s.expectCommand(1, "tier leave t --discard", "in conflict")
	})
}

// The disks begin inside an object, whose later records are the original's.
func TestReadsAndRepairsInAConflictDoNotTrustTheTier(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		original.createTiered("t", 2, uploadSoon, dropSoon, "cleanup.policy=compact")
		original.appendRecords("t", "old=1", "a=1")
		original.awaitLocalStart("t", 2, original.replicasOf("t")...)
		s := original.backUp()
		defer s.close()
		original.appendRecords("t", "a=2", "b=0", "b=1")
		original.mustRun("compaction run t --wait")
		require.Len(t, original.storedManifest("t").Objects, 1)
		original.close()

		s.startInOutage()
		s.appendRecords("t", "c=1", doomedKey+"=2", "e=3")
		s.setStoreAway(false)
		s.awaitHealthSays("has other records than the tier")
		time.Sleep(20 * time.Second)
		for _, n := range s.replicasOf("t") {
			require.Equal(t, []string{"0 old=1", "2 c=1", "3 " + doomedKey + "=2", "4 e=3"}, s.serves(n, "t", kgo.ReadCommitted()).records)
			n.damageBatches("t", containing(doomedKey))
		}
		require.NotContains(t, s.expectCommand(1, "scrub t --wait 10s"), "the tier has them")
		s.expectCommand(0, "scrub t --accept-loss", "given up")
	})
}
