package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/metadata"
)

func TestRemediesForAHandoverThatIsWithdrawnAndRepeated(t *testing.T) {
	withRecordsUnderKafka(t, []string{brokerOnly, brokerOnly, brokerOnly, controllerOnly, controllerOnly, controllerOnly}, func(c *handoverCluster) {
		m := c.terminal()
		startKafka := func(id int32) {
			require.True(c, c.lock(id))
			c.startVoter(id)
			c.kafka.Elect(6)
			time.Sleep(5 * time.Second)
		}
		began := time.Now()
		m.interrupt("takeover controllers", "the approval stays in force; run the command again", func(*metadata.Image) bool {
			return time.Since(began) > time.Second
		})
		c.stopKafka(4)
		c.stopKafka(5)
		time.Sleep(5 * time.Second)
		m.typeIn(typedLine{"takeover controllers --cancel", 1, "start them again first"})
		startKafka(5)
		m.typeIn([]typedLine{
			{"takeover controllers --cancel", 0, "start Apache Kafka's controllers again"},
			{"takeover controllers --no-wait", 1, "start it, or pass --ignore-down"},
		}...)
		startKafka(4)
		m.typeIn([]typedLine{
			{"takeover check", 0, "nothing stands in the way"}, {"kbroker takeover status --wait 10m", 0, ""},
			{"kbroker takeover controllers… --no-wait", 0, "stop Apache Kafka's controller"},
		}...)
		c.stopKafka(4)
		c.awaitStatus("start kbroker on controller 4")
		defer c.nodes[4].launch()()
		c.stopKafka(5)
		defer c.nodes[5].launch()()
		c.stopKafka(6)
		require.NoError(c, c.nodes[6].start())
		m.typeIn(typedLine{"takeover controllers", 0, "done"})
	})
}
