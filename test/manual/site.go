package manual

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

var (
	prebuilt  = flag.String("manual.kbroker", "", "the binary that the pages' commands run; by default this tree is built")
	firstPort = flag.Int("manual.port", 0, "the first of the ports that the machines use; by default free ones are chosen")
)

// commandTimeout bounds a command. Only a fault exceeds it, even on a busy machine.
const commandTimeout = 3 * time.Minute

// printedPorts are the ports of a broker, a controller and the console in the pages.
var printedPorts = []int{9092, 9093, 9644}

// Site is a set of machines that can reach each other.
type Site struct {
	t *testing.T
	// bin is the directory of the binary.
	bin      string
	machines []*Machine
}

// NewSite builds kbroker and returns a site without machines.
func NewSite(t *testing.T) *Site {
	t.Helper()
	s := &Site{t: t, bin: t.TempDir()}
	binary := filepath.Join(s.bin, "kbroker")
	if *prebuilt != "" {
		require.NoError(t, os.Symlink(*prebuilt, binary))
		return s
	}
	build := exec.Command("go", "build", "-o", binary, "./cmd/kbroker")
	build.Dir = moduleRoot(t)
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return s
}

func moduleRoot(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	require.NoError(t, err)
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		require.NotEqual(t, dir, filepath.Dir(dir), "the test does not run inside the module")
		dir = filepath.Dir(dir)
	}
}

// Machine is a host of the pages. Its methods are for one goroutine at a time.
type Machine struct {
	site *Site
	// Name is its host name in the pages, and Dir what they call /var/lib.
	Name, Dir string
	ports     []int
	settings  []string
	process   *exec.Cmd
}

// Machine adds a machine with an empty disk and no configuration. If the test fails, the end of its log is shown.
func (s *Site) Machine(name string) *Machine {
	s.t.Helper()
	m := &Machine{site: s, Name: name, Dir: s.t.TempDir()}
	if next := *firstPort; next > 0 {
		m.ports, *firstPort = []int{next, next + 1, next + 2}, next+len(printedPorts)
	} else {
		var err error
		m.ports, err = kafka.FreePorts(len(printedPorts))
		require.NoError(s.t, err)
	}
	s.machines = append(s.machines, m)
	s.t.Cleanup(func() {
		m.Kill()
		if log := m.Log(); s.t.Failed() {
			s.t.Logf("the log of %s ends with:\n%s", name, log[max(0, len(log)-4000):])
		}
	})
	return m
}

// Machines adds the machines PREFIX1 and so on, with the README's configuration for these names and further settings.
func (s *Site) Machines(prefix string, count int, settings ...string) (machines []*Machine) {
	s.t.Helper()
	var controllers []string
	for i := range count {
		machines = append(machines, s.Machine(fmt.Sprint(prefix, i+1)))
		controllers = append(controllers, machines[i].Name+":9093")
	}
	readme := read(s.t, "../README.md").Listing("In production")
	for i, m := range machines {
		m.Configure(readme...)
		m.Configure(fmt.Sprint("node.id=", i+1), "listeners=PLAINTEXT://HOST:9092,CONTROLLER://HOST:9093", "http.listener=HOST:9644",
			"controller.quorum.bootstrap.servers="+strings.Join(controllers, ","), "log.dirs=/var/lib/kbroker")
		m.Configure(settings...)
	}
	return machines
}

// Cluster is Machines, formatted and started. It returns when all of them vote.
func (s *Site) Cluster(prefix string, count int, settings ...string) []*Machine {
	s.t.Helper()
	machines := s.Machines(prefix, count, settings...)
	machines[0].Run("kbroker format --standalone --config server.properties")
	for _, m := range machines {
		m.Run("systemctl start kbroker")
	}
	machines[0].Await("kbroker health --bootstrap HOST:9092", fmt.Sprintf("healthy: %d of %[1]d broker", count), fmt.Sprint(count, " voter"))
	return machines
}

