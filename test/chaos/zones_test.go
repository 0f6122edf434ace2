package chaos

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/apps"
	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/internal/netns"
	"github.com/kbroker/kbroker/test/manual"
)

var zoneCases = flag.String("chaos.zones", "", "run the faults of a cluster in three zones whose names match, such as kill-zone")

// defaultSession is the default of broker.session.timeout.ms.
const defaultSession = 9 * time.Second

// silentPatience is how long clients get to leave brokers that do not answer. They may wait for their own timeout at each of them,
// which is a minute in librdkafka.
const silentPatience = 6 * time.Minute

// zoneFault is something that happens to the zone which leads the applications' topics and has all coordinators.
type zoneFault struct {
	do func(*failingZone)
	// withController chooses the zone of the active controller.
	withController bool
	// oneBroker limits the fault to the leader of the feed, for comparison.
	oneBroker bool
	// replacedWithin is the target for the last faulty broker to leave every ISR.
	replacedWithin time.Duration
	// longerBackoff gives Java's clients the settings that the manual recommends against silent brokers. With their defaults they
	// can outlast silentPatience, also on Apache Kafka.
	longerBackoff bool
}

var zoneFaults = map[string]zoneFault{
	"kill-broker":        {do: (*failingZone).kill, replacedWithin: 2 * time.Second, oneBroker: true},
	"kill-zone":          {do: (*failingZone).kill, replacedWithin: 2 * time.Second},
	"kill-controller":    {do: (*failingZone).kill, replacedWithin: 4 * time.Second, withController: true},
	"kill-during-drain":  {do: (*failingZone).killDuringDrain, replacedWithin: 2 * time.Second},
	"power-broker":       {do: (*failingZone).losePower, replacedWithin: 4 * time.Second, oneBroker: true, longerBackoff: true},
	"power-zone":         {do: (*failingZone).losePower, replacedWithin: 4 * time.Second, longerBackoff: true},
	"power-controller":   {do: (*failingZone).losePower, replacedWithin: defaultSession, withController: true, longerBackoff: true},
	"freeze-zone":        {do: (*failingZone).freeze, replacedWithin: 4 * time.Second, longerBackoff: true},
	"cut-off-zone":       {do: (*failingZone).cutOff, replacedWithin: 4 * time.Second},
	"cut-off-controller": {do: (*failingZone).cutOff, replacedWithin: defaultSession, withController: true},
	"cut-link":           {do: (*failingZone).cutLink},
}

// failingZone is the cluster of one case of TestZoneFails.
type failingZone struct {
	*apps.Zones
	zoneFault
	// other is a second zone, which does not have the active controller.
	zone, other string
	faulty      []*kafka.Node
}

// Applications must work again while the fault lasts. No acknowledged record may be lost or doubled, every
// table must be right, and no healthy broker may be evicted.
func TestZoneFails(t *testing.T) {
	if *zoneCases == "" {
		t.Skip("make chaos ZONES=1 runs this test")
	}
	workspace := kit.Workspace(t)
	libraries := apps.Libraries(t)
	apps.RunMatching(t, *zoneCases, slices.Sorted(maps.Keys(zoneFaults)), func(t *testing.T, name string) {
		z := &failingZone{Zones: apps.StartZones(t, workspace, *binary), zoneFault: zoneFaults[name]}
		active := apps.ZoneOf(z.ActiveController().ID)
		standby := slices.DeleteFunc(slices.Clone(apps.ZoneNames), func(zone string) bool { return zone == active })
		z.zone = standby[0]
		z.other = standby[1]
		if z.withController {
			z.zone = active
		}
		t.Logf("the fault is in zone %s, and the active controller in zone %s", z.zone, active)
		var javaSettings []string
		if z.longerBackoff {
			javaSettings = manual.OpenPart(t, "deploy/zones.md").Listing("What a loss costs")
		}
		z.StartApplications(z.zone, libraries, javaSettings...)
		z.faulty = z.In(z.zone)
		if z.oneBroker {
			z.faulty = []*kafka.Node{z.Node(z.AwaitInSync()[apps.Feed].Partitions[0].Leader)}
		}
		z.do(z)
		z.Verify(z.faulty...)
	})
}

func (z *failingZone) kill() {
	began := time.Now()
	z.endProcesses()
	z.awaitApplications(began, z.awaitReplacement(began))
	z.StartNodes(z.faulty...)
}

// killDuringDrain fails the zone while a broker of another zone is drained. The drain must end once the zone is back.
func (z *failingZone) killDuringDrain() {
	drained := z.In(z.other)[0].ID
	ended := make(chan error, 1)
	go func() {
		_, err := z.Try("broker drain %d --throttle 100KiB", drained)
		ended <- err
	}()
	z.awaitPartitions("a move to begin", func(all []kadm.PartitionDetail) bool {
		return slices.ContainsFunc(all, func(p kadm.PartitionDetail) bool { return len(p.Replicas) > 3 })
	})
	z.kill()
	require.NoError(z.T, <-ended)
	z.AwaitInSync().EachPartition(func(p kadm.PartitionDetail) { assert.NotContains(z.T, p.Replicas, drained, p.Topic) })
}

