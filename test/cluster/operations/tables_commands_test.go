package operations

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/placement"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestTablesOfEachPartitionerStayRight(t *testing.T) {
	for name, client := range placement.Partitioners {
		t.Run(name, func(t *testing.T) {
			withTables(t, func(s tableSite) {
				s.run(0, "topic create t -p 3"+asTable)
				s.run(0, "topic create wide named -p 7"+asTable)
				s.write("t", client, tableKeys, "old", 0)
				s.runQuietly("produce t" + rows(0, 20, "-"))
				s.runQuietly("produce t" + rows(100, 150, "new"))
				s.runQuietly("copy t wide --repartition")
				s.runQuietly("copy t named --partitioner " + name)
				for _, topic := range []string{"t", "wide", "named"} {
					s.requireValues(topic, map[string]int{"old": 80, "new": 50})
					s.write(topic, client, 150, "-", 0)
					s.requireValues(topic, map[string]int{})
				}
			})
		})
	}
}

func TestTableThatHasGrownIsCopiedWithItsNewestState(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 3"+asTable)
		s.run(0, "topic create u -p 5"+asTable)
		s.write("t", placement.Librdkafka, tableKeys, "old", 0)
		s.run(0, "kafka-topics --bootstrap-server "+harness.HostOf(1)+":9092 --alter --topic t --partitions 4", "tombstones no longer delete")
		defer time.Sleep(time.Minute) // The script's regular expression starts a clock, which has to stop before the test ends.
		s.write("t", placement.Librdkafka, 30, "new", 0)
		s.write("t", placement.Librdkafka, 10, "-", 0)
		// A tombstone that repairs a split key does not delete it.
		elsewhere := (placement.Librdkafka([]byte("key20"), 4) + 1) % 4
		s.run(0, fmt.Sprint("produce t -p ", elsewhere, rows(20, 21, "-")))
		s.runQuietly("copy t u --repartition")
		s.requireValues("u", map[string]int{"old": 90, "new": 20})
		s.write("u", placement.Librdkafka, tableKeys, "-", 0)
		s.requireValues("u", map[string]int{})

		s.runQuietly("produce t" + rows(0, tableKeys, "-"))
		s.requireValues("t", map[string]int{})
	})
}

func TestTableKeysFollowTheTargetOrTheFlags(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create custom java sarama -p 3"+asTable)
		s.run(0, "topic create wide -p 5"+asTable)
		s.run(0, "topic create stream -p 3")
		s.runQuietly("produce stream" + rows(0, 3, "v"))

		s.write("custom", func([]byte, int) int32 { return 2 }, tableKeys, "old", 0)
		s.runQuietly("produce custom" + rows(0, tableKeys, "new"))
		s.requireValues("custom", map[string]int{"new": tableKeys})
		require.Equal(s, 1, strings.Count(s.run(0, "produce custom"+rows(200, 210, "v")), "--partitioner"))
		s.runQuietly("produce custom -p 0" + rows(0, 1, "explicit"))
		s.run(0, "key get custom key0 -p 0", "explicit")
		s.run(2, "produce custom --partitioner murmur", "want java, librdkafka or sarama")
		s.run(2, "produce custom --partitioner java -p 1", "takes no --partition")

		s.write("java", placement.Java, tableKeys, "new", 0)
		s.runQuietly("produce sarama --partitioner sarama" + rows(0, tableKeys, "old"))
		s.run(0, "copy java sarama --append", "as with --repartition")
		s.requireValues("sarama", map[string]int{"new": tableKeys})
		s.run(0, "produce wide -f json <<< "+s.run(0, "consume sarama --table --json"), "--partitioner sarama chooses by key")
	})
}

func TestTableTakesWritesOfAUserWhoMayNotRead(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 3"+asTable)
		s.run(0, "acl create --allow-principal User:* --operation write --operation describe-configs --topic t")
		s.run(0, "produce t"+rows(0, 5, "v"), "needs the permission READ", "--partitioner", "wrote 5 records")
		s.runQuietly("produce t --partitioner java" + rows(0, 5, "v"))
	}, harness.WithAuthorizer, harness.OpenWithoutACLs)
}

