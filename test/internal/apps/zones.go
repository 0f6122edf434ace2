package apps

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/internal/netns"
	"github.com/kbroker/kbroker/test/manual"
)

// ZoneNames are the zones of docs/deploy/zones.md.
var ZoneNames = []string{"a", "b", "c"}

// ZoneOf returns the zone of a node. Brokers 1, 4 and 7 and the first controller are in zone a.
func ZoneOf(id int32) string {
	if id >= kafka.FirstController {
		return ZoneNames[id-kafka.FirstController]
	}
	return ZoneNames[int(id-1)%len(ZoneNames)]
}

// IDs returns the ids of nodes, which are also the numbers of their hosts.
func IDs(nodes []*kafka.Node) (ids []int32) {
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	return ids
}

// IDList returns the ids of nodes as the arguments of a command.
func IDList(nodes []*kafka.Node) string { return strings.Trim(fmt.Sprint(IDs(nodes)), "[]") }

// Zones is a cluster of nine brokers and three dedicated controllers, which run the files of docs/deploy/zones.md.
type Zones struct {
	*Cluster
	// Apps is set by StartApplications.
	Apps *Run

	brokerFile, controllerFile []string
}

// RunMatching runs a subtest for each case whose name matches. They run one after the other, because they measure times.
func RunMatching(t *testing.T, pattern string, names []string, test func(t *testing.T, name string)) {
	wanted, err := regexp.Compile(pattern)
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(names, wanted.MatchString), "%q matches none of %v", pattern, names)
	for _, name := range names {
		if wanted.MatchString(name) {
			t.Run(name, func(t *testing.T) {
				t.Cleanup(func() { assert.False(t, t.Skipped(), "make nightly would count a skipped case as passed") })
				test(t, name)
			})
		}
	}
}

// StartZones returns a running cluster without topics. The settings are added to the brokers' file.
func StartZones(t *testing.T, w *kafka.Workspace, binary string, settings ...string) *Zones {
	page := manual.OpenPart(t, "deploy/zones.md")
	z := &Zones{Cluster: &Cluster{Net: netns.New(t, 0)}}
	z.Net.Need("nft")
	shared := page.Listing("Configure")
	z.controllerFile = slices.Concat(shared, page.Listing("Configure"))
	z.brokerFile = slices.Concat(shared, page.Listing("Configure"), settings)
	z.Cluster.Cluster = kit.Prepare(t, w, kafka.Options{Binary: binary, Nodes: 9, Controllers: len(ZoneNames)})
	for _, n := range z.All() {
		z.install(n)
	}
	require.NoError(t, z.StartAll(t.Context()))
	return z
}

// install gives a node a host, and the page's file with its own id, zone, addresses and directory.
func (z *Zones) install(n *kafka.Node) {
	z.Net.AddHost(n.ID)
	n.Wrapper = z.Net.Inside(n.ID)
	host := z.Net.Addr(n.ID)
	lines := z.controllerFile
	if n.ID < kafka.FirstController {
		lines = z.brokerFile
		n.Addr = host + ":9092"
	}
	id := fmt.Sprint("node.id=", n.ID)
	changes := []string{
		"node.id=101", id, "node.id=1", id, "broker.rack=a", "broker.rack=" + ZoneOf(n.ID),
		"//kafka1", "//" + host, "//controller-a", "//" + host, "/var/lib/kbroker/data", n.LogDir(),
	}
	for _, voter := range z.Voters() {
		changes = append(changes, "@controller-"+ZoneOf(voter.ID), "@"+z.Net.Addr(voter.ID))
	}
	text := strings.NewReplacer(changes...).Replace(strings.Join(lines, "\n") + "\n")
	require.NoError(z.T, os.WriteFile(n.ConfigFile(), []byte(text), 0o600))
}

