package broker

import (
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Tools that copy or declare topics often write down every config, including Kafka's defaults for flushing. That looks like a flush
// setting, as does that of the schema registry's own topic. Neither may make transactions and offset commits wait for the disk.
func TestWhatOnlyLooksLikeAFlushSettingSyncsNoTransaction(t *testing.T) {
	never := strconv.FormatInt(math.MaxInt64, 10)
	for name, event := range map[string]func(*cluster){
		"a topic spells out the defaults": func(c *cluster) {
			c.createTopic("other", []int32{2}, "flush.messages", never, "flush.ms", never)
		},
		"the brokers spell out the defaults": func(c *cluster) {
			c.setBrokers("log.flush.interval.messages", never)
			c.setBrokers("log.flush.interval.ms", never)
		},
		"the schema registry is turned on": func(c *cluster) {
			c.createTopic(model.SchemasTopic, []int32{2}, "flush.messages", "1")
		},
		"a setting was taken back": func(c *cluster) {
			c.createTopic("other", []int32{2}, "flush.messages", "1")
			c.configure("other", "flush.messages", never)
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newClusterAt(t, metadata.OldestServedLevel, 2)
				leader := c.nodes[1]
				for _, topic := range []string{"output", model.GroupMetadataTopic, model.TransactionStateTopic} {
					c.createTopic(topic, []int32{1, 2})
				}
				event(c)
				time.Sleep(time.Second)

				require.NoError(t, leader.beginTransaction(func() {}, "output"))
				leader.writeMarker("output", model.Marker{ProducerID: 7, Commit: true})
				require.EqualValues(t, 2, leader.replica("output").Log().Offsets().LastStable)
				c.requireDurable("output", 0)
				for _, topic := range []string{model.GroupMetadataTopic, model.TransactionStateTopic} {
					require.Equal(t, noFlush, flushLimitsOf(leader.replica(topic).Log().Config()), topic)
				}
			})
		})
	}
}
