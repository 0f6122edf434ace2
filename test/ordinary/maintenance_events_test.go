package ordinary

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/apps"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// maintenanceEvent is an everyday event that needs only signals and Kafka's admin requests, so that it is the same on both brokers.
// When it begins, node 1 leads the writers' topics and is the only coordinator.
type maintenanceEvent struct {
	name string
	// before, if set, prepares the event while the applications already run. What they see meanwhile does not count.
	before, do func(*trial)
	// single takes one node instead of three, spare prepares a fourth broker, and secure makes the applications use TLS and SASL.
	single, spare, secure bool
	// apart runs the controller as a process of its own.
	apart bool
	// hangsRarely is set if the event can make KafkaJS hang, but only now and then. It gets further rounds for that.
	hangsRarely bool
	// settings are for all nodes.
	settings []string
	// intends lists the harm that is the purpose of the event.
	intends []apps.HarmKind
	// rereaders is how the names of the groups begin that are known to read records again. docs/understand/differences.md must list the case.
	rereaders string
}

var maintenanceEvents = []maintenanceEvent{
	{name: "rolling-restart", do: (*trial).restartInTurn},
	{name: "secure-rolling-restart", do: (*trial).restartInTurn, secure: true},
	{name: "full-restart", do: (*trial).restartAll, hangsRarely: true},
	{name: "single-restart", do: (*trial).restartAll, single: true},
	// kafka-go learns that its coordinator is gone only at its next heartbeat, and cannot commit what it gets until then. kbroker delivers
	// records again before that heartbeat, where Kafka delivers none for nine seconds.
	{name: "crash", do: (*trial).crashOne, rereaders: "kafka-go-group"},
	{name: "waiting-start", do: (*trial).startInVain, spare: true},
	{name: "elections", do: (*trial).electInTurn},
	{name: "moves", before: (*trial).startSpare, do: (*trial).moveToSpare, spare: true},
	{name: "add-broker", do: (*trial).addBroker, spare: true},
	{name: "remove-broker", before: (*trial).addBroker, do: (*trial).removeBroker, spare: true},
	{name: "add-partitions", do: (*trial).addPartitions},
	{name: "create-topic", do: (*trial).createTopics},
	{
		name: "missing-topic", before: (*trial).startTenants, do: (*trial).loseController, single: true, apart: true,
		settings: []string{"auto.create.topics.enable=true"},
	},
	{name: "delete-topic", do: (*trial).recreateTopics, intends: []apps.HarmKind{apps.Reset, apps.Duplicate, apps.Loss}},
	{name: "idle-connection", do: (*trial).writeRarely, settings: []string{fmt.Sprint("connections.max.idle.ms=", maxIdle.Milliseconds())}},
}

// trial is one event on a new cluster with new applications.
type trial struct {
	*apps.Cluster
	run       *apps.Run
	libraries []apps.Library
	// voters are the nodes that run from the beginning. spare is a broker that does not, or nil.
	voters []*kafka.Node
	spare  *kafka.Node
}

type harmByLibrary = map[string]*apps.Harm

// play returns what the applications of each library have seen of the event.
func (e maintenanceEvent) play(t *testing.T, w *kafka.Workspace, o kafka.Options, round int, libraries []apps.Library) harmByLibrary {
	voters := 3
	if e.single {
		voters = 1
	}
	o.Nodes = voters
	if e.spare {
		o.Nodes++
	}
	if e.apart {
		o.Controllers = 1
	}
	o.Config = map[string]string{
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "min.insync.replicas": fmt.Sprint(min(2, voters)),
		"auto.leader.rebalance.enable": "false", "auto.create.topics.enable": "false", "group.initial.rebalance.delay.ms": "3000",
	}
	var login *apps.Login
	if e.secure {
		login = apps.AddLogin(t, &o)
	}
	c := &trial{Cluster: &apps.Cluster{Cluster: kit.Prepare(t, w, o, e.settings...)}, libraries: libraries}
	c.voters = c.Nodes()[:voters]
	if e.spare {
		c.prepareSpare()
	}
	c.StartNodes(slices.Concat(c.voters, c.Voters()[:o.Controllers])...)
	require.NoError(t, c.AwaitBrokers(t.Context(), voters))
	c.run = apps.StartCrowd(c.Cluster, login, libraries)
	if e.before != nil {
		e.before(c)
		c.run.Settle()
	}
	// The applications settle in step with the writes, so without this wait each round would begin at about the same moment between two
	// records. The rounds would then repeat one piece of bad luck, such as a record that all groups get just before their coordinator moves.
	c.run.SleepFor(float64(round%decisiveRounds) / decisiveRounds)
	began := time.Now()
	e.do(c)
	harm := c.run.Harm(began)
	for _, h := range harm {
		for _, kind := range e.intends {
			delete(h.Victims, kind)
		}
		for _, example := range e.takeKnownDuplicates(h) {
			t.Logf("a known duplicate: %s", example)
		}
	}
	return harm
}

