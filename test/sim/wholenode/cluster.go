package wholenode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/node"
)

// The values of process.roles.
const (
	combined       = "broker,controller"
	brokerOnly     = "broker"
	controllerOnly = "controller"
)

const (
	logDir         = "/data"
	brokerPort     = ":9092"
	controllerPort = ":9093"
)

// cluster is the machines that one operator runs, on a subnet of their own.
type cluster struct {
	*lab
	subnet   int
	machines []*machine
	// dynamic clusters name their controllers in controller.quorum.bootstrap.servers, the others in controller.quorum.voters.
	dynamic  bool
	settings []string
	pool     *peer.Pool
	promises promises
}

// machine is a host and its disk, which outlive its processes.
type machine struct {
	c     *cluster
	id    int32
	roles string
	host  string
	disk  *memfs.FS
	// adapt, if set, changes the options of each process.
	adapt func(*node.Options)
	// process is nil while none runs.
	process *process
	// called holds the addresses that the processes have dialed.
	called sync.Map
}

type process struct {
	node *node.Node
	// faults is its view of the disk.
	faults  *faultfs.FS
	metrics *prometheus.Registry
	// dead cuts a process off whose goroutines have yet to end.
	dead atomic.Bool
}

// newCluster returns stopped machines with empty disks, and ids from 1.
func (l *lab) newCluster(roles []string, settings ...string) *cluster {
	c := &cluster{lab: l, subnet: 10 + len(l.clusters), settings: settings}
	c.pool = peer.NewPool(peer.Options{Dial: l.net.Host(clientHost).Dial, ClientID: "drill"})
	for i, r := range roles {
		id := int32(i + 1)
		c.machines = append(c.machines, &machine{c: c, id: id, roles: r, host: c.hostOf(id), disk: memfs.New()})
	}
	l.clusters = append(l.clusters, c)
	l.later(func() {
		c.pool.Close()
		for _, m := range c.machines {
			if m.process != nil {
				m.abandon()
			}
		}
	})
	return c
}

// hostOf returns a loopback address, so that code which misses the network in memory cannot reach another machine.
func (c *cluster) hostOf(id int32) string { return fmt.Sprintf("127.0.%d.%d", c.subnet, id) }

// startCluster returns a running cluster with a static quorum.
func (l *lab) startCluster(roles []string, settings ...string) *cluster {
	c := l.newCluster(roles, settings...)
	c.start(c.machines...)
	return c
}

// startDynamicCluster returns a running cluster in which all controllers have become voters. The first machine must be one.
func (l *lab) startDynamicCluster(roles []string, settings ...string) *cluster {
	c := l.newCluster(roles, append(settings, "controller.quorum.auto.join.enable=true")...)
	c.dynamic = true
	_, err := node.Format(c.machines[0].options(&process{}))
	l.must("format", err)
	c.start(c.machines...)
	c.awaitVoters()
	return c
}

// restore returns a stopped cluster on another subnet, with copies of some disks. It inherits the promises so far.
func (c *cluster) restore(machines ...*machine) *cluster {
	copied := c.newCluster(nil, c.settings...)
	copied.dynamic, copied.promises.list = c.dynamic, c.promises.all()
	for _, m := range machines {
		copied.machines = append(copied.machines,
			&machine{c: copied, id: m.id, roles: m.roles, host: copied.hostOf(m.id), disk: m.disk.KillClone()})
	}
	return copied
}

// clone returns a copy of a machine at a new address. Its configuration still names the other controllers of the cluster.
func (m *machine) clone() *machine {
	clone := &machine{c: m.c, id: m.id, roles: m.roles, host: m.c.hostOf(100 + m.id), disk: m.disk.KillClone()}
	m.c.later(func() {
		if clone.process != nil {
			clone.abandon()
		}
	})
	return clone
}

// forget takes stopped machines out of the cluster and its configuration.
func (c *cluster) forget(machines ...*machine) {
	c.machines = slices.DeleteFunc(slices.Clone(c.machines), func(m *machine) bool { return slices.Contains(machines, m) })
}

func (c *cluster) machinesThat(are func(*machine) bool) []*machine {
	return slices.DeleteFunc(slices.Clone(c.machines), func(m *machine) bool { return !are(m) })
}

func (c *cluster) brokers() []*machine {
	return c.machinesThat(func(m *machine) bool { return m.roles != controllerOnly })
}

func (c *cluster) controllers() []*machine {
	return c.machinesThat(func(m *machine) bool { return m.roles != brokerOnly })
}

func (c *cluster) runningBrokers() []*machine {
	return c.machinesThat(func(m *machine) bool { return m.roles != controllerOnly && m.process != nil })
}

func (m *machine) String() string { return fmt.Sprintf("node %d at %s", m.id, m.host) }