// losePower ends the processes without a packet that would tell anybody. Their disks keep what was not synced.
func (z *failingZone) losePower() {
	z.Patience = silentPatience
	began := time.Now()
	z.signal(syscall.SIGSTOP)
	powerOn := z.Net.Separate(apps.IDs(z.faulty), append(apps.IDs(z.All()), netns.ClientHost))
	z.endProcesses()
	z.awaitApplications(began, z.awaitReplacement(began))
	powerOn()
	z.StartNodes(z.faulty...)
}

func (z *failingZone) freeze() {
	z.Patience = silentPatience
	began := time.Now()
	z.signal(syscall.SIGSTOP)
	z.awaitApplications(began, z.awaitReplacement(began))
	z.signal(syscall.SIGCONT)
}

// cutOff separates the zone from the other nodes, but not from the clients.
func (z *failingZone) cutOff() {
	began := time.Now()
	defer z.Net.Separate(apps.IDs(z.faulty), apps.IDs(z.Outside(z.zone)))()
	z.awaitApplications(began, z.awaitReplacement(began))
	for _, name := range z.Apps.Named("producer", "idempotent") {
		if name == "franz-producer" {
			continue // It asks a random broker every five seconds, and may draw one of this zone several times.
		}
		assert.LessOrEqual(z.T, z.Apps.Stall(name, began), 2*defaultSession, "the stall of %s", name)
	}
}

// cutLink separates two zones that both reach the active controller. No broker is faulty, but each leader loses a follower.
func (z *failingZone) cutLink() {
	z.faulty = nil
	began := time.Now()
	heal := z.Net.Separate(apps.IDs(z.In(z.zone)), apps.IDs(z.In(z.other)))
	left := z.awaitPartitions("a follower of the feed to leave the ISR", func(all []kadm.PartitionDetail) bool {
		return slices.ContainsFunc(all, func(p kadm.PartitionDetail) bool { return p.Topic == apps.Feed && len(p.ISR) < 3 })
	})
	z.T.Logf("the follower in zone %s left the ISR after %.1f s", z.other, left.Sub(began).Seconds())
	readers := z.Apps.Named("rack-" + z.other)
	z.Await("the follower's consumers to read again", func(context.Context) error { return z.Apps.WorkedSince(left, readers) })
	for _, name := range readers {
		stall := z.Apps.Stall(name, left)
		z.T.Logf("from then on, %s waited for at most %.1f s", name, stall.Seconds())
		assert.LessOrEqual(z.T, stall, 5*time.Second, name)
	}
	// The table's transactions cannot end while their coordinators do not reach its leaders. This is the manual's remedy.
	brokers := apps.IDList(slices.DeleteFunc(z.In(z.other), func(n *kafka.Node) bool { return n.Addr == "" }))
	z.Run("broker demote %s", brokers)
	z.awaitApplications(began, time.Now())
	heal()
	z.Run("broker undemote %s", brokers)
}

func (z *failingZone) signal(s syscall.Signal) {
	for _, n := range z.faulty {
		require.NoError(z.T, syscall.Kill(n.PID(), s))
	}
}

// endProcesses kills the nodes at the same moment. Kill alone would wait for each.
func (z *failingZone) endProcesses() {
	z.signal(syscall.SIGKILL)
	for _, n := range z.faulty {
		n.Kill()
	}
}

// awaitPartitions returns the time at which a healthy broker first described the partitions as wanted.
func (z *failingZone) awaitPartitions(what string, wanted func([]kadm.PartitionDetail) bool) time.Time {
	witness := z.Client(kit.Seeds(z.In(z.other)[0].Addr))
	defer witness.Close()
	wait := z.Wait()
	wait.Pause = 50 * time.Millisecond
	require.NoError(z.T, wait.For(z.T.Context(), what, func(ctx context.Context) error {
		topics, err := kit.Describe(ctx, witness.SeedBrokers()[0], nil)
		var all []kadm.PartitionDetail
		topics.EachPartition(func(p kadm.PartitionDetail) { all = append(all, p) })
		if err == nil && !wanted(all) {
			return fmt.Errorf("the partitions are %v", all)
		}
		return err
	}))
	return time.Now()
}

// awaitReplacement returns the time at which the last faulty broker had left every ISR.
func (z *failingZone) awaitReplacement(began time.Time) time.Time {
	faulty := apps.IDs(z.faulty)
	isFaulty := func(id int32) bool { return slices.Contains(faulty, id) }
	replaced := z.awaitPartitions("the faulty brokers to be replaced", func(all []kadm.PartitionDetail) bool {
		return !slices.ContainsFunc(all, func(p kadm.PartitionDetail) bool { return slices.ContainsFunc(p.ISR, isFaulty) })
	})
	z.T.Logf("the last faulty broker was replaced after %.1f s", replaced.Sub(began).Seconds())
	assert.LessOrEqual(z.T, replaced.Sub(began), z.replacedWithin, "the time until the last faulty broker was replaced")
	return replaced
}

// awaitApplications waits until all applications have worked since the ISRs changed, and reports their stalls.
func (z *failingZone) awaitApplications(began, changed time.Time) {
	defer func() { z.T.Log(z.Apps.Stalls(began)) }()
	z.Await("the applications to work despite the fault", func(context.Context) error { return z.Apps.WorkedSince(changed, z.Apps.Names) })
	z.Apps.AwaitCaches()
}
