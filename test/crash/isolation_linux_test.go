package crash

import (
	"bytes"
	"context"
	endian "encoding/binary"
	"flag"
	"fmt"
	"io"
	"iter"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/requestgen"
)

var isolation = flag.String("isolation", "", "run TestLargestRequestsUnderAMemoryLimit for the requests whose names match")

const (
	memoryLimit = 512_000_000
	// responseLimit is the default of socket.response.max.bytes.
	responseLimit = 160 << 20
	connections   = 10
)

// The largest requests of every API, each on ten connections at once, do not end a broker in a cgroup of 512 MB, and another client
// is served meanwhile. Its longest wait depends on the machine, so it is printed and not checked. The test needs the permission to
// create a cgroup.
func TestLargestRequestsUnderAMemoryLimit(t *testing.T) {
	if *isolation == "" {
		t.Skip("make isolation runs it")
	}
	selected, err := regexp.Compile(*isolation)
	require.NoError(t, err)
	// With one partition, the other client's group shares its coordinator with every group of the large requests.
	p := newProcess(t, "auto.create.topics.enable=false", "offsets.topic.num.partitions=1",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
	p.startInCgroup(memoryLimit)
	other, topicID := newBystander(p)

	for _, a := range api.NewTable(api.AtBrokers).Public() {
		for name, req := range largestRequests(a, topicID) {
			if !selected.MatchString(name) {
				continue
			}
			frame := requestgen.Frame(req)
			require.NoError(t, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", p.cmd.Process.Pid), []byte("5"), 0), "reset the peak")
			var senders sync.WaitGroup
			for range connections {
				senders.Go(func() { sendAndDiscard(t, p.addr, frame) })
			}
			wait, err := other.longestWaitDuring(t.Context(), senders.Wait)
			require.NoError(t, err, "%s:\n%s", name, &p.log)
			t.Logf("another client waited %4d ms, peak %3d MiB: %s", wait.Milliseconds(), p.peakMiB(), name)
		}
	}
	require.Zero(t, p.terminate())
}

// largestRequests adds to the largest arrays of an API a request with the longest strings, and those that carry or fetch most bytes.
func largestRequests(a *api.API, topicID [16]byte) iter.Seq2[string, kmsg.Request] {
	return func(yield func(string, kmsg.Request) bool) {
		req := requestgen.Plausible(a.Key, a.Max)
		for _, f := range requestgen.Fields(a.Key, reflect.String) {
			f.In(req).SetString(strings.Repeat("x", protocol.MaxStringBytes))
		}
		requestgen.Spare(req)
		if !yield(a.Name()+", longest strings", req) {
			return
		}
		if req := withMostBytes(a, topicID); req != nil && !yield(a.Name()+", most bytes", req) {
			return
		}
		requestgen.MostExpensive(a, topicID, responseLimit)(yield)
	}
}

func withMostBytes(a *api.API, topicID [16]byte) kmsg.Request {
	const payloadBytes = 45 << 20 // a little below what a request other than Produce may have
	switch req := requestgen.Plausible(a.Key, a.Max).(type) {
	case *kmsg.ProduceRequest:
		b := record.NewBuilder(record.Options{})
		b.Add(time.Now().UnixMilli(), nil, make([]byte, 1_000_000))
		batch, _ := b.Finish()
		req.Topics = []kmsg.ProduceRequestTopic{{TopicID: topicID}}
		for i := range int32(100) {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: i, Records: batch})
		}
		return req
	case *kmsg.FetchRequest:
		req.MaxBytes, req.Topics = 1<<30, []kmsg.FetchRequestTopic{{TopicID: topicID}}
		for i := range int32(100) {
			partition := kmsg.NewFetchRequestTopicPartition()
			partition.Partition, partition.PartitionMaxBytes = i, 1<<30
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, partition)
		}
		return req
	case *kmsg.JoinGroupRequest:
		req.Version, req.Group, req.Protocols[0].Metadata = 3, "large", make([]byte, payloadBytes)
		return req
	case *kmsg.SyncGroupRequest:
		req.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberAssignment: make([]byte, payloadBytes)}}
		return req
	case *kmsg.StreamsGroupHeartbeatRequest:
		req.Topology.Subtopologies = make([]kmsg.StreamsGroupHeartbeatRequestTopologySubtopology, 1)
		for i := range 39_000 { // a little below what a topology may have
			req.Topology.Subtopologies[0].SourceTopics = append(req.Topology.Subtopologies[0].SourceTopics, fmt.Sprint("t", i))
		}
		return req
	case *kmsg.SASLAuthenticateRequest:
		req.SASLAuthBytes = make([]byte, payloadBytes)
		return req
	case *kmsg.PushTelemetryRequest:
		req.Metrics = make([]byte, payloadBytes)
		return req
	}
	return nil
}

