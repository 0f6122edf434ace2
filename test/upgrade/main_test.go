//go:build upgrade

package upgrade

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
)

// release is a version whose data every later one has to open.
type release struct {
	name, commit string
	// level is the highest kbroker.version that it supports.
	level int
	// binary lies in a directory with the release's source.
	binary string
}

var (
	first    = &release{name: "38909b0", commit: "38909b043078b0493155c07a12064d94f9bee8d7", level: 0}
	second   = &release{name: "10da8db", commit: "10da8db1b20a612bd53684a0d371a6f1a4e434e0", level: 1}
	third    = &release{name: "8220a284", commit: "8220a284ddbad7bf36d00b1b1f53eaee5c273429", level: 3}
	fourth   = &release{name: "f0b6d5bd", commit: "f0b6d5bdc477aa24b98b67f5865dba01b919a2e0", level: 4}
	fifth    = &release{name: "10b1c04a", commit: "10b1c04a1916159afc91f0b3822ff305ba4f03e4", level: 5}
	sixth    = &release{name: "543664a5", commit: "543664a547c2d5480f47f68880ddbc84e6a5483d", level: 6}
	seventh  = &release{name: "03351732", commit: "0335173225f0e27ce595f812f066457426f970ca", level: 7}
	eighth   = &release{name: "321f3ce5", commit: "321f3ce54b477999a3b90a7b3aea673e921b759e", level: 8}
	ninth    = &release{name: "d11461ba", commit: "d11461bab533a9473fd9765c8ab506aee0a177d8", level: 8}
	tenth    = &release{name: "233696a4", commit: "233696a40daf118321af8b9fca1d8cde2db2188f", level: 8}
	releases = []*release{first, second, third, fourth, fifth, sixth, seventh, eighth, ninth, tenth}
	// last is the only release that serves beside this tree, and that a cluster can roll back to.
	last = releases[len(releases)-1]
	// shortReleases are the only ones that -short builds, because each build takes minutes.
	shortReleases = []*release{first, third, eighth, tenth}
)

func (r *release) isLeftOut() bool { return testing.Short() && !slices.Contains(shortReleases, r) }

// hasLatestLevel reports whether this tree has added no feature level since the release.
func (r *release) hasLatestLevel() bool { return r.level == int(metadata.LatestLevel) }

func (r *release) needsMigration() bool { return r.level < int(metadata.OldestServedLevel) }

// forEachRelease runs a subtest for each release. With -short it takes only the oldest and the newest.
func forEachRelease(t *testing.T, test func(t *testing.T, r *release)) {
	for i, r := range releases {
		if testing.Short() && i > 0 && i < len(releases)-1 {
			continue
		}
		t.Run(r.name, func(t *testing.T) {
			r.install(t)
			test(t, r)
		})
	}
}

// forReleasesAtOnce is forEachRelease for stories that mostly wait. A short run shares its machine with other suites, and takes turns.
func forReleasesAtOnce(t *testing.T, test func(t *testing.T, r *release)) {
	forEachRelease(t, func(t *testing.T, r *release) {
		if !testing.Short() {
			t.Parallel()
		}
		test(t, r)
	})
}

// patience bounds every wait. It only has to be long enough for a busy machine.
const patience = kit.Patience

var (
	workspace *kafka.Workspace
	// current is the binary of this tree.
	current string
)

func TestMain(m *testing.M) {
	flag.StringVar(&current, "kbroker", "", "the binary to upgrade to; by default this tree is built")
	flag.Parse()
	code := 1
	if err := build(); err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else {
		code = m.Run()
	}
	if workspace != nil {
		workspace.Close()
	}
	os.Exit(code)
}

func build() (err error) {
	if workspace, err = kafka.NewWorkspace(); err != nil {
		return err
	}
	if current == "" {
		if current, err = workspace.Broker(""); err != nil {
			return err
		}
	}
	for _, r := range releases {
		dir, err := kafka.CacheDir("kbroker-" + r.commit)
		if err != nil {
			return err
		}
		r.binary = filepath.Join(dir, "kbroker")
	}
	return nil
}

// install builds a release when a test first needs it. It skips the test if this run leaves the release out.
func (r *release) install(t *testing.T) {
	if r.isLeftOut() {
		t.Skipf("-short does not build release %s", r.name)
	}
	_, err := kafka.BuildCommit(t.Context(), r.commit)
	require.NoError(t, err)
}

// cluster is a set of real nodes, each of which runs a release or the current binary.
type cluster struct {
	*kit.Cluster
	t *testing.T
	// founder is the binary with which the cluster began.
	founder string
	// running is the binary that was last started. This tree's command line does not know the releases before 0.8.0.
	running string
	// syncsByDefault is set once kbroker.version has been raised to 9.
	syncsByDefault bool
	// uploaded and lastSchemaID are what useLevel3 has added.
	uploaded     []string
	lastSchemaID int
	// synced is what useLevel4 has added.
	synced []string
	// source is the cluster that this one mirrors, and mirrored is what useLevel5 has written there.
	source   *cluster
	mirrored []string
	// mixed is nil unless the founder has level 5.
	mixed *mixedTransactions
}