func TestTableThatHasGrownTakesDeletedKeysAsNew(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 3"+asTable)
		s.write("t", placement.Java, tableKeys, "old", 0)
		s.write("t", placement.Java, 100, "-", 0)
		s.run(0, "topic alter t -p 6")
		s.runQuietly("produce t" + rows(0, 100, "new"))
		s.write("t", placement.Java, 100, "-", 0)
		s.requireValues("t", map[string]int{"old": 20})
	})
}

func TestTableWarnsOfValuesThatItsProducersWouldMiss(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t custom -p 3"+asTable)
		s.write("t", placement.Java, tableKeys, "old", 0)
		s.write("custom", func([]byte, int) int32 { return 2 }, tableKeys, "new", 0)
		s.run(0, "copy t grown")
		s.run(0, "copy custom t --append", "--partitioner java chooses by key")
		s.run(0, "topic alter grown -p 6")
		s.run(0, "produce grown"+rows(0, tableKeys, "new"), "newest keys point to partition", "--partitioner")
	})
}

func TestTableKeepsItsOldValuesWhenItIsRepartitioned(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 3 -c min.compaction.lag.ms=1d"+asTable)
		s.run(0, "topic create archive -p 5 -c retention.ms=-1")
		s.write("t", placement.Java, 100, "old", 0)
		s.write("t", placement.Java, 100, "new", 0)
		s.run(0, "copy t archive --repartition", "wrote 200 records")
		s.requireValues("archive", map[string]int{"new": 100})
	})
}

func TestStreamGetsTheSamePartitionsFromEveryUser(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create admin reader writer java -p 6")
		s.write("java", placement.Java, 100, "v", 0)
		for _, topic := range []string{"admin", "reader", "writer"} {
			s.write(topic, placement.Librdkafka, 100, "v", 0)
		}
		s.run(0, "acl create --allow-principal User:* --operation read --operation write --topic reader --topic java")
		s.run(0, "acl create --allow-principal User:* --operation write --topic writer")
		s.runQuietly("produce admin" + rows(100, 160, "script"))
		s.runQuietly("produce java" + rows(100, 160, "script"))
		ofReader := s.run(0, "produce reader"+rows(100, 160, "script"))
		ofWriter := s.run(0, "produce writer"+rows(100, 160, "script"))

		s.run(0, "acl create --allow-principal User:* --operation read --topic writer")
		for _, topic := range []string{"admin", "reader", "writer", "java"} {
			lines := s.run(0, "consume "+topic+` --until end -f %v:%p:%k\n`)
			for i := 100; i < 160; i++ {
				key := fmt.Sprint("key", i)
				require.Contains(s, lines, fmt.Sprintf("script:%d:%s\n", placement.Java([]byte(key), 6), key), topic)
			}
		}
		require.Contains(s, ofReader, "--partitioner librdkafka")
		require.NotContains(s, ofWriter, "warning")
	}, harness.WithAuthorizer, harness.OpenWithoutACLs)
}

func TestTableTakesWritesAtOnceWhileAnotherPartitionIsOffline(t *testing.T) {
	inRacks(t, "--", 1, func(c *harness.Cluster) {
		s := tableSite{c.Terminal()}
		s.run(0, "topic create t -p 2 -r 1"+asTable)
		s.run(0, "reassign start t:0=1 t:1=1") // In virtual time, the client's first write cannot go to two brokers.
		s.write("t", placement.Librdkafka, tableKeys, "old", 0)
		s.run(0, "reassign start t:1=2")
		require.NoError(s, c.Nodes[2].Stop())
		time.Sleep(5 * time.Second)
		// The keys from tableKeys on are new, so only the partition without a leader could tell that it does not have them.
		for i := tableKeys - 8; i < tableKeys+8; i++ {
			if key := fmt.Sprint("key", i); placement.Librdkafka([]byte(key), 2) == 0 {
				began := time.Now()
				s.run(0, "produce t"+rows(i, i+1, "new"), "t-1: there is no leader")
				require.Equal(s, i < tableKeys, time.Since(began) < time.Second, key)
				s.run(0, "key get t -p 0 "+key, "new")
			}
		}
	})
}