// AddBroker starts a broker with the next id.
func (z *Zones) AddBroker() *kafka.Node {
	id := int32(len(z.All()) - len(z.Voters()) + 1)
	n, err := z.AddNode(z.T.Context(), fmt.Sprint(id), id, kafka.KBroker, "PLAINTEXT")
	require.NoError(z.T, err)
	z.install(n)
	z.StartNodes(n)
	return n
}

// In returns the brokers and the controller of a zone.
func (z *Zones) In(zone string) []*kafka.Node {
	return slices.DeleteFunc(z.All(), func(n *kafka.Node) bool { return ZoneOf(n.ID) != zone })
}

// Outside returns the nodes of the other zones.
func (z *Zones) Outside(zone string) []*kafka.Node {
	return slices.DeleteFunc(z.All(), func(n *kafka.Node) bool { return ZoneOf(n.ID) == zone })
}

// StartApplications returns once all applications work. Unless leaders is empty, that zone leads everything but the table.
// All Java clients get javaSettings, which have the form key=value.
func (z *Zones) StartApplications(leaders string, libraries []Library, javaSettings ...string) {
	r, all := newRun(z.Cluster), oneOfEachKind(libraries)
	r.pace = 3 * usualPace // This cluster has more nodes and applications on the same machine.
	r.javaSettings = javaSettings
	r.createTopics(1, all)
	z.Run("topic create %s --partitions 9 --config cleanup.policy=compact --config segment.ms=10000 "+
		"--config min.cleanable.dirty.ratio=0.01", Table)
	r.caches = map[string]*cache{}
	for i, l := range libraries {
		for _, zone := range ZoneNames {
			consumer := l.other("consumer", "rack-"+zone, Feed)
			consumer.Zone = zone
			all = append(all, consumer)
		}
		reader := l.other("cache", "cache", Table)
		reader.Zone = ZoneNames[i]
		r.caches[reader.Name] = newCache()
		all = append(all, l.other("table", "table", Table), reader)
	}
	z.AwaitInSync(Table)
	z.Arrange("the leaders to be in their zone", func(p kadm.PartitionDetail) []int32 {
		first := slices.IndexFunc(p.Replicas, func(id int32) bool { return ZoneOf(id) == leaders })
		if first < 0 || p.Topic == Table {
			return p.Replicas
		}
		return slices.Concat(p.Replicas[first:], p.Replicas[:first])
	})
	z.Apps = r
	r.start(libraries, all)
	r.AwaitCaches()
}

// Verify waits until the cluster has recovered, checks all records and tables, and ends the applications. The controllers must have
// evicted no broker but the faulty ones.
func (z *Zones) Verify(faulty ...*kafka.Node) {
	z.AwaitInSync()
	z.Apps.AwaitWork()
	z.Apps.AwaitCaches()
	z.Apps.verifyTable()
	z.Apps.Verify()
	z.Await("the cluster to be healthy", func(ctx context.Context) error {
		_, err := z.Program().Output(ctx, "health")
		return err
	})
	require.NoError(z.T, kit.UnexpectedExit(z.All()...))
	// A faulty broker must be found, which also shows that the pattern still fits the log.
	assert.ElementsMatch(z.T, slices.DeleteFunc(IDs(faulty), func(id int32) bool { return id >= kafka.FirstController }), z.evicted(),
		"the faulty brokers, and those that the controllers have evicted")
}

var evictionLine = regexp.MustCompile(`a broker (?:seems to have failed|is alive but cannot work|is fenced).*?\bbroker"?[=:] ?(\d+)`)

// evicted returns the brokers that a controller has evicted, fenced or made resign, other than for their shutdown.
func (z *Zones) evicted() (ids []int32) {
	for _, controller := range z.Voters() {
		for line := range strings.Lines(controller.Output()) {
			match := evictionLine.FindStringSubmatch(line)
			if match == nil || strings.Contains(line, "it shuts down") {
				continue
			}
			id, err := strconv.Atoi(match[1])
			require.NoError(z.T, err)
			ids = append(ids, int32(id))
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
