package ordinary

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/apps"
	"github.com/kbroker/kbroker/test/internal/healthreport"
	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/manual"
)

var zoneCases = flag.String("ordinary.zones", "", "run the events of a cluster in three zones whose names match, such as restart")

// zoneEvent is an everyday event in a cluster of nine brokers and three dedicated controllers.
type zoneEvent struct {
	do func(*testing.T, *apps.Zones)
	// settings are added to the brokers' file.
	settings []string
	// idle leaves the applications out.
	idle bool
}

var zoneEvents = map[string]zoneEvent{
	"restart":                 {do: restartZoneByZone},
	"join-and-drain":          {do: joinAndDrain},
	"interrupted-moves":       {do: interruptMoves},
	"no-controllers":          {do: loseControllers},
	"no-controllers-one-rack": {do: loseControllers, settings: []string{"broker.rack=only"}},
	"no-controllers-no-racks": {do: loseControllers, settings: []string{"broker.rack="}},
	"idle":                    {do: measureIdleTraffic, idle: true},
}

// No broker may be evicted or send its clients away, all records and tables must be right, and health must end without a warning.
func TestOrdinaryDayInZones(t *testing.T) {
	if *zoneCases == "" {
		t.Skip("make ordinary ZONES=1 runs this test")
	}
	workspace := kit.Workspace(t)
	libraries := apps.Libraries(t)
	apps.RunMatching(t, *zoneCases, slices.Sorted(maps.Keys(zoneEvents)), func(t *testing.T, name string) {
		e := zoneEvents[name]
		z := apps.StartZones(t, workspace, *kbroker, e.settings...)
		if e.idle {
			e.do(t, z)
			return
		}
		z.StartApplications("", libraries)
		began := time.Now()
		e.do(t, z)
		z.Apps.AwaitWork()
		t.Log(z.Apps.Stalls(began))
		awaitNoWarning(z)
		z.Verify()
		for _, n := range z.All() {
			assert.Empty(t, sendsAway.FindString(n.Output()), "the log of node %d", n.ID)
		}
	})
}

func awaitNoWarning(z *apps.Zones) {
	z.Await("health to have no warning", func(ctx context.Context) error {
		out, err := z.Program().Output(ctx, "health", "--json")
		for _, f := range healthreport.Parse(out).Findings {
			if !slices.Contains(machineFindings, f.Code) {
				return fmt.Errorf("it reports %s: %s", f.Code, f.Message)
			}
		}
		return err
	})
}

// restartZoneByZone follows the manual, which shows the commands for zone a.
func restartZoneByZone(t *testing.T, z *apps.Zones) {
	const heading = "Restart zone by zone"
	page := manual.Open(t, "deploy/zones.md")
	run := func(lines []string, zone string) {
		for _, line := range lines {
			line = strings.Replace(line, apps.IDList(z.In("a")), apps.IDList(z.In(zone)), 1)
			z.Run("%s", strings.TrimPrefix(line, "kbroker "))
		}
	}
	ask := page.Commands(heading)
	for _, zone := range apps.ZoneNames {
		run(ask, zone)
		z.StopNodes(z.In(zone)...)
		z.Apps.AwaitWork()
		z.StartNodes(z.In(zone)...)
	}
	run(page.Commands(heading), "a")
}

// joinAndDrain adds a broker to each zone, and then drains and removes the three that have the feed.
func joinAndDrain(t *testing.T, z *apps.Zones) {
	joined := []*kafka.Node{z.AddBroker(), z.AddBroker(), z.AddBroker()}
	z.Run("balance --execute")
	assert.Subset(t, requireReplicaInEachZone(z), apps.IDs(joined), "the brokers with replicas")
	z.Apps.AwaitWork()
	z.Apps.AwaitCaches()

	feed := z.AwaitInSync()[apps.Feed].Partitions[0]
	leaving := slices.DeleteFunc(z.All(), func(n *kafka.Node) bool { return !slices.Contains(feed.Replicas, n.ID) })
	z.Run("broker drain %s", apps.IDList(leaving))
	z.StopNodes(leaving...)
	for _, n := range leaving {
		z.Run("broker remove %d", n.ID)
	}
	requireReplicaInEachZone(z)
}

// requireReplicaInEachZone checks every partition, and returns the brokers of all replicas.
func requireReplicaInEachZone(z *apps.Zones) (brokers []int32) {
	z.AwaitInSync().EachPartition(func(p kadm.PartitionDetail) {
		var zones []string
		for _, id := range p.Replicas {
			zones = append(zones, apps.ZoneOf(id))
		}
		require.ElementsMatch(z.T, apps.ZoneNames, zones, "the zones of %s-%d", p.Topic, p.Partition)
		brokers = append(brokers, p.Replicas...)
	})
	return brokers
}

// loseControllers keeps all controllers away for longer than a broker waits before it counts itself as cut off.
func loseControllers(_ *testing.T, z *apps.Zones) {
	for _, n := range z.Voters() {
		n.Kill()
	}
	time.Sleep(pastSession)
	z.Apps.AwaitWork()
	z.Apps.AwaitCaches()
	z.StartNodes(z.Voters()...)
}

// measureIdleTraffic counts the bytes between zones while each broker follows every broker of the other zones.
func measureIdleTraffic(t *testing.T, z *apps.Zones) {
	const seconds = 30
	z.Run("topic create idle --partitions 180")
	z.AwaitInSync("idle")
	time.Sleep(5 * time.Second) // The first fetch of a session names all its partitions.
	var counters []func() int
	for _, n := range z.All() {
		counters = append(counters, z.Net.Count(apps.IDs(z.Outside(apps.ZoneOf(n.ID))), n.ID))
	}
	time.Sleep(seconds * time.Second)
	bytes := 0
	for _, soFar := range counters {
		bytes += soFar()
	}
	t.Logf("%d bytes a second cross the borders of zones", bytes/seconds)
	assert.Positive(t, bytes)
	assert.Less(t, bytes/seconds, 400_000, "the manual's figure, with room for four fetchers")
}