// takeKnownDuplicates removes the duplicates of the event's rereaders from a library's harm, and returns them.
func (e maintenanceEvent) takeKnownDuplicates(h *apps.Harm) (known []string) {
	if e.rereaders == "" || h.Victims == nil {
		return nil
	}
	var others []string
	for _, example := range h.Victims[apps.Duplicate] {
		if strings.HasPrefix(example, e.rereaders) {
			known = append(known, example)
		} else {
			others = append(others, example)
		}
	}
	h.Victims[apps.Duplicate] = others
	return known
}

func TestOnlyKnownDuplicatesAreExcused(t *testing.T) {
	group, writer := "kafka-go-group-0: read twice", "kafka-go-producer: written twice"
	h := &apps.Harm{Victims: map[apps.HarmKind][]string{apps.Duplicate: {group, writer}, apps.Reset: {group}}}
	assert.Empty(t, maintenanceEvent{}.takeKnownDuplicates(h))
	assert.Equal(t, []string{group}, maintenanceEvent{rereaders: "kafka-go-group"}.takeKnownDuplicates(h))
	assert.Equal(t, map[apps.HarmKind][]string{apps.Duplicate: {writer}, apps.Reset: {group}}, h.Victims)
}

// prepareSpare takes the last node out of the quorum.
func (c *trial) prepareSpare() {
	c.spare = c.Node(int32(len(c.voters)) + 1)
	var voters []string
	for _, n := range c.voters {
		voters = append(voters, fmt.Sprintf("%d@%s", n.ID, n.ControllerAddr()))
	}
	for _, n := range c.Nodes() {
		require.NoError(c.T, n.Configure("controller.quorum.voters="+strings.Join(voters, ",")))
	}
	require.NoError(c.T, c.spare.Configure("process.roles=broker", "listeners=PLAINTEXT://"+c.spare.Addr))
}

// downTime stands for a reboot or a new pod. kbroker alone would be back before the clients have used up their retries, which hides what
// they do then.
const downTime = 12 * time.Second

// restartInTurn goes on as soon as the replicas are in sync, as an operator's script does. Only the first node stays down for a while.
func (c *trial) restartInTurn() {
	for i, n := range c.voters {
		c.StopNodes(n)
		if i == 0 {
			time.Sleep(downTime)
		}
		c.StartNodes(n)
		c.AwaitInSync()
	}
}

// restartAll kills a node of Apache Kafka that does not end, as a service manager does. Without a quorum, that node would wait for five
// minutes.
func (c *trial) restartAll() {
	var stopping sync.WaitGroup
	for _, n := range c.voters {
		stopping.Go(func() {
			err := n.StopWithin(c.T.Context(), 20*time.Second)
			if n.Software() == kafka.KBroker {
				assert.NoError(c.T, err)
			}
		})
	}
	stopping.Wait()
	time.Sleep(downTime)
	c.StartNodes(c.voters...)
	c.AwaitInSync()
}

// crashOne leaves the node down until another has taken over, and the applications have had to work without it.
func (c *trial) crashOne() {
	victim, survivor := c.voters[0], c.Client(kit.Seeds(c.voters[1].Addr)).SeedBrokers()[0]
	victim.Kill()
	c.Await("another leader", func(ctx context.Context) error {
		topics, err := kit.Describe(ctx, survivor, []string{apps.Feed})
		if err == nil && topics[apps.Feed].Partitions[0].Leader == victim.ID {
			return errors.New("the killed node still leads")
		}
		return err
	})
	c.run.Idle(5 * time.Second)
	c.StartNodes(victim)
	c.AwaitInSync()
}

// startInVain starts a broker that finds no controller, and gives its address to new producers, beside those of two healthy brokers.
func (c *trial) startInVain() {
	const producersOfEachLibrary = 8
	nobody := fmt.Sprintf("controller.quorum.voters=1@%s", c.spare.ControllerAddr()) // A broker does not open that port.
	require.NoError(c.T, c.spare.Configure(nobody, "initial.broker.registration.timeout.ms=3600000"))
	require.NoError(c.T, c.spare.Launch())
	var newcomers []apps.Application
	for _, l := range c.libraries {
		for i := range producersOfEachLibrary {
			a := l.Writer("producer", fmt.Sprint("newcomer-", i))
			a.Bootstrap = strings.Join([]string{c.spare.Addr, c.voters[0].Addr, c.voters[1].Addr}, ",")
			newcomers = append(newcomers, a)
		}
	}
	c.CreateTopics(1, apps.TopicsOf(newcomers)...)
	c.run.Idle(10 * time.Second) // Java takes that long to get to where it waits.
	c.run.Launch(newcomers...)
}

