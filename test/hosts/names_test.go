package hosts

import (
	"context"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/manual"
)

var download = flag.Bool("hosts.download", false, "only download Apache Kafka, because the tests have no network")

func TestMain(m *testing.M) {
	flag.Parse()
	if !*download {
		m.Run()
	} else if _, err := kafka.Install(context.Background(), kafka.DefaultVersion); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

const (
	// addDomain changes /etc/hosts to what Debian's installer writes if it is given a domain.
	addDomain    = `sudo sed -i -E 's/ (kafka[0-9])$/ \1.prod.example \1/' /etc/hosts`
	withoutHosts = "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\n" +
		"controller.quorum.bootstrap.servers=kafka1:9093"
)

// requireName restarts a combined node, and checks what its broker and its controller advertise.
func requireName(t *testing.T, m *manual.Machine, name string) {
	t.Helper()
	restart(m)
	require.Contains(t, m.Run("kbroker broker list"), name+":9092")
	m.Await("kbroker kafka-metadata-quorum --bootstrap-server localhost:9092 describe --status", "CONTROLLER://"+name+":9093")
}

// Of the three nodes, two have run 0.7.0. The second is only a broker, and later loses its disk.
func TestOldNodesKeepTheirShortNames(t *testing.T) {
	machines := newSite(t, 3).machines
	for i, m := range machines {
		m.Run(addDomain)
		m.Run(installOld)
		appendLines(m, properties, withoutHosts, fmt.Sprint("node.id=", i+1))
		if i > 0 {
			appendLines(m, properties, "process.roles=broker", "listeners=PLAINTEXT://:9092")
		}
	}
	combined := machines[0]
	broker := machines[1]
	requireName(t, combined, "kafka1")
	restart(broker)
	broker.Run("sudo systemctl stop kbroker") // The migration waits while a node runs 0.7.0.
	for _, m := range machines {
		m.Run(install)
	}
	combined.Run("sudo systemctl restart kbroker") // The cluster is healthy only once the stopped broker is back.
	restart(broker)
	restart(machines[2])
	const names = `(?s)kafka1:9092.*kafka2:9092.*kafka3\.prod\.example:9092`
	require.Regexp(t, names, broker.Run("kbroker broker list"))
	require.NotContains(t, broker.Run(journal), "starting again")

	requireName(t, combined, "kafka1")
	broker.Run("sudo systemctl stop kbroker && sudo rm -r /var/lib/kbroker/data")
	for range 2 {
		restart(broker)
		require.Regexp(t, names, broker.Run("kbroker broker list"))
	}
}

func TestSilentNameServerNeitherFixesNorChangesTheName(t *testing.T) {
	m := newMachine(t, install)
	appendLines(m, properties, withoutHosts)
	m.Run("sudo -u kbroker kbroker format --standalone --config " + properties)
	m.Run(addDomain + " && cp /etc/hosts hosts")
	// Only the service gets this name server, because sudo would wait for it too.
	appendLines(m, "/srv/resolv.conf", "nameserver 127.0.0.53", "options timeout:30 attempts:5")
	editUnit(m, "[Service]", "BindReadOnlyPaths=/srv/resolv.conf:/etc/resolv.conf")
	appendLines(m, "/srv/silent.pl", `use IO::Socket; my $s = IO::Socket::INET->new(LocalAddr => "127.0.0.53:53", Proto => "udp"); sleep 3600`)
	m.Run("sudo systemd-run perl /srv/silent.pl")
	const thisStart = "sudo journalctl -o cat _SYSTEMD_INVOCATION_ID=$(systemctl show kbroker -P InvocationID)"
	for _, guess := range []string{"kafka1", "kafka1.prod.example"} {
		m.Run("sudo sed -i /kafka1/d /etc/hosts && sudo systemctl restart kbroker")
		m.Await(thisStart, "i/o timeout", "PLAINTEXT://"+guess+":9092", "to RUNNING")
		m.Run("sudo cp hosts /etc/hosts")
		requireName(t, m, "kafka1.prod.example")
	}
}

// runKafka is run outside the machine, which has no Java, but with its name and its /etc/hosts.
const runKafka = `cd "$0"
hostname kafka1
mount --bind hosts /etc/hosts
ip link set lo up
export CLASSPATH="$1/*" JDK_JAVA_OPTIONS='-Xmx400m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
echo log.dirs=data >>server.properties
java kafka.tools.StorageTool format --standalone --cluster-id AAAAAAAAQACAAAAAAAAAAA --config server.properties
java kafka.Kafka server.properties &
./kbroker health --wait 5m
./kbroker broker list >brokers
./kbroker topic create orders
seq 3 | ./kbroker produce orders
kill $!
wait`

func TestNodeTakesOverKafkasName(t *testing.T) {
	s := newSite(t, 1)
	m := s.machines[0]
	m.Run(install)
	m.Run(addDomain)
	appendLines(m, properties, withoutHosts)
	m.Run("sudo cp /etc/hosts /usr/bin/kbroker " + properties + " /shared")
	jars, err := kafka.Install(t.Context(), kafka.DefaultVersion)
	require.NoError(t, err)
	runOutside(t, "unshare", "--uts", "--net", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", runKafka, s.shared, jars)
	require.Contains(t, m.Run("cat /shared/brokers"), "kafka1.prod.example:9092")

	m.Run("sudo cp -R /shared/data /var/lib/kbroker && sudo chown -R kbroker: /var/lib/kbroker")
	m.Run("sudo -u kbroker kbroker takeover import --config " + properties)
	requireName(t, m, "kafka1.prod.example")
	requireOrders(t, m)
}