// prepare writes the configuration of a cluster and starts nothing. settings are key=value.
func prepare(t *testing.T, binary string, nodes int, settings ...string) *cluster {
	// Cleanups run in reverse order, and a directory cannot be removed while a node writes to it. So the store comes first.
	store := t.TempDir()
	c := kit.Prepare(t, workspace, kafka.Options{Binary: binary, Nodes: nodes})
	if hasLevel3(binary) {
		enableLevel3(t, store, c.Nodes())
	}
	for _, n := range c.Nodes() {
		require.NoError(t, n.Configure(append([]string{"log.cleaner.backoff.ms=100", "broker.heartbeat.interval.ms=500"}, settings...)...))
	}
	return newCluster(t, c, binary)
}

func newCluster(t *testing.T, c *kit.Cluster, founder string) *cluster {
	c.Binary = founder
	if len(c.Nodes()) == 1 {
		c.Login = append(c.Login, kgo.Dialer(dialPatiently))
	}
	return &cluster{Cluster: c, t: t, founder: founder}
}

func start(t *testing.T, binary string, nodes int, settings ...string) *cluster {
	c := prepare(t, binary, nodes, settings...)
	c.start(binary, c.Nodes()...)
	return c
}

// start runs stopped nodes at the same time, so that they find a quorum.
func (c *cluster) start(binary string, nodes ...*kafka.Node) {
	for _, r := range releases {
		if r.binary == binary {
			r.install(c.t)
		}
	}
	for _, n := range nodes {
		n.SetBinary(binary)
	}
	c.running = binary
	c.StartNodes(nodes...)
	require.NoError(c.t, c.AwaitBrokers(c.t.Context(), len(c.Nodes())))
}

func (c *cluster) stop(nodes ...*kafka.Node) { c.StopNodes(nodes...) }

// restart stops all nodes and starts them with a binary.
func (c *cluster) restart(binary string) {
	c.stop(c.Nodes()...)
	c.start(binary, c.Nodes()...)
}

func (c *cluster) clientOptions() []kgo.Opt { return c.ClientOptions() }

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client { return c.Client(opts...) }

// dialPatiently waits for a node that restarts. The client gives a transaction up when it reaches no node at all.
func dialPatiently(ctx context.Context, network, address string) (net.Conn, error) {
	for deadline := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return conn, err
		}
	}
}

func (c *cluster) admin() *kadm.Client { return c.Admin() }

// execute runs a binary and returns its standard output. An error quotes both outputs.
func execute(ctx context.Context, binary, input string, args ...string) (string, error) {
	// The profiles of whoever runs the tests stay untouched.
	env := []string{"HOME=" + workspace.Dir(), "XDG_CONFIG_HOME=" + workspace.Dir()}
	return kit.Program{Path: binary, Input: input, Env: env}.Output(ctx, args...)
}

// try runs a subcommand against the cluster.
func (c *cluster) try(binary, format string, a ...any) (string, error) {
	return execute(c.t.Context(), binary, "a line\n", append(kit.Words(format, a...), "--bootstrap", c.Bootstrap())...)
}

// run is try with the founder's command line, which has to work with later versions.
func (c *cluster) run(format string, a ...any) string {
	c.t.Helper()
	out, err := c.try(c.founder, format, a...)
	require.NoError(c.t, err)
	return out
}

func (c *cluster) eventually(check func(t *assert.CollectT)) {
	c.t.Helper()
	c.Eventually(check)
}

// read returns the records of a topic up to its present end, without markers, ordered by partition and offset.
func (c *cluster) read(topic string, committed bool) []*kgo.Record {
	c.t.Helper()
	return c.Read(topic, committed)
}

func values(records []*kgo.Record) (texts []string) {
	for _, r := range records {
		texts = append(texts, string(r.Value))
	}
	return texts
}

// write produces one record for each text to a partition.
func (c *cluster) write(topic string, partition int32, texts ...string) {
	c.t.Helper()
	cl := c.client()
	defer cl.Close()
	for _, text := range texts {
		r := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(text), Value: []byte(text)}
		require.NoError(c.t, cl.ProduceSync(c.t.Context(), r).FirstErr())
	}
}

// forceSnapshot changes a setting of the cluster until each running node has replaced its snapshot of the metadata twice. The log
// that was there before is gone by then.
func (c *cluster) forceSnapshot() {
	adm := c.admin()
	seen := map[*kafka.Node]map[string]bool{}
	for _, n := range c.Nodes() {
		if n.Running() {
			seen[n] = map[string]bool{}
		}
	}
	for i := 0; len(seen) > 0; i++ {
		require.Less(c.t, i, 10000, "no snapshot is written")
		_, err := adm.AlterBrokerConfigs(c.t.Context(), []kadm.AlterConfig{{Name: "log.cleaner.io.max.bytes.per.second", Value: new(fmt.Sprintf("1%018d.%016000d", i, 0))}})
		require.NoError(c.t, err)
		for n, names := range seen {
			found, _ := filepath.Glob(filepath.Join(n.LogDir(), "__cluster_metadata-0", "*.snapshot"))
			if len(found) > 0 {
				names[found[len(found)-1]] = true
			}
			if len(names) > 3 {
				delete(seen, n)
			}
		}
	}
}

// smallSnapshots lets forceSnapshot end soon.
const smallSnapshots = "metadata.log.max.record.bytes.between.snapshots=20000"

// withAuthorizer turns ACLs on, and leaves all permissions to the clients that do not log in.
var withAuthorizer = []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"}