// electInTurn gives each node the leadership of everything, with preferred elections. No replica moves.
func (c *trial) electInTurn() {
	for _, n := range slices.Backward(c.voters) {
		c.place(slices.Concat([]*kafka.Node{n}, c.Others(n))...)
		c.run.Idle(3 * time.Second)
	}
}

// place gives all partitions the same replicas, and makes the first their leader.
func (c *trial) place(nodes ...*kafka.Node) {
	c.Arrange("the replicas to be in place", func(kadm.PartitionDetail) []int32 { return apps.IDs(nodes) })
}

func (c *trial) startSpare() { c.StartNodes(c.spare) }

// moveToSpare takes the leader's and the coordinator's replicas away from it.
func (c *trial) moveToSpare() { c.place(c.spare, c.voters[1], c.voters[2]) }

// addBroker makes a broker that no client knows the leader and coordinator of everything.
func (c *trial) addBroker() {
	c.startSpare()
	c.place(c.spare, c.voters[0], c.voters[1])
}

// removeBroker stops the broker as soon as it is drained, so a client that has not noticed the move finds nobody there.
func (c *trial) removeBroker() {
	c.place(c.voters...)
	c.StopNodes(c.spare)
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = c.spare.ID
	resp, err := req.RequestWith(c.T.Context(), c.Client())
	require.NoError(c.T, err)
	require.NoError(c.T, kerr.ErrorForCode(resp.ErrorCode))
}

func (c *trial) addPartitions() {
	added, err := c.Admin().CreatePartitions(c.T.Context(), 2, append(slices.Clone(c.run.Writers), apps.Feed)...)
	require.NoError(c.T, errors.Join(err, added.Error()))
	c.run.Idle(10 * time.Second) // The clients that refresh their metadata most often have then seen them.
}

// createTopics starts a producer and a group of each library the moment that their topics are created.
func (c *trial) createTopics() {
	var newcomers []apps.Application
	for _, l := range c.libraries {
		producer := l.Writer("producer", "newcomer")
		newcomers = append(newcomers, producer, l.Member("group", "new-group", producer.Topic))
	}
	c.CreateTopics(1, apps.TopicsOf(newcomers)...)
	c.run.Launch(newcomers...)
}

// startTenants starts producers that keep naming new topics, beside one that exists.
func (c *trial) startTenants() {
	var producers []apps.Application
	for _, l := range c.libraries {
		if l.HasAllKinds() {
			producers = append(producers, l.Writer("tenants", "tenants"))
		}
	}
	if len(producers) > 0 {
		c.CreateTopics(1, apps.TopicsOf(producers)...)
		c.run.Launch(producers...)
	}
}

// loseController leaves the broker without a controller, for long enough that requests which wait for one would pile up.
func (c *trial) loseController() {
	controller := c.Voters()[0]
	controller.Kill()
	time.Sleep(40 * time.Second)
	c.StartNodes(controller)
}

// recreateTopics deletes all topics that the applications use, and creates them again at once.
func (c *trial) recreateTopics() {
	admin, topics := c.Admin(), append(slices.Clone(c.run.Writers), apps.Feed)
	deleted, err := admin.DeleteTopics(c.T.Context(), topics...)
	require.NoError(c.T, errors.Join(err, deleted.Error()))
	c.CreateTopics(apps.CrowdPartitions, apps.Feed)
	c.CreateTopics(1, c.run.Writers...)
	c.Await("the new topics", func(ctx context.Context) error {
		_, err := admin.ListEndOffsets(ctx, topics...)
		return err
	})
}

// maxIdle stands for the default of ten minutes. It is longer than the longest wait of a fetch, which is ten seconds in kafka-go.
const maxIdle = 12 * time.Second

// writeRarely starts producers whose connections the brokers close between two records.
func (c *trial) writeRarely() {
	var rare []apps.Application
	for _, l := range c.libraries {
		a := l.Writer("producer", "rare")
		a.Pace = maxIdle * 3 / 2
		rare = append(rare, a)
	}
	c.CreateTopics(1, apps.TopicsOf(rare)...)
	c.AwaitInSync()
	c.run.Launch(rare...)
}
