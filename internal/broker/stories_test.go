package broker

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/story"
)

const (
	// kafkasDefault is the value of flush.messages that opts out of syncs, and unsynced does that for a broker.
	kafkasDefault = "9223372036854775807"
	unsynced      = "log.flush.interval.messages=" + kafkasDefault
)

// TestStories plays the files in testdata/stories. The README there explains their commands and their output.
func TestStories(t *testing.T) {
	story.Run(t, lists.SortedKeys(optedOutWithout), func(t *testing.T, without string) story.World {
		w := &leaderStory{cluster: newCluster(t, 3), held: map[int32]chan struct{}{}}
		t.Cleanup(func() { w.Do("finish-syncs", []string{"1", "2", "3"}) })
		for id, n := range w.nodes {
			n.shutDown(true)
			w.start(id)
		}
		for _, id := range optedOutWithout[without] {
			w.setBroker(id, "log.flush.interval.messages", kafkasDefault)
		}
		return w
	})
}

// optedOutWithout has the brokers that do not sync if a rule is broken.
var optedOutWithout = map[string][]string{"syncs": {""}, "follower-syncs": {"2", "3"}}

// leaderStory is the partition t-0 on real brokers, with a producer and a consumer.
type leaderStory struct {
	*cluster
	// disks guards held, which has a channel for each broker whose journal cannot finish a sync.
	disks sync.Mutex
	held  map[int32]chan struct{}

	waiting []storyWrite
	// events has what the producer and the consumer have seen since the last Show.
	events []string
	// promised has the records that were acknowledged with acks=all or read, as offset:value. The consumer reads on from position.
	promised []string
	position int64
}

type storyWrite struct {
	value   string
	acks    int16
	outcome <-chan produced
}

func (w *leaderStory) start(id int32) {
	n := w.nodes[id]
	n.faults = faultfs.New(n.fs, 1)
	n.faults.SetHook(func(c faultfs.Call) error {
		w.disks.Lock()
		held := w.held[id]
		w.disks.Unlock()
		if held != nil && c.Op == faultfs.OpSync && strings.HasSuffix(c.Path, ".wal") {
			<-held
		}
		return nil
	})
	n.start()
}

func (w *leaderStory) finishSyncs(id int32) {
	w.disks.Lock()
	defer w.disks.Unlock()
	if held := w.held[id]; held != nil {
		close(held)
		delete(w.held, id)
	}
}

// Do implements story.World.
func (w *leaderStory) Do(verb string, args []string) {
	switch verb {
	case "topic":
		w.createTopic("t", w.brokerIDs(args[0]), strings.Fields(strings.ReplaceAll(strings.Join(args[1:], " "), "=", " "))...)
		time.Sleep(time.Second)
	case "set":
		key, value, _ := strings.Cut(args[0], "=")
		w.configure("t", key, value)
		time.Sleep(time.Second)
	case "write":
		acks := map[string]int16{"acks=all": -1, "acks=1": 1}[args[1]]
		w.waiting = append(w.waiting, storyWrite{args[0], acks, w.leader().produce("t", args[0], acks, time.Hour)})
	case "hold-syncs":
		w.disks.Lock()
		for _, id := range w.brokerIDs(args...) {
			w.held[id] = make(chan struct{})
		}
		w.disks.Unlock()
	case "finish-syncs":
		for _, id := range w.brokerIDs(args...) {
			w.finishSyncs(id)
		}
	case "cut-power":
		w.cutPower(w.brokerIDs(args...))
	case "start":
		for _, id := range w.brokerIDs(args...) {
			w.start(id)
		}
		time.Sleep(5 * time.Second)
	case "unregister":
		resp := w.admin(&kmsg.UnregisterBrokerRequest{BrokerID: w.brokerIDs(args...)[0]}).(*kmsg.UnregisterBrokerResponse)
		require.Zero(w.t, resp.ErrorCode)
		time.Sleep(15 * time.Second)
	case "wait":
		d, err := time.ParseDuration(args[0])
		require.NoError(w.t, err)
		time.Sleep(d)
	default:
		w.t.Fatalf("unknown command %q", verb)
	}
	synctest.Wait()
	w.observe()
}

func (w *leaderStory) brokerIDs(lists ...string) (ids []int32) {
	for _, digit := range strings.ReplaceAll(strings.Join(lists, ""), ",", "") {
		ids = append(ids, digit-'0')
	}
	return ids
}

