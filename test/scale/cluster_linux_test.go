package scale

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/compat/wire"
	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/internal/loopdisk"
)

var (
	percent = flag.Int("scale", 0, "run the tests at this percentage of their full sizes")
	program = flag.String("kbroker", "", "the binary to test; by default this tree is built")
)

// errNoDevices is why no loop device can be mounted, or nil.
var errNoDevices = errors.New("make scale runs this test")

func TestMain(m *testing.M) {
	if flag.Parse(); *percent > 0 {
		errNoDevices = loopdisk.Isolate()
	}
	// The nodes must collect their garbage as they do in production.
	os.Unsetenv("GOGC")
	os.Unsetenv("GOMEMLIMIT")
	m.Run()
}

// scaled applies -scale to a full size. Without that flag it skips the test.
func scaled(t *testing.T, full int) int {
	if *percent <= 0 {
		t.Skip("make scale runs this test")
	}
	return max(1, full**percent/100)
}

// patience bounds every wait. It allows for a machine that is ten times slower than usual.
const patience = 30 * time.Minute

// cluster is real processes that end with their test. A step that fails ends the test.
type cluster struct {
	*testing.T
	processes *kit.Cluster
	nodes     []*kafka.Node
	admin     *kadm.Client
	// http has the address of each node's metrics.
	http map[*kafka.Node]string
}

// start runs the nodes through the wrapper, if there is one.
func start(t *testing.T, o kafka.Options, wrapper ...string) *cluster {
	o.Binary = cmp.Or(o.Binary, *program)
	processes := kit.Prepare(t, kit.Workspace(t), o)
	processes.Patience = patience
	c := &cluster{T: t, processes: processes, nodes: processes.Nodes(), http: map[*kafka.Node]string{}}
	ports, err := kafka.FreePorts(len(c.nodes))
	require.NoError(t, err)
	for i, n := range c.nodes {
		n.Wrapper = wrapper
		address := fmt.Sprint("127.0.0.1:", ports[i])
		c.http[n] = "u:p@" + address // A secured node wants a login.
		require.NoError(t, n.Configure("http.listener="+address, "http.pprof.enable=true", "http.auth.username=u", "http.auth.password=p"))
	}
	require.NoError(t, processes.StartAll(t.Context()))
	c.admin = kadm.NewClient(c.client())
	c.admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	return c
}

func (c *cluster) client(options ...kgo.Opt) *kgo.Client {
	return c.processes.DefaultClient(append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.RequestTimeoutOverhead(time.Minute), kgo.ProduceRequestTimeout(time.Minute))...)
}

// launch starts a stopped node and waits until it responds, however long it recovers.
func (c *cluster) launch(n *kafka.Node) {
	require.NoError(c, n.Launch())
	c.await("the node responds", 50*time.Millisecond, func() bool {
		conn, err := wire.Dial(c.Context(), n.Addr)
		if err == nil {
			defer conn.Close()
			_, err = conn.Request(c.Context(), kmsg.NewPtrApiVersionsRequest())
		}
		return err == nil
	})
}

// create makes a topic with a replica on every node, and waits until its leaders serve. Each setting is key=value.
func (c *cluster) create(topic string, partitions int, settings ...string) {
	configs := map[string]*string{}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		configs[key] = &value
	}
	_, err := c.admin.CreateTopic(c.Context(), int32(partitions), int16(len(c.nodes)), configs, topic)
	require.NoError(c, err)
	c.records(topic)
}

// records returns the sum of a topic's end offsets, once all its partitions are served.
func (c *cluster) records(topic string) (sum int64) {
	var ends kadm.ListedOffsets
	c.await("topic "+topic+" is served", 100*time.Millisecond, func() bool {
		var err error
		ends, err = c.admin.ListEndOffsets(c.Context(), topic)
		return err == nil && ends.Error() == nil && len(ends) > 0
	})
	ends.Each(func(end kadm.ListedOffset) { sum += end.Offset })
	return sum
}

func (c *cluster) await(what string, interval time.Duration, holds func() bool) {
	c.Helper()
	w := c.processes.Wait()
	w.Pause = interval
	require.NoError(c, w.Until(c.Context(), what, holds))
}

// metric returns the sum of a node's series that begin with a text. There must be one.
func (c *cluster) metric(n *kafka.Node, prefix string) (sum float64) {
	resp, err := http.Get("http://" + c.http[n] + "/metrics")
	require.NoError(c, err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	require.NoError(c, err)
	found := false
	for line := range strings.Lines(string(page)) {
		if strings.HasPrefix(line, prefix) {
			value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			require.NoError(c, err)
			sum, found = sum+value, true
		}
	}
	require.True(c, found, "node %d has no metric %s", n.ID, prefix)
	return sum
}

// usage describes a process.
type usage struct {
	// cpu is in seconds since its start, and diskReads in bytes.
	cpu, diskReads float64
	// memory is its present anonymous memory in bytes, which a container cannot reclaim.
	memory float64
}

func (c *cluster) usage(n *kafka.Node) usage {
	process, err := procfs.NewProc(n.PID())
	require.NoError(c, err, "node %d has ended", n.ID)
	stat, statErr := process.Stat()
	transfers, ioErr := process.IO()
	status, statusErr := process.NewStatus()
	require.NoError(c, errors.Join(statErr, ioErr, statusErr))
	return usage{cpu: stat.CPUTime(), diskReads: float64(transfers.ReadBytes), memory: float64(status.RssAnon)}
}

// A case whose cost must be linear runs at its size, and before that at 1/growthStep of it.
const growthStep = 4

// checkLinear fails if the cost for each unit of the job has doubled. Quadratic work would have made it four times as high.
func checkLinear(t *testing.T, what string, small, large float64) {
	t.Helper()
	t.Logf("%s: %.1f times as much for %d times the job", what, large/small, growthStep)
	if large > 2*growthStep*small {
		t.Errorf("%s grows faster than the job", what)
	}
}
