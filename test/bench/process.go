package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/bench/rawclient"
	"github.com/kbroker/kbroker/test/bench/yardsticks"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/delayproxy"
)

// broker is a process under measurement: kbroker or a yardstick.
type broker struct {
	name string
	addr string
	// tlsAddr is empty without a TLS listener.
	tlsAddr string
	// dir is its working directory, data its log.dirs, and log the file for its output.
	dir, data, log string
	args, env      []string
	// stopped is its exit status after a clean stop.
	stopped int
	// cmd is the running process, nil when there is none; exited yields how it ended, once.
	cmd    *exec.Cmd
	exited chan error
	// http is the address of its HTTP listener, empty for none. profiled is set if that serves profiles.
	http     string
	profiled bool
	// proxy delays the traffic from the other brokers. It is nil without env.roundTrip.
	proxy *delayproxy.Proxy
}

// listenForHTTP makes the broker serve its metrics, and on request profiles of itself.
func (b *broker) listenForHTTP(profiles bool) error {
	addresses, err := freeAddresses(1)
	if err != nil {
		return err
	}
	b.http, b.profiled = addresses[0], profiles
	b.args = append(b.args, "--override", fmt.Sprint("http.pprof.enable=", profiles), "--override", "http.listener="+b.http,
		"--override", "http.auth.username=u", "--override", "http.auth.password=p") // A secured node wants a login.
	return nil
}

func freeAddresses(count int) (addresses []string, err error) {
	ports, err := kafka.FreePorts(count)
	for _, port := range ports {
		addresses = append(addresses, fmt.Sprintf("127.0.0.1:%d", port))
	}
	return addresses, err
}

var profileSeconds = flag.Int("profile-seconds", 2, "the length of each CPU profile")

// profile writes a CPU profile of the broker to a file, and a heap profile beside it.
func (b *broker) profile(ctx context.Context, path string) error {
	return errors.Join(b.saveProfile(ctx, fmt.Sprint("profile?seconds=", *profileSeconds), path), b.saveProfile(ctx, "heap?gc=1", path+".heap"))
}

func (b *broker) saveProfile(ctx context.Context, which, path string) error {
	data, err := b.get(ctx, "/debug/pprof/"+which)
	if err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o644))
}

// get reads a page of the broker's HTTP listener.
func (b *broker) get(ctx context.Context, page string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://u:p@"+b.http+page, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept-Encoding", "identity") // A compressor would add a megabyte to the broker's allocations.
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers %s with %s", b.name, page, resp.Status)
	}
	return io.ReadAll(resp.Body)
}

// startLimit bounds how long a start may take before it counts as failed. Apache Kafka needs minutes for 10,000 partitions on a busy machine.
const startLimit = 5 * time.Minute