func TestTableWhosePastIsCompactedIsCopiedWithExitCode4(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 2"+asTable)
		s.write("t", placement.Java, tableKeys, "good", time.Hour)
		s.run(0, "compaction run t --wait")
		s.write("t", placement.Java, 50, "bad", 0)
		s.runQuietly("copy t before --until -30m")
		s.requireValues("before", map[string]int{"good": tableKeys})
		s.run(0, "compaction run t --wait")
		s.run(4, "copy t late --until -30m", "compaction has passed --until in t-0, t-1", "wrote 70 records")
		s.run(4, "copy t other --until -30m --json", `"incomplete": "compaction has passed`)
		s.run(0, "consume t --until 5 -p 1", "compaction has passed --until in t-1,")
		s.runQuietly("copy t whole")
	})
}

// The owner of a table may not ask how far the replicas have compacted, and a new replica would not know.
func TestTablesPastIsJudgedByItsOffsetsAndItsLag(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create hit unharmed -p 1"+asTable)
		s.run(0, "topic create lagging -p 1 -c min.compaction.lag.ms=1d"+asTable)
		s.write("lagging", placement.Java, tableKeys, "first", 2*month)
		for _, topic := range []string{"hit", "unharmed", "lagging"} {
			s.write(topic, placement.Java, tableKeys, "good", month)
		}
		s.run(0, "compaction run lagging --wait")
		txn := s.Txn("unharmed")
		defer txn.Client.Close()
		txn.Write("a=1")
		txn.End(kgo.TryAbort)
		time.Sleep(2 * time.Minute)
		for _, topic := range []string{"hit", "lagging"} {
			s.write(topic, placement.Java, 50, "bad", 0)
		}
		s.runQuietly("produce unharmed" + rows(tableKeys, tableKeys+1, "new"))
		s.run(0, "compaction run hit --wait")
		s.run(0, "acl create --allow-principal User:* --operation create --operation idempotent-write --cluster")

		s.run(4, "copy hit a --until -1m", "compaction may have passed --until in hit-0")
		s.runQuietly("copy unharmed b --until -1m")
		s.run(4, "copy lagging c --until -1m", "compaction may have passed --until in lagging-0", "DESCRIBE on the cluster")
		s.requireValues("c", map[string]int{"good": tableKeys})
	}, harness.WithAuthorizer, harness.OpenWithoutACLs, "log.cleaner.min.cleanable.ratio=1")
}

func TestCopyNoticesDeletesWhoseTombstonesAreGone(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 1 -c delete.retention.ms=1s"+asTable)
		s.AppendRecords("t", "a=1", "b=1")
		time.Sleep(10 * time.Minute)
		s.AppendRecords("t", "a")
		s.run(0, "compaction run t --wait")
		s.AppendRecords("t", "c=1")
		time.Sleep(time.Minute)
		require.Equal(s, []string{"1 b=1", "3 c=1"}, s.CommittedRecords("t"))
		s.run(4, "copy t u --until -5m", "passed --until in t-0")
	}, "log.cleaner.min.cleanable.ratio=1")
}