// localize puts this machine's directory and the site's ports in the place of the printed ones.
func (m *Machine) localize(text string) string {
	pairs := []string{"/var/lib", m.Dir}
	for _, other := range m.site.machines {
		for i, port := range printedPorts {
			address := fmt.Sprint("127.0.0.1:", other.ports[i])
			pairs = append(pairs, fmt.Sprint(other.Name, ":", port), address)
			if other == m {
				pairs = append(pairs, fmt.Sprint("HOST:", port), address)
			}
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// Configure sets lines of server.properties, in the place of those with the same keys.
func (m *Machine) Configure(settings ...string) {
	m.site.t.Helper()
	for _, setting := range settings {
		key, _, _ := strings.Cut(setting, "=")
		m.settings = slices.DeleteFunc(m.settings, func(old string) bool { return strings.HasPrefix(old, key+"=") })
		m.settings = append(m.settings, setting)
	}
	text := m.localize(strings.Join(m.settings, "\n") + "\n")
	require.NoError(m.site.t, os.WriteFile(filepath.Join(m.Dir, "server.properties"), []byte(text), 0o600))
}

func (m *Machine) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, name, args...)
	c.Dir, c.WaitDelay = m.Dir, time.Second
	// The user's profiles and KAFKA_ variables stay out.
	c.Env = []string{"PATH=" + m.site.bin + string(os.PathListSeparator) + os.Getenv("PATH"), "HOME=" + m.Dir}
	return c
}

// Try runs one line of a page, and returns what it has printed.
func (m *Machine) Try(line string) (output string, err error) {
	switch command, _, _ := strings.Cut(line, "#"); strings.TrimSpace(command) {
	case "systemctl start kbroker":
		return "", m.start()
	case "systemctl stop kbroker":
		return "", m.end(syscall.SIGTERM)
	}
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	out, err := m.command(ctx, "sh", "-c", m.localize(line)).CombinedOutput()
	return string(out), err
}

// Run is Try for a line that must succeed.
func (m *Machine) Run(line string) string {
	m.site.t.Helper()
	out, err := m.Try(line)
	require.NoError(m.site.t, err, "on %s: %s\n%s", m.Name, line, out)
	return out
}

// Await repeats a line until its output holds all the given texts, whatever its exit code.
func (m *Machine) Await(line string, texts ...string) {
	m.site.t.Helper()
	for end := time.Now().Add(commandTimeout); ; time.Sleep(200 * time.Millisecond) {
		out, _ := m.Try(line)
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
			return
		}
		require.True(m.site.t, time.Now().Before(end), "on %s, %s never printed %q, but:\n%s", m.Name, line, texts, out)
	}
}

func (m *Machine) start() error {
	if m.process != nil {
		return errors.New("the service was not stopped")
	}
	log, err := os.OpenFile(filepath.Join(m.Dir, "kbroker.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	c := m.command(context.Background(), filepath.Join(m.site.bin, "kbroker"), "--config", "server.properties")
	c.Stdout, c.Stderr = log, log
	if err = c.Start(); err == nil {
		m.process = c
	}
	return errors.Join(err, log.Close())
}

// end signals the process and waits for it. As with systemctl, it is no error if the process has failed.
func (m *Machine) end(signal os.Signal) error {
	c := m.process
	if c == nil {
		return nil
	}
	m.process = nil
	hung := time.AfterFunc(commandTimeout, func() { _ = c.Process.Kill() })
	_ = c.Process.Signal(signal) // it may have ended by itself
	_ = c.Wait()
	if !hung.Stop() {
		return errors.New("the service does not stop")
	}
	return nil
}

// Kill ends the process without warning, if it runs.
func (m *Machine) Kill() { _ = m.end(os.Kill) } // that cannot be ignored

// Log returns what all processes of the machine have written. It is the file kbroker.log in Dir.
func (m *Machine) Log() string {
	text, _ := os.ReadFile(filepath.Join(m.Dir, "kbroker.log")) // none before the first start
	return string(text)
}