// start runs the process and waits until it responds to ApiVersions and, if a topic is given, names a leader for partition 0.
// An open socket is not enough, because a broker opens its sockets before recovery.
func (b *broker) start(ctx context.Context, topic string) (time.Duration, error) {
	out, err := os.OpenFile(b.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return 0, err
	}
	defer out.Close()
	cmd := kafka.Command(ctx, b.args[0], b.args[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = b.dir, b.env, out, out
	begin := time.Now()
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	b.cmd, b.exited = cmd, make(chan error, 1)
	go func() { b.exited <- cmd.Wait() }()
	err = errNotServing
	for time.Since(begin) < startLimit && errors.Is(err, errNotServing) {
		select {
		case werr := <-b.exited:
			b.cmd = nil
			return 0, fmt.Errorf("%s ended during its start: %w; the end of its log:\n%s", b.name, werr, b.logTail())
		default:
			err = serves(b.addr, topic, begin.Add(startLimit))
		}
		if errors.Is(err, errNotServing) {
			time.Sleep(500 * time.Microsecond) // the resolution of the measurement
		}
	}
	if took := time.Since(begin); err == nil {
		return took, nil
	}
	_ = b.kill()
	return 0, fmt.Errorf("%s does not serve at %s: %w; the end of its log:\n%s", b.name, b.addr, err, b.logTail())
}

// errNotServing means that a broker may still be starting.
var errNotServing = errors.New("not serving yet")

// serves performs the checks that start waits for.
func serves(addr, topic string, deadline time.Time) error {
	c, err := rawclient.Dial(addr)
	if err != nil {
		return fmt.Errorf("%w: %w", errNotServing, err)
	}
	defer c.Close()
	if err := c.SetDeadline(deadline); err != nil {
		return err
	}
	versions := kmsg.NewPtrApiVersionsRequest()
	versions.Version, versions.ClientSoftwareName, versions.ClientSoftwareVersion = 3, "bench", "1"
	if _, err := c.RoundTrip(versions); err != nil {
		return fmt.Errorf("%w: ApiVersions: %w", errNotServing, err)
	}
	if topic == "" {
		return nil
	}
	_, err = askLeaders(c, topic)
	return err
}

// askLeaders returns the leaders of a topic's partitions, or errNotServing if one has none.
func askLeaders(c *rawclient.Conn, topic string) ([]int32, error) {
	resp, err := askMetadata(c, topic)
	if err != nil {
		return nil, fmt.Errorf("%w: Metadata: %w", errNotServing, err)
	}
	return leadersOf(resp, topic)
}

// askMetadata asks for the metadata of a topic.
func askMetadata(c *rawclient.Conn, topic string) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 9
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = &topic
	req.Topics = append(req.Topics, t)
	resp, err := c.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.MetadataResponse), nil
}

// leadersOf reads the leaders of a topic's partitions out of an answer.
func leadersOf(resp *kmsg.MetadataResponse, topic string) ([]int32, error) {
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if t.Topic == nil || *t.Topic != topic || len(t.Partitions) == 0 {
			continue
		}
		leaders := make([]int32, len(t.Partitions))
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if p.ErrorCode != 0 || p.Leader < 0 || int(p.Partition) >= len(leaders) {
				return nil, fmt.Errorf("%w: %s-%d has no leader", errNotServing, topic, p.Partition)
			}
			leaders[p.Partition] = p.Leader
		}
		return leaders, nil
	}
	return nil, fmt.Errorf("%w: there is no topic %s", errNotServing, topic)
}

// logTail returns the last lines of the process's output, for error messages.
func (b *broker) logTail() string {
	const most = 2 << 10
	data, err := os.ReadFile(b.log)
	if err != nil {
		return err.Error()
	}
	return string(data[max(0, len(data)-most):])
}

// stop shuts the process down and checks its exit status.
func (b *broker) stop() error {
	if b.cmd == nil {
		return nil
	}
	if err := b.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-b.exited // the exit status is checked below
	status := b.cmd.ProcessState.ExitCode()
	b.cmd = nil
	if status != b.stopped {
		return fmt.Errorf("%s did not stop in order but with status %d; the end of its log:\n%s", b.name, status, b.logTail())
	}
	return nil
}

func (b *broker) kill() error {
	if b.cmd == nil {
		return nil
	}
	_ = b.cmd.Process.Kill() // it may have ended already
	<-b.exited               // the error only reports the kill
	b.cmd = nil
	return nil
}

// cpu returns the processor time that the process has used, all threads, user and system.
func (b *broker) cpu() (time.Duration, error) { return yardsticks.ProcessCPU(b.cmd.Process.Pid) }

// rss returns the resident memory of the process in bytes.
func (b *broker) rss() (int64, error) { return b.status("VmRSS:") }

// anonymous is rss without the pages of the binary. Those belong to the page cache, and their number depends on how the file got there.
func (b *broker) anonymous() (int64, error) { return b.status("RssAnon:") }

func (b *broker) status(line string) (int64, error) {
	f, err := os.Open(fmt.Sprintf("/proc/%d/status", b.cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return yardsticks.Kilobytes(f, line)
}
