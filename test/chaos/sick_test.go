package chaos

import (
	"context"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/apps"
	"github.com/kbroker/kbroker/test/internal/kit"
)

var (
	sickCases = flag.String("chaos.sick", "", "run the cases of a sick node whose names match, such as kbroker/cut-off/leader")
	timed     = flag.Bool("chaos.timed", false, "fail if a sick node or an event with names stalls a client for longer than its target")
)

// sickness is a fault that leaves a node running and within the clients' reach.
type sickness struct {
	name  string
	begin func(*sickCluster, *kafka.Node) (heal func())
	// target is the longest stall of a client. With afterElection, only the time after the election counts.
	target        time.Duration
	afterElection bool
	// ofLog marks a fault of the standard error, for which the node must not be replaced.
	ofLog   bool
	onKafka bool
	// namesItself marks a fault that a leader cannot tell from being the last running node, so it goes on naming itself to clients.
	namesItself bool
}

var sicknesses = []sickness{
	{name: "syncs-hang", begin: hangCalls(kit.SyncCalls), target: 10 * time.Second, afterElection: true},
	{name: "writes-hang", begin: hangCalls(kit.DiskCalls), target: 10 * time.Second, afterElection: true},
	{name: "cut-off", begin: (*sickCluster).cutOff, target: 18 * time.Second, onKafka: true, namesItself: true},
	{name: "rejected", begin: (*sickCluster).reject, target: 18 * time.Second, namesItself: true},
	{name: "large-packets", begin: (*sickCluster).loseLargePackets, target: 75 * time.Second, onKafka: true},
	{name: "large-packets-both-ways", begin: (*sickCluster).loseLargePacketsBothWays, target: 75 * time.Second},
	{name: "log-unread", begin: (*sickCluster).stopLogReader, target: 3 * time.Second, ofLog: true},
	{name: "log-closed", begin: (*sickCluster).endLogReader, target: 3 * time.Second, ofLog: true},
}

// Applications with default settings must work again while the fault lasts, and no acknowledged record may be lost or doubled.
func TestSickNode(t *testing.T) {
	if *sickCases == "" {
		t.Skip("make chaos runs this test")
	}
	pattern, err := regexp.Compile(*sickCases)
	require.NoError(t, err)
	workspace, libraries, matched := kit.Workspace(t), apps.Libraries(t), false
	for _, software := range []kafka.Software{kafka.KBroker, kafka.ApacheKafka} {
		for _, s := range sicknesses {
			for _, role := range []string{"leader", "follower", "controller"} {
				name := fmt.Sprintf("%s/%s/%s", software, s.name, role)
				if !pattern.MatchString(name) || (software == kafka.ApacheKafka && !s.onKafka) {
					continue
				}
				matched = true
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					t.Cleanup(func() {
						assert.False(t, *timed && t.Skipped(), "a case that was asked for must run, or make nightly would count it as passed")
					})
					runOn := func(software kafka.Software) *sickCluster {
						c := &sickCluster{Cluster: apps.Prepare(t, workspace, kafka.Options{Software: software, Binary: *binary})}
						c.suffer(s, role, libraries)
						return c
					}
					if c := runOn(software); c.needsComparison {
						assert.LessOrEqual(t, c.slowestWriter, runOn(kafka.ApacheKafka).slowestWriter, "the slowest writer, here and on Kafka")
					}
				})
			}
		}
	}
	require.True(t, matched, "no case matches %q", *sickCases)
}

// cast returns the sick node and the leader of all partitions. A sick controller is that leader too.
func (c *sickCluster) cast(role string) (victim, leader *kafka.Node) {
	active := c.ActiveController()
	others := c.Others(active)
	switch role {
	case "leader":
		return others[0], others[0]
	case "follower":
		return others[0], others[1]
	default:
		return active, active
	}
}

