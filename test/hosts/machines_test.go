package hosts

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/internal/netns"
	"github.com/kbroker/kbroker/test/manual"
)

var (
	cache  = flag.String("hosts.cache", "", "the directory in which run.sh keeps Debian and the packages of earlier releases")
	cgroup = flag.String("hosts.cgroup", "", "the cgroup below which the machines run")
)

const (
	repository = "../.."
	properties = "/etc/kbroker/server.properties"
	// password is the answer to a command that asks for one.
	password   = "alice-secret"
	install    = "sudo dpkg --install /shared/dist/*.deb </dev/null"
	installOld = "sudo dpkg --install /shared/kbroker_0.7.0_amd64.deb </dev/null"
	// installLast installs the only release that serves beside this tree.
	installLast = "sudo dpkg --install /shared/kbroker_0.10.0_amd64.deb </dev/null"
)

// site is the running machines kafka1, kafka2 and so on. kbroker is not installed on them.
type site struct {
	machines []*manual.Machine
	// shared is the directory that all of them see as /shared.
	shared string
}

func newSite(t *testing.T, count int32) site {
	t.Helper()
	if *cache == "" {
		t.Skip("make hosts runs this test")
	}
	t.Parallel()
	s := site{shared: t.TempDir()}
	require.NoError(t, os.Chmod(s.shared, 0o777))
	runOutside(t, "cp", "-R", repository+"/bin/dist", *cache+"/kbroker_0.7.0_amd64.deb", *cache+"/kbroker_0.10.0_amd64.deb", s.shared)
	network := netns.New(t, count)
	require.NotEmpty(t, network.Inside(1), "the machines need network namespaces")
	hosts := manual.NewHosts(t)
	for id := int32(1); id <= count; id++ {
		var others strings.Builder
		for other := int32(1); other <= count; other++ {
			if other != id {
				fmt.Fprintf(&others, "%s kafka%d\n", network.Addr(other), other)
			}
		}
		name := fmt.Sprint("kafka", id)
		pid := boot(t, network.Inside(id), name, *cache+"/bookworm", t.TempDir(), s.shared, others.String())
		login := fmt.Sprintf("nsenter --all --target %d /usr/sbin/runuser -u deployer -- env -C /home/deployer", pid)
		m := hosts.Machine(name, strings.Fields(login), password+"\n")
		t.Cleanup(func() {
			if t.Failed() {
				journal, _ := m.Try("sudo journalctl -u kbroker -n 30 -o cat")
				t.Logf("the journal of %s ends with:\n%s", name, journal)
			}
		})
		m.Await("systemctl show multi-user.target -p ActiveState", "=active")
		s.machines = append(s.machines, m)
	}
	return s
}

// boot runs boot.sh until the test ends. It returns the process id only once that is systemd, so that no command can enter the
// namespaces while they still show the real machine's files.
func boot(t *testing.T, inNetwork []string, arguments ...string) (pid int) {
	t.Helper()
	group := filepath.Join(*cgroup, t.Name()+"-"+arguments[0])
	require.NoError(t, os.Mkdir(group, 0o755))
	inCgroup := []string{"-ec", `echo $$ >"$0/cgroup.procs"; exec "$@"`, group}
	script := strings.Fields("unshare --cgroup --mount --ipc --pid --uts --kill-child ./boot.sh")
	cmd := exec.Command("sh", slices.Concat(inCgroup, inNetwork, script, arguments)...)
	var log strings.Builder
	cmd.Stderr = &log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		// If systemd ends first, unshare waits until all processes of the machine have gone.
		if pid > 0 {
			syscall.Kill(pid, syscall.SIGKILL)
		} else {
			cmd.Process.Kill()
		}
		cmd.Wait()
		if pid == 0 {
			t.Log(log.String())
		}
	})
	require.Eventually(t, func() bool {
		child, _ := exec.Command("pgrep", "--exact", "--parent", strconv.Itoa(cmd.Process.Pid), "systemd").Output()
		pid, _ = strconv.Atoi(strings.TrimSpace(string(child)))
		return pid > 0
	}, time.Minute, 200*time.Millisecond, "the machine does not boot")
	return pid
}

// newMachine returns a single machine on which a command has installed a package.
func newMachine(t *testing.T, installation string) *manual.Machine {
	t.Helper()
	m := newSite(t, 1).machines[0]
	m.Run(installation)
	return m
}

func runOutside(t *testing.T, name string, arguments ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, arguments...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func appendLines(m *manual.Machine, file string, lines ...string) {
	m.Run("sudo tee -a " + file + " <<'END'\n" + strings.Join(lines, "\n") + "\nEND")
}

// editUnit does what systemctl edit does.
func editUnit(m *manual.Machine, lines ...string) {
	m.Run("sudo mkdir -p /etc/systemd/system/kbroker.service.d")
	appendLines(m, "/etc/systemd/system/kbroker.service.d/override.conf", lines...)
	m.Run("sudo systemctl daemon-reload")
}

func restart(m *manual.Machine) { m.Run("sudo systemctl restart kbroker && kbroker health --wait 2m") }

func mainPID(m *manual.Machine) string { return m.Run("systemctl show kbroker -P MainPID") }

func writeOrders(m *manual.Machine) { m.Run("seq 3 | kbroker produce orders") }

func requireOrders(t *testing.T, m *manual.Machine) {
	t.Helper()
	require.Equal(t, "1\n2\n3\n", m.Run("kbroker consume orders --until end"))
}
