package operations

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/security/auth/pki"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// requireCauseFirst checks what health says about a cluster whose nodes all run.
func requireCauseFirst(c *harness.Cluster, cause string) {
	c.Helper()
	findings := c.Findings()
	require.Equal(c, cause, findings[0].Code, findings)
	for _, f := range findings {
		require.NotRegexp(c, `(?i)\bstart (it|the|that)\b|(broker|quorum) remove|is down;`, f.Message+" "+f.Remedy)
	}
}

func TestHangingDiskIsNamedFirstAndFailsReadiness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		harness.WithFrailCluster(t, func(c *harness.FrailCluster, active, victim int32) {
			resume := hangSyncs(c, victim)
			defer resume()
			time.Sleep(20 * time.Second)
			c.RequireFinding("voter-down", "it is running")
			for _, asked := range []int32{active, victim} {
				c.Bootstrap = harness.HostOf(asked)
				requireCauseFirst(c.Cluster, "disk-not-responding")
			}
			sick := c.Nodes[victim].Node
			require.ErrorContains(c, sick.Ready(), "not responding")
			resume()
			c.Await("readiness", func() bool { return sick.Ready() == nil })
		}, harness.SyncEveryWrite...)
	})
}

func TestDisksThatAllHangTakeNoPodOutOfService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		harness.WithFrailCluster(t, func(c *harness.FrailCluster, _, _ int32) {
			for id, n := range c.Nodes {
				require.NoError(c, n.Node.Parts().Health.Serving())
				defer hangSyncs(c, id)()
				time.Sleep(10 * time.Second)
			}
			unreadyForItsDisk := 0
			for _, n := range c.Nodes {
				require.NoError(c, n.Node.Parts().Health.Serving())
				if strings.Contains(fmt.Sprint(n.Node.Ready()), "not responding") {
					unreadyForItsDisk++
				}
			}
			require.Less(c, unreadyForItsDisk, len(c.Nodes))
		}, harness.SyncEveryWrite...)
	})
}

// Writes hang with their locks held, so this test runs in real time.
func TestMetricsAndHealthAnswerWhileAWholeDiskHangs(t *testing.T) {
	harness.WithFrailCluster(t, func(c *harness.FrailCluster, _, victim int32) {
		defer hang(c, victim, faultfs.Mutating|faultfs.OpUsage|faultfs.OpStat)()
		c.Await("the broker out of all ISRs", func() bool { return !c.InAnyISR(victim) })
		require.Positive(c, c.Nodes[victim].Total("kbroker_broker_impaired"))
		c.AwaitFinding("disk-not-responding", fmt.Sprint("broker ", victim))
	}, "failure.detection.timeout.ms=400", "broker.heartbeat.interval.ms=400")
}

func TestExpiredCertificateOfANodeHoldsUpRestartsUntilItIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := harness.NewPKI(t)
		c := harness.NewCluster(t, harness.ThreeCombined, p.Settings("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL")...)
		defer c.Close()
		brief, err := p.CA.Issue(pki.Request{Name: "node", Hosts: []string{harness.HostOf(2)}, NotAfter: time.Now().Add(20 * time.Second)})
		require.NoError(t, err)
		store := p.KeyStore + ".2"
		require.NoError(t, os.WriteFile(store, brief.KeyStorePEM(), 0o600))
		c.Nodes[2].Restart("ssl.keystore.location=" + store)
		time.Sleep(3 * time.Second)
		c.ExpectFinding(0, "certificate-expiring", "CONTROLLER of node 2")
		c.ExpectCommand(0, "may-stop 1", "warning: listener CONTROLLER of node 2", "expires at")

		time.Sleep(20 * time.Second)
		c.ExpectCommand(1, "may-stop 1", "node 2", "expired at")
		c.ExpectCommand(1, "may-stop 2", "expired at")
		c.Net.Reset(harness.HostOf(1), harness.HostOf(2))
		c.Net.Reset(harness.HostOf(3), harness.HostOf(2))
		time.Sleep(15 * time.Second)
		c.RequireFinding("voter-down", "voter 2", "it is running")
		requireCauseFirst(c, "node-certificate-expired")

		p.Issue("node", store)
		c.ExpectCommand(0, "health --wait 1m")
		require.NotContains(t, c.ExpectCommand(0, "may-stop 1"), "certificate")
	})
}

func TestHealthDoesNotTakeABrokerThatIsCutOffForStopped(t *testing.T) {
	harness.Operate(t, 2, func(t *testing.T, c *harness.Cluster) {
		c.Bootstrap = harness.HostOf(1)
		c.Net.Cut(harness.HostOf(1), harness.HostOf(2))
		c.AwaitFinding("broker-down", "broker 2 is running, but is fenced")
		c.Net.Isolate(harness.HostOf(2))
		defer c.Net.HealAll()
		c.AwaitFinding("broker-down", "broker 2 is down, still starting or cut off; if it runs, check its network", "if it has stopped, start it")
	})
}