// sendAndDiscard sends a request on a new connection and reads the response. The broker may hang up instead, but not stay silent.
func sendAndDiscard(t *testing.T, address string, frame []byte) {
	c, err := net.Dial("tcp", address)
	if !assert.NoError(t, err) {
		return
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(waitTimeout))
	var size [4]byte
	if _, err = c.Write(frame); err == nil {
		_, err = io.ReadFull(c, size[:])
	}
	if err == nil {
		_, err = io.CopyN(io.Discard, c, int64(endian.BigEndian.Uint32(size[:])))
	}
	assert.NotErrorIs(t, err, os.ErrDeadlineExceeded)
}

// bystander is an ordinary client.
type bystander struct{ *kgo.Client }

// newBystander creates the topic "t" of the large requests, whose id it returns, and one for the client.
func newBystander(p *process) (bystander, [16]byte) {
	c, err := kgo.NewClient(kgo.SeedBrokers(p.addr), kgo.DefaultProduceTopic("other"), kgo.ConsumeTopics("other"), kgo.ProducerLinger(0))
	require.NoError(p, err)
	p.Cleanup(c.Close)
	_, err = kadm.NewClient(c).CreateTopic(p.Context(), 1, -1, nil, "other")
	require.NoError(p, err)
	topic, err := kadm.NewClient(c).CreateTopic(p.Context(), 100, -1, nil, "t")
	require.NoError(p, err)
	b := bystander{c}
	_, err = b.round(p.Context()) // the first one creates the coordinator's topic
	require.NoError(p, err)
	return b, topic.ID
}

// round writes, reads, commits and asks the controller. It returns the longest of these waits.
func (b bystander) round(ctx context.Context) (longest time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	// A write that was sent ignores its context, so it would wait forever for a broker that has ended.
	keepOpen := context.AfterFunc(ctx, b.Close)
	defer keepOpen()
	admin, offsets := kadm.NewClient(b.Client), kadm.Offsets{}
	offsets.AddOffset("other", 0, 1, -1)
	for _, step := range []func() error{
		func() error { return b.ProduceSync(ctx, kgo.StringRecord("value")).FirstErr() },
		func() error { return b.PollFetches(ctx).Err() },
		func() error { return admin.CommitAllOffsets(ctx, "other", offsets) },
		func() error { _, err := admin.ValidateCreateTopics(ctx, 1, 1, nil, "new"); return err },
	} {
		start := time.Now()
		if err := step(); err != nil {
			return 0, err
		}
		longest = max(longest, time.Since(start))
	}
	return longest, nil
}

// longestWaitDuring does rounds until the function has returned.
func (b bystander) longestWaitDuring(ctx context.Context, f func()) (longest time.Duration, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	defer func() { <-done }()
	for {
		wait, err := b.round(ctx)
		if err != nil {
			return 0, err
		}
		longest = max(longest, wait)
		select {
		case <-done:
			return longest, nil
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (p *process) peakMiB() int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	require.NoError(p, err)
	peak := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindSubmatch(status)
	require.NotNil(p, peak, "the broker has ended:\n%s", &p.log)
	kiB, _ := strconv.Atoi(string(peak[1]))
	return kiB >> 10
}

// startInCgroup starts the broker under a memory limit, which also applies to its later starts.
func (p *process) startInCgroup(limitBytes int) {
	p.prefix = inCgroup(limitedCgroup(p.T, limitBytes))
	p.Cleanup(p.kill) // before the cgroup is removed
	p.start()
	require.Contains(p, p.log.String(), "memory is limited by the cgroup")
}

// inCgroup returns the words before a command that run it in a cgroup, with the collector's defaults.
func inCgroup(dir string) []string {
	return []string{"sh", "-c", `echo $$ > "$0/cgroup.procs" && GOGC= GOMEMLIMIT= exec "$@"`, dir}
}

// limitedCgroup creates a cgroup with a memory limit and without swap, and returns its directory.
func limitedCgroup(t *testing.T, limitBytes int) string {
	own, err := os.ReadFile("/proc/self/cgroup")
	require.NoError(t, err)
	// In version 2 a cgroup with processes cannot hand on a controller, so the new one lies in the root.
	parent, limitFile, swapFile := "/sys/fs/cgroup", "memory.max", "memory.swap.max"
	if _, path, isVersion1 := bytes.Cut(own, []byte(":memory:")); isVersion1 {
		path, _, _ = bytes.Cut(path, []byte("\n"))
		parent, limitFile, swapFile = "/sys/fs/cgroup/memory"+string(path), "memory.limit_in_bytes", "memory.swappiness"
	}
	dir, err := os.MkdirTemp(parent, "kbroker-test-") //nolint:usetesting // it is a cgroup
	require.NoError(t, err, "run this test as root")
	t.Cleanup(func() { assert.NoError(t, os.Remove(dir)) })
	require.NoError(t, os.WriteFile(filepath.Join(dir, limitFile), []byte(strconv.Itoa(limitBytes)), 0))
	_ = os.WriteFile(filepath.Join(dir, swapFile), []byte("0"), 0) // a kernel without swap has no such file
	return dir
}
