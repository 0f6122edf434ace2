package operations

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestHealthNamesTheBrokerThatWritesWaitFor(t *testing.T) {
	harness.Operate(t, 3, func(_ *testing.T, c *harness.Cluster) {
		c.CreateTopic("t", 1, 3)
		c.ExpectCommand(0, "reassign start t:0=1,2,3")
		c.ExpectCommand(0, "leader elect t")
		c.AwaitInSync()
		load := c.ProduceEvery("t", time.Second)
		defer load.Stop()
		delay := func(toSecond, toThird time.Duration) {
			c.Net.SetDelay(harness.HostOf(1), harness.HostOf(2), toSecond)
			c.Net.SetDelay(harness.HostOf(1), harness.HostOf(3), toThird)
			time.Sleep(90 * time.Second)
		}
		delay(time.Millisecond, 40*time.Millisecond)
		c.ExpectHealthyWithout("broker-slows-writes")
		delay(400*time.Millisecond, 450*time.Millisecond)
		c.ExpectHealthyWithout("broker-slows-writes")
		delay(time.Millisecond, 450*time.Millisecond)
		c.Follow(c.ExpectFinding(0, "broker-slows-writes", "broker 3 copies from broker 1"), `may-stop \d`)
		require.NoError(c, c.Nodes[3].Stop())
		require.NotContains(c, c.FindingCodes(), "broker-slows-writes")
		load.End()
	})
}

func TestHealthNamesThePriceOfALooseFlushInterval(t *testing.T) {
	harness.Operate(t, 1, func(_ *testing.T, c *harness.Cluster) {
		c.Bootstrap = harness.HostOf(1)
		c.ExpectCommand(0, "config alter broker default --set log.flush.interval.ms=1000")
		c.ExpectHealthyWithout("flush-interval-costly") // It costs nothing where every write is synced.
		c.ExpectCommand(0, "config alter broker default --set "+harness.Unsynced)
		message := c.ExpectFinding(0, "flush-interval-costly", "log.flush.interval.ms=1000", "times the flushes")
		c.Follow(message, `config alter [^']+`)
		c.ExpectHealthyWithout("flush-interval-costly")
	})
}