func (m *machine) config() *config.Config {
	var voters, servers, listeners []string
	for _, other := range m.c.controllers() {
		if other.id == m.id {
			other = m
		}
		voters, servers = append(voters, fmt.Sprint(other.id, "@", other.host, controllerPort)), append(servers, other.host+controllerPort)
	}
	quorum := "controller.quorum.voters=" + strings.Join(voters, ",")
	if m.c.dynamic {
		quorum = "controller.quorum.bootstrap.servers=" + strings.Join(servers, ",")
	}
	if m.roles != controllerOnly {
		listeners = append(listeners, "PLAINTEXT://"+m.host+brokerPort)
	}
	if m.roles != brokerOnly {
		listeners = append(listeners, "CONTROLLER://"+m.host+controllerPort)
	}
	cfg, _, err := config.Load(config.Options{Overrides: append([]string{
		"process.roles=" + m.roles, fmt.Sprint("node.id=", m.id), quorum, "listeners=" + strings.Join(listeners, ","),
		"controller.listener.names=CONTROLLER", "log.dirs=" + logDir, "http.listener=", "leader.imbalance.check.interval.seconds=3",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1",
	}, m.c.settings...)})
	m.c.must("configuration", err)
	return cfg
}

// replicationHost is the source of a machine's connections to the ports of brokers, so that these can be cut separately.
func (m *machine) replicationHost() string { return "replication-" + m.host }

func (m *machine) options(p *process) node.Options {
	p.faults, p.metrics = faultfs.New(m.disk, 0), prometheus.NewRegistry()
	host, replicationHost := m.c.net.Host(m.host), m.c.net.Host(m.replicationHost())
	o := node.Options{
		Config: m.config(), FS: p.faults, Logger: m.c.logger(m.host), Version: "drill", Registry: p.metrics, Listen: host.Listen,
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if p.dead.Load() {
				return nil, net.ErrClosed
			}
			m.called.Store(address, true)
			if strings.HasSuffix(address, brokerPort) {
				return replicationHost.Dial(ctx, network, address)
			}
			return host.Dial(ctx, network, address)
		},
	}
	if m.adapt != nil {
		m.adapt(&o)
	}
	return o
}

// tryStart starts machines at the same time. It gives up after a limit, because some starts wait for ever.
func (l *lab) tryStart(limit time.Duration, machines ...*machine) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	processes, options := make([]process, len(machines)), make([]node.Options, len(machines))
	for i, m := range machines {
		l.note("%s starts", m)
		options[i] = m.options(&processes[i])
	}
	errs := make([]error, len(machines))
	var starts sync.WaitGroup
	for i := range machines {
		starts.Go(func() { processes[i].node, errs[i] = node.Start(ctx, options[i]) })
	}
	starts.Wait()
	for i, m := range machines {
		if errs[i] == nil {
			m.process = &processes[i]
		} else {
			l.note("%s does not start: %v", m, errs[i])
		}
	}
	return errors.Join(errs...)
}

func (l *lab) start(machines ...*machine) { l.must("start", l.tryStart(patience, machines...)) }

// tryStop stops machines at the same time, as SIGTERM does.
func (l *lab) tryStop(machines ...*machine) error {
	errs := make([]error, len(machines))
	var stops sync.WaitGroup
	for i, m := range machines {
		l.note("%s stops", m)
		p := m.process
		m.process = nil
		stops.Go(func() { errs[i] = p.node.Stop() })
	}
	stops.Wait()
	return errors.Join(errs...)
}

func (l *lab) stop(machines ...*machine) { l.must("stop", l.tryStop(machines...)) }

// abandon cuts the process off from the network. It goes on until it has stopped, but has no effect on anybody else.
func (m *machine) abandon() {
	p := m.process
	m.process = nil
	p.dead.Store(true)
	m.c.net.Crash(m.host)
	m.c.net.Crash(m.replicationHost())
	m.c.background.Go(func() { _ = p.node.Stop() }) // the errors of a dead process do not matter
}

// kill ends the process as SIGKILL does. The system closes its connections, and keeps what it has written.
func (m *machine) kill() {
	m.c.note("%s is killed", m)
	m.disk = m.disk.KillClone()
	m.abandon()
	for _, other := range m.c.machines {
		m.c.net.Reset(m.host, other.host)
		m.c.net.Reset(m.host, other.replicationHost())
		m.c.net.Reset(m.replicationHost(), other.host)
	}
	m.c.net.Reset(m.host, clientHost)
}

// takeDown stops or kills a process, as the seed chooses.
func (m *machine) takeDown() {
	if m.c.coin() {
		m.kill()
	} else {
		m.c.stop(m)
	}
}

// metric returns the sum of a counter's series.
func (m *machine) metric(name string) (sum float64) {
	families, err := m.process.metrics.Gather()
	m.c.must("metrics", err)
	for _, f := range families {
		for _, series := range f.GetMetric() {
			if f.GetName() == name {
				sum += series.GetCounter().GetValue()
			}
		}
	}
	return sum
}
