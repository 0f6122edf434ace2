package broker

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Dynamic keys: cordoned.log.dirs
func TestCordonedDirectoryGetsNoReplicas(t *testing.T) {
	run(t, func(t *testing.T) {
		c, first, second := twoDisks(t, "log.dirs=data,more")
		n := c.nodes[1]
		c.setBroker("1", "cordoned.log.dirs", "more")
		for _, topic := range []string{"a", "b", "c"} {
			c.createTopic(topic, []int32{1})
			require.Equal(t, "data", n.replica(topic).Stored.Dir().Path())
		}
		dirs := n.b.LogDirs(nil)
		require.Equal(t, []bool{false, true}, []bool{dirs[0].Cordoned, dirs[1].Cordoned})
		require.ErrorIs(t, n.move(first[0], "more"), kerr.InvalidReplicaAssignment)
		n.must(second[0], "still served")
		require.NoError(t, n.move(second[0], "data"))
		n.awaitMove(second[0], "data")
		c.setBroker("1", "cordoned.log.dirs", "")
		c.createTopic("d", []int32{1})
		require.Equal(t, "more", n.replica("d").Stored.Dir().Path())
	})
}

// Dynamic keys: producer.id.expiration.ms
func TestProducerExpirationAppliesToOpenLogs(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1, "producer.id.expiration.check.interval.ms=500")
		n := c.nodes[1]
		c.createTopic("t", []int32{1})
		n.inTransaction("t", 0, "k", "v")
		n.endTransaction("t", true)
		time.Sleep(3 * time.Second)
		require.Len(t, n.replica("t").Log().DescribeProducers(), 1)
		c.setBrokers("producer.id.expiration.ms", "1000")
		time.Sleep(time.Second)
		require.Empty(t, n.replica("t").Log().DescribeProducers())
	})
}

func TestFullyCordonedBrokerGetsNoPartitions(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.setBroker("3", "cordoned.log.dirs", "*")
		synctest.Wait()
		c.createTopics(0, 1, 6)
		require.Empty(t, c.nodes[3].b.LogDirs(nil)[0].Replicas)
		c.setBroker("3", "cordoned.log.dirs", "")
		synctest.Wait()
		c.createTopics(1, 1, 6)
		require.NotEmpty(t, c.nodes[3].b.LogDirs(nil)[0].Replicas)
	})
}

// Dynamic keys: num.replica.fetchers
func TestFetcherCountAppliesToFollowedPartitions(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		for i := range 8 {
			c.createTopic(fmt.Sprint("t", i), []int32{1, 2})
		}
		for _, count := range []int{2, 4, 2, 1} {
			var answers []<-chan produced
			for i := range 8 {
				answers = append(answers, c.nodes[1].produce(fmt.Sprint("t", i), "v", -1, time.Second))
			}
			c.setBrokers("num.replica.fetchers", fmt.Sprint(count))
			time.Sleep(2 * time.Second)
			synctest.Wait()
			require.EqualValues(t, count, c.nodes[1].metric("kbroker_purgatory_requests", "fetch"))
			for i, answer := range answers {
				require.NoError(t, (<-answer).err)
				c.requireEqualLogs(fmt.Sprint("t", i), 1, 2)
			}
		}
	})
}

func TestTopicsWithEqualOverridesAreParsedOnce(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		for _, name := range []string{"a", "b"} {
			c.createTopic(name, []int32{1}, "min.insync.replicas", "2")
		}
		c.createTopic("other", []int32{1}, "min.insync.replicas", "3")
		n := c.nodes[1]
		require.Same(t, n.replica("a").Log().Config(), n.replica("b").Log().Config())
		require.EqualValues(t, 3, n.replica("other").Log().Config().MinInsyncReplicas)

		c.setBrokers("log.retention.ms", "60000")
		time.Sleep(time.Second)
		for _, name := range []string{"a", "b", "other"} {
			require.Equal(t, time.Minute, n.replica(name).Log().Config().Retention, name)
		}
	})
}