func TestTableIsSavedWithItsCommittedRecordsOnly(t *testing.T) {
	withTables(t, func(s tableSite) {
		const save, held = "consume t --until end -f %v\\n", "an open transaction hides the last records of t-0"
		s.run(0, "topic create t -p 1"+asTable)
		txn := s.Txn("t")
		defer txn.Client.Close()
		txn.Write("a=committed")
		txn.End(kgo.TryCommit)
		txn.Write("a=aborted")
		for _, line := range []string{save, save + " --group g", "consume t --from-beginning --idle 1s", "copy t u"} {
			output := s.run(0, line)
			require.Equal(s, 1, strings.Count(output, held), "%s: %s", line, output)
			require.NotContains(s, output, "aborted")
		}
		require.Equal(s, "committed\n", s.run(0, "consume t --until 1"), "the transaction lies beyond the range")
		follow := func(limit time.Duration) string {
			ctx, cancel := context.WithTimeout(s.Context(), limit)
			defer cancel()
			_, output := s.Execute(ctx, "consume t --from-beginning")
			return output
		}
		require.NotContains(s, follow(2*time.Second), held, "a short transaction is ordinary")
		require.Equal(s, 1, strings.Count(follow(15*time.Second), held))

		txn.End(kgo.TryAbort)
		require.Equal(s, "committed\n", s.run(0, save))
		require.Equal(s, "committed\naborted\n", s.run(0, save+" --isolation read_uncommitted"))
	})
}

func TestRecordsThatRetentionHasPassedAreNotLoaded(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create saved -p 1 -c retention.ms=-1")
		s.run(0, "topic create table -p 1"+asTable)
		s.run(0, "topic create stamped -p 1 -c message.timestamp.type=LogAppendTime")
		s.run(0, "topic create stream unreadable -p 1")
		s.write("saved", placement.Java, 10, "v", month)
		file := " -f json <<< " + s.run(0, "consume saved --until end --json")
		for _, topic := range []string{"stream", "automatic"} {
			refusal := s.run(1, "produce "+topic+file, "line 1", "may be deleted at once", "retention.ms=604800000 (7 days)", "--allow-expiry")
			require.NotContains(s, refusal, "wrote")
			s.runQuietly("produce " + topic + " --allow-expiry" + file)
			s.Follow(refusal, "topic alter [^']+")
		}
		for _, topic := range []string{"stream", "automatic", "table", "stamped"} {
			s.runQuietly("produce " + topic + file)
			time.Sleep(3 * time.Second)
			s.requireValues(topic, map[string]int{"v": 10})
		}
		s.run(0, "acl create --allow-principal User:* --operation write --topic unreadable")
		require.NotContains(s, s.run(1, "produce unreadable"+file, "its configs cannot be read", "--allow-expiry"), "wrote")
		s.run(0, "produce unreadable --allow-expiry"+file, "wrote 10 records")
	}, harness.WithAuthorizer, harness.OpenWithoutACLs)
}

func TestFileWithAnOldRecordIsRefusedAsAWhole(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create saved -p 1 -c retention.ms=-1")
		s.run(0, "topic create stream -p 1")
		s.write("saved", placement.Java, 10, "new", 0)
		s.write("saved", placement.Java, 10, "old", month)
		path := filepath.Join(t.TempDir(), "saved.json")
		require.NoError(s, os.WriteFile(path, []byte(s.run(0, "consume saved --until end --json")), 0o600))
		load := func() (int, string) {
			file, err := os.Open(path)
			require.NoError(s, err)
			defer file.Close()
			return harness.Invocation{Dial: s.DialAsCommand, File: file}.Run(s.Context(), "produce stream -f json -b "+harness.HostOf(1))
		}
		code, refusal := load()
		require.Equal(s, 1, code, refusal)
		require.Contains(s, refusal, "line 11")
		require.Empty(s, s.run(0, "consume stream --offset earliest --until end"))
		s.Follow(refusal, "topic alter [^']+")
		code, output := load()
		require.Zero(s, code, output)
		require.Contains(s, output, "wrote 20 records")
	})
}

func TestTableIsNotCopiedIntoATopicThatDeletesIt(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 3"+asTable)
		s.run(0, "topic create made scratch -p 12")
		s.write("t", placement.Librdkafka, tableKeys, "v", month)
		refusal := s.run(1, "copy t made --repartition", "the copy would expire", "cleanup.policy=delete with retention.ms=604800000")
		s.Follow(refusal, "topic alter [^']+")
		s.runQuietly("copy t made --repartition")
		s.runQuietly("copy t scratch --repartition --allow-expiry")
		s.run(0, "copy t wide --partitions 12", "created topic wide with 12 partitions")
		s.run(1, "copy t wide --partitions 5 --append", "exists with 12 partitions")
		s.run(2, "copy t none --partitions 0", "want 1 to")
		time.Sleep(3 * time.Second)
		for _, topic := range []string{"made", "wide"} {
			s.requireValues(topic, map[string]int{"v": tableKeys})
			s.write(topic, placement.Librdkafka, tableKeys, "-", 0)
			s.requireValues(topic, map[string]int{})
		}
	})
}