func (c *sickCluster) suffer(s sickness, role string, libraries []apps.Library) {
	if s.ofLog {
		c.pipeLogs()
	}
	require.NoError(c.T, c.StartAll(c.T.Context()))
	victim, leader := c.cast(role)
	run := apps.Start(c.Cluster, leader, libraries...)
	c.LeadAll(leader) // On a busy machine, the start of the clients can cause an election.

	began := time.Now()
	heal := sync.OnceFunc(s.begin(c, victim))
	defer heal()
	if c.Software() == kafka.ApacheKafka {
		replaced, err := c.awaitRecovery(s, victim, run)
		c.recordStalls(run, began, replaced)
		c.T.Log("what was still missing when the fault ended:", err)
	} else {
		c.requireRecovery(s, victim, run, began, s.namesItself && victim == leader)
	}
	heal()
	c.AwaitInSync()
	run.AwaitWork()
	run.Verify()
}

// requireRecovery checks what kbroker promises while a fault lasts.
func (c *sickCluster) requireRecovery(s sickness, victim *kafka.Node, run *apps.Run, began time.Time, namesItself bool) {
	replaced, err := c.awaitRecovery(s, victim, run)
	c.recordStalls(run, began, replaced)
	require.NoError(c.T, err)
	if s.afterElection {
		began = replaced
	}
	if *timed {
		for _, name := range run.Names {
			if namesItself && !slices.Contains(run.Writers, name) {
				continue // A consumer has worked again, but may have asked the sick node several times.
			}
			stall := run.Stall(name, began)
			// franz-go asks a random broker every five seconds or more, and may draw the one that still names itself several times.
			if stall > s.target && namesItself && strings.HasPrefix(name, "franz-") {
				c.needsComparison = true
				continue
			}
			assert.LessOrEqual(c.T, stall, s.target, "the stall of %s", name)
		}
		c.checkAdvice(victim)
	}
}

// awaitRecovery waits until the sick node has left the ISR, and the applications have worked since. It returns when the node left.
func (c *sickCluster) awaitRecovery(s sickness, victim *kafka.Node, run *apps.Run) (replaced time.Time, err error) {
	since := time.Now()
	witness := c.Client(kit.Seeds(c.Others(victim)[0].Addr)).SeedBrokers()[0]
	wait := c.Wait()
	wait.Pause = 200 * time.Millisecond
	err = wait.For(c.T.Context(), "the applications to work despite the fault", func(ctx context.Context) error {
		if !s.ofLog && replaced.IsZero() {
			if err := outOfSync(ctx, witness, victim); err != nil {
				return err
			}
			replaced, since = time.Now(), time.Now()
		}
		return run.WorkedSince(since, run.Names)
	})
	return replaced, err
}

// checkAdvice asks a healthy node and the sick one for the cluster's health. All nodes run, so none is to be started or removed.
func (c *sickCluster) checkAdvice(victim *kafka.Node) {
	for _, n := range []*kafka.Node{c.Others(victim)[0], victim} {
		out, _ := kit.KBroker(c.Program().Path, n.Addr).CombinedOutput(c.T.Context(), "health") // It fails if the cluster is unhealthy.
		c.T.Logf("health at node %d, while node %d is sick:\n%s", n.ID, victim.ID, out)
		assert.Contains(c.T, out, "healthy: ")
		assert.NotRegexp(c.T, `(?i)\bstart (it|the|them|that)\b|(broker|quorum) remove`, out)
	}
}

// outOfSync returns an error until a broker says that the feed goes on without a node.
func outOfSync(ctx context.Context, broker kmsg.Requestor, n *kafka.Node) error {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(apps.Feed)}}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	if p := resp.Topics[0].Partitions[0]; slices.Contains(p.ISR, n.ID) {
		return fmt.Errorf("node %d is still in the ISR %v of leader %d", n.ID, p.ISR, p.Leader)
	}
	return nil
}

func (c *sickCluster) recordStalls(run *apps.Run, began, replaced time.Time) {
	for _, name := range run.Writers {
		c.slowestWriter = max(c.slowestWriter, run.Stall(name, began))
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s: ", c.Software())
	if !replaced.IsZero() {
		fmt.Fprintf(&b, "the node left the ISR after %.1f s; ", replaced.Sub(began).Seconds())
	}
	c.T.Log(b.String() + run.Stalls(began))
}