// cutPower takes the disks as they are, before any of the brokers notices. Their answers from then on reach nobody.
func (w *leaderStory) cutPower(ids []int32) {
	if slices.Contains(ids, w.partition("t").Leader) {
		for _, write := range w.waiting {
			w.events = append(w.events, write.value+" gets no answer")
		}
		w.waiting = nil
	}
	for _, id := range ids {
		n := w.nodes[id]
		n.fs, n.faults = n.fs.CrashClone(1, 0), nil
		n.end()
	}
	for _, id := range ids {
		w.finishSyncs(id)
		w.nodes[id].b.stop()
		w.nodes[id].b = nil
	}
}

// leader returns nil unless a running broker leads.
func (w *leaderStory) leader() *clusterNode {
	if w.quorum.Image().Topic("t") == nil {
		return nil
	}
	if n := w.nodes[w.partition("t").Leader]; n != nil && n.running() != nil {
		return n
	}
	return nil
}

func (w *leaderStory) observe() {
	w.waiting = slices.DeleteFunc(w.waiting, func(write storyWrite) bool {
		if len(write.outcome) == 0 {
			return false
		}
		got := <-write.outcome
		if got.err != nil {
			w.events = append(w.events, fmt.Sprintf("%s fails with %s", write.value, kerr.TypedErrorForCode(protocol.CodeOf(got.err)).Message))
			return true
		}
		w.events = append(w.events, fmt.Sprintf("%s is acknowledged at offset %d", write.value, got.offset))
		if write.acks == -1 {
			w.promised = append(w.promised, fmt.Sprint(got.offset, ":", write.value))
		}
		return true
	})
	if n := w.leader(); n != nil {
		if read := w.consume(n); len(read) > 0 {
			w.events = append(w.events, fmt.Sprint("the consumer reads ", read))
			w.promised, w.position = append(w.promised, read...), w.position+int64(len(read))
		}
	}
}

func (w *leaderStory) consume(n *clusterNode) (read []string) {
	req := FetchRequest{ReplicaID: -1, MaxBytes: 1 << 20, Partitions: []FetchPartition{
		{Topic: TopicRef{Name: "t"}, Offset: w.position, MaxBytes: 1 << 20, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}}}
	n.b.Fetch(w.t.Context(), req, func(out []FetchedPartition) {
		defer releaseAll(out)
		if out[0].Read.Len() > 0 {
			batches, err := out[0].Read.Records.ReadAll()
			require.NoError(w.t, err)
			read = w.recordsIn(batches)
		}
	})
	return read
}

func (w *leaderStory) recordsIn(batches []byte) (records []string) {
	decoder := record.NewDecoder(1 << 20)
	defer decoder.Release()
	for b, err := range record.Split(batches) {
		require.NoError(w.t, err)
		for r, err := range b.Records(decoder) {
			require.NoError(w.t, err)
			records = append(records, fmt.Sprint(r.Offset, ":", string(r.Value)))
		}
	}
	return records
}

// Show implements story.World.
func (w *leaderStory) Show() string {
	var out strings.Builder
	for _, write := range w.waiting {
		w.events = append(w.events, write.value+" waits")
	}
	p := w.partition("t")
	fmt.Fprintln(&out, strings.Join(append(w.events, fmt.Sprint("ISR ", lists.Sorted(slices.Clone(p.ISR)))), "\n"))
	w.events = nil
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "BROKER\tSYNCED\tRECORDS")
	for _, id := range p.Replicas {
		switch n := w.nodes[id]; {
		case n.running() == nil:
			fmt.Fprintf(table, "%d\t-\tis down\n", id)
		case id == p.Leader:
			fmt.Fprintf(table, "%d leader\t%d\t%v, HW %d\n", id, n.durable("t"), w.recordsIn(content(w.t, n.replica("t"))), n.replica("t").Log().HighWatermark())
		default:
			fmt.Fprintf(table, "%d\t%d\t%v\n", id, n.durable("t"), w.recordsIn(content(w.t, n.replica("t"))))
		}
	}
	require.NoError(w.t, table.Flush())
	return out.String()
}

// Faults implements story.World.
func (w *leaderStory) Faults() (faults []string) {
	if w.partition("t").Leader == model.NoLeader || w.leader() == nil {
		return nil
	}
	has := w.recordsIn(content(w.t, w.leader().replica("t")))
	for _, r := range slices.Compact(lists.Sorted(slices.Clone(w.promised))) {
		if !slices.Contains(has, r) {
			faults = append(faults, r+" was acknowledged or read, and is lost")
		}
	}
	return faults
}