func TestStreamIsCopiedOnlyAsFarBackAsItsTargetKeepsIt(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create stream same -p 1")
		s.run(0, "topic create short -p 1 -c retention.ms=1d")
		s.write("stream", placement.Java, 5, "overdue", month)
		s.write("stream", placement.Java, 5, "new", 0)
		s.run(0, "copy stream same", "wrote 10 records")
		s.run(0, "copy stream created", "wrote 10 records")
		s.run(1, "copy stream short", "may be deleted at once", "retention.ms=86400000")
		s.run(0, "copy stream short --offset -1h", "wrote 5 records")
	}, "log.retention.check.interval.ms=3600000")
}

func TestTableLossesAreCountedAndCanBeTakenBack(t *testing.T) {
	withTables(t, func(s tableSite) {
		s.run(0, "topic create t -p 3 -c min.compaction.lag.ms=1h"+asTable)
		s.run(0, "topic create stream -p 1")
		s.write("t", placement.Java, tableKeys, "old", month)
		s.write("t", placement.Java, 10, "-", 0)
		s.write("stream", placement.Java, 100, "v", time.Hour)
		const emptied = "cleanup.policy=delete with retention.ms=172800000 (2 days) discards the records beyond retention.ms or " +
			"retention.bytes, even the newest of a key; that is about 120 of 130 records now"
		const typo = "retention.ms=604800 (10 minutes) discards the records beyond the new limit; that is about 100 of 100 records now"
		script := "kafka-configs --bootstrap-server " + harness.HostOf(1) + ":9092 --alter "
		configs := func() string { return s.run(0, "config describe topic t") + s.run(0, "config describe topic stream") }
		before := configs()
		for _, c := range [][2]string{
			{"topic alter t -c cleanup.policy=delete", emptied},
			{"config alter topic t --delete cleanup.policy", emptied},
			{script + "--topic t --add-config cleanup.policy=delete", emptied},
			{"apply --accept-loss -f - <<< topics: [{name: t, configs: {cleanup.policy: delete}}]", emptied},
			{"config alter topic t --append cleanup.policy=delete", "about 120 of 130"},
			{"topic alter t -c delete.retention.ms=1s", "(1 second) discards tombstones that consumers may not have read; that is about 10 of"},
			{"topic alter t --delete-config min.compaction.lag.ms", "overwritten values that the topic still keeps; that is about 10 of"},
			{"topic alter stream -c retention.ms=604800", typo},
			{"topic alter stream -c retention.ms=1d", "no record is affected yet"},
			{"topic alter stream -c retention.bytes=0", "about 100 of 100"},
			{"config alter broker default --set log.retention.ms=604800", "(stream), " + typo},
			{script + "--broker 1 --add-config log.retention.ms=604800", typo},
		} {
			s.Follow(s.run(0, c[0], c[1]), "config alter [^`]+")
			require.Equal(s, before, configs(), c[0])
		}
		s.runQuietly("topic alter t -c retention.ms=1")
		s.runQuietly("topic alter stream -c retention.ms=3d")
		s.run(0, "topic alter stream --delete-config retention.ms", "(2 days)")
		s.runQuietly("config alter broker default --set log.retention.ms=3d")
		s.run(0, "config alter broker default --delete log.retention.ms", "(2 days)", "--set log.retention.ms=259200000")
		s.run(1, "topic delete records t", "nothing was deleted", "delete-records")
		s.requireValues("t", map[string]int{"old": 110})
	}, "log.retention.hours=48", "log.retention.check.interval.ms=3600000", "log.initial.task.delay.ms=3600000", "log.roll.hours=10000")
}
