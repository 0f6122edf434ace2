package takeover

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/healthreport"
)

// history is what happens to one partition before, while and after broker 3 is away. A step is "key=value" or "key" for a
// tombstone, with "+" in front inside a transaction, or "commit" or "abort".
type history [3][]string

// The partitions with a fixed history. The others are random.
const (
	abortedTombstone = iota
	abortedTombstoneAndValue
	neverCommitted
	historyCount = 16
)

func histories(seed uint64) []history {
	all := []history{
		abortedTombstone:         {{"a=committed", "+a"}, {"abort"}, {"+next=v", "commit"}},
		abortedTombstoneAndValue: {{"a=committed", "b=committed", "+a", "+b=aborted"}, {"abort"}, {"+next=v", "commit"}},
		neverCommitted:           {{"a=committed", "+a=1", "+b=2", "abort"}, {}, {}},
	}
	for rng := rand.New(rand.NewPCG(seed, 1)); len(all) < historyCount; {
		var h history
		open, written := false, 0
		for phase := range h {
			for range 1 + rng.IntN(5) {
				written++
				step := fmt.Sprint("k", rng.IntN(3))
				if rng.IntN(3) > 0 {
					step += fmt.Sprint("=", written)
				}
				if open && rng.IntN(2) == 0 {
					step, open = []string{"commit", "abort"}[rng.IntN(2)], false
				} else if open || rng.IntN(2) == 0 {
					step, open = "+"+step, true
				}
				h[phase] = append(h[phase], step)
			}
			if open && phase > 0 {
				h[phase], open = append(h[phase], []string{"commit", "abort"}[rng.IntN(2)]), false
			}
		}
		all = append(all, h)
	}
	return all
}

// truth returns the committed values after a history. No other write comes between the steps of a transaction.
func (h history) truth() map[string]string {
	committed, values := map[string]string{}, map[string]string{}
	for _, step := range slices.Concat(h[:]...) {
		key, value, isValue := strings.Cut(strings.TrimPrefix(step, "+"), "=")
		switch {
		case step == "abort":
			values = maps.Clone(committed)
		case isValue:
			values[key] = value
		default:
			delete(values, key)
		}
		if step[0] != '+' {
			committed = maps.Clone(values)
		}
	}
	return committed
}

// replay writes histories to a topic.
type replay struct {
	*absence
	histories []history
	// open has the producer of each partition's open transaction.
	open map[int32]*kgo.Client
}

func (c *cluster) beginReplay(topic string, all []history) *replay {
	r := &replay{absence: &absence{cluster: c, topic: topic}, histories: all, open: map[int32]*kgo.Client{}}
	r.create(historyCount, 3, 1, 2)
	return r
}

func (r *replay) play(phase int) {
	for i, h := range r.histories {
		for _, step := range h[phase] {
			r.step(int32(i), step)
		}
	}
}

func (r *replay) step(p int32, step string) {
	text, transactional := strings.CutPrefix(step, "+")
	switch {
	case step == "commit" || step == "abort":
		require.NoError(r.t, r.open[p].EndTransaction(r.t.Context(), step == "commit"))
		r.open[p].Close()
		delete(r.open, p)
	case transactional:
		if r.open[p] == nil { // the same producer id, with sequences from 0
			r.open[p] = r.Client(kgo.TransactionalID(fmt.Sprint(r.topic, p)), kgo.TransactionTimeout(10*time.Minute),
				kgo.ProducerLinger(0))
			require.NoError(r.t, r.open[p].BeginTransaction())
		}
		r.produce(r.open[p], p, text)
	default:
		r.write(0, p, text)
	}
}

// compactUntil rolls a segment of every partition, again and again, until a check passes.
func (r *replay) compactUntil(check func(t *assert.CollectT)) {
	r.Eventually(func(t *assert.CollectT) {
		time.Sleep(400 * time.Millisecond)
		for p := range int32(historyCount) {
			r.write(0, p, "filler=x")
		}
		check(t)
	})
}

// firstBatch returns the offset of a replica's first batch from an offset on, or -1.
func (r *replay) firstBatch(t require.TestingT, broker, partition int32, from int64) int64 {
	first := int64(-1)
	replica := audit.Replica{Client: r.producers[0], Topic: r.topic, TopicID: r.id, Partition: partition, Broker: broker}
	_, _, err := replica.Read(r.t.Context(), from, func(e audit.Entry) error {
		if first < 0 {
			first = e.BaseOffset()
		}
		return nil
	})
	require.NoError(t, err)
	return first
}

func (r *replay) audit() (found audit.Summary) {
	out, err := r.try("audit --json --topic %s", r.topic)
	require.NoError(r.t, json.Unmarshal([]byte(out), &found), "%v", err)
	require.Empty(r.t, found.Unread)
	return found
}

// requireSoundAudit compares the audit's verdicts with what the replicas serve. Only broker 3 can be wrong.
func (r *replay) requireSoundAudit() (damaged []int32) {
	found := r.audit()
	for p := range int32(historyCount) {
		h := r.histories[p]
		for _, id := range []int32{1, 2} {
			require.Equal(r.t, h.truth(), r.served(r.t, id, p).values, "broker %d: %v", id, h)
		}
		s := r.served(r.t, 3, p)
		wrong := s.stuck || !maps.Equal(h.truth(), s.values)
		findings := slices.DeleteFunc(slices.Clone(found.Differences), func(d audit.Difference) bool { return d.Partition != p })
		assert.Equal(r.t, wrong, len(findings) > 0, "%v: broker 3 has %+v, and the audit says %+v", h, s, findings)
		for _, d := range findings {
			assert.Equal(r.t, []int32{3}, d.Wrong, "%v: %+v", h, d)
		}
		if wrong {
			damaged = append(damaged, p)
		}
	}
	return damaged
}

// damage lets Apache Kafka go through histories. Broker 3 leads in the end, and has applied the aborted tombstones.
func damage(t *testing.T, all []history) (*cluster, *replay) {
	c := start(t, forgetful)
	r := c.beginReplay("t", all)
	r.play(0)
	// Kafka confirms an abort before it has written the marker. If broker 3 missed that marker, this partition would be damaged too.
	c.Eventually(func(collect *assert.CollectT) {
		stable, err := c.Admin().ListCommittedOffsets(t.Context(), r.topic)
		require.NoError(collect, err)
		require.GreaterOrEqual(collect, stable[r.topic][neverCommitted].Offset, int64(len(all[neverCommitted][0])))
	})
	c.StopNodes(c.Node(3))
	r.play(1)
	r.compactUntil(func(t *assert.CollectT) {
		for _, id := range []int32{1, 2} {
			for _, p := range []int32{abortedTombstone, abortedTombstoneAndValue, neverCommitted} {
				assert.False(t, r.served(t, id, p).traces, "t-%d on broker %d", p, id)
			}
		}
	})
	r.play(2)
	c.start(kafka.ApacheKafka, c.Node(3))
	c.awaitHealthy()
	c.retryLeaderElection()
	r.compactUntil(func(t *assert.CollectT) {
		for _, p := range []int32{abortedTombstone, abortedTombstoneAndValue} {
			assert.NotContains(t, r.served(t, 3, p).values, "a")
		}
	})
	return c, r
}

// Apache Kafka's own cleaner damages replicas. The audit is compared with the truth, and the guide's repair restores it.
func TestAuditOfHistoriesOnKafka(t *testing.T) {
	c, r := damage(t, histories(*seed))
	damaged := r.requireSoundAudit()
	t.Logf("Kafka has damaged the partitions %v of %d", damaged, historyCount)
	require.NotContains(t, damaged, int32(neverCommitted))

	_, err := c.try("takeover check")
	require.ErrorContains(t, err, "obstacle: audit")
	saved := t.TempDir()
	t.Log(c.run("takeover mend --execute --accept-likely --save-dir %s", saved))
	require.Empty(t, r.requireSoundAudit())
	files, err := filepath.Glob(filepath.Join(saved, fmt.Sprintf("t-%d-broker-3-*", abortedTombstoneAndValue)))
	require.NoError(t, err)
	require.Len(t, files, 1)
	text, err := os.ReadFile(files[0])
	require.NoError(t, err)
	require.Contains(t, string(text), "aborted")
	c.run("takeover check")
}

// An operator skips the repair. The first kbroker verifies its right log against the wrong leader, and loses no value.
func TestVerificationAgainstADamagedLeaderSavesTheValues(t *testing.T) {
	const p = abortedTombstone
	c, r := damage(t, histories(*seed)[:neverCommitted+1])
	n := c.Node(1)
	c.StopNodes(n)
	ends, err := c.Admin().ListEndOffsets(t.Context(), r.topic)
	require.NoError(t, err)
	missed := ends[r.topic][p].Offset
	r.compactUntil(func(t *assert.CollectT) { require.Greater(t, r.firstBatch(t, 3, p, missed), missed) })
	c.start(kafka.KBroker, n)
	c.awaitHealthy()
	require.NotContains(t, r.served(t, 1, p).values, "a")
	require.NoError(t, healthreport.Parse(c.run("health --json")).Check("removed-values-saved", "kbroker-removed-"))

	files, err := filepath.Glob(filepath.Join(n.LogDir(), fmt.Sprintf("kbroker-removed-t-%d-*", p)))
	require.NoError(t, err)
	require.Len(t, files, 1)
	text, err := os.ReadFile(files[0])
	require.NoError(t, err)
	require.Contains(t, string(text), "committed")
	c.run("takeover mend --execute --topic t --from t-0=2 --from t-1=2 --save-dir %s", t.TempDir())
	for p, h := range r.histories {
		for _, n := range c.Nodes() {
			require.Equal(t, h.truth(), r.served(t, n.ID, int32(p)).values)
		}
	}
}

func (c *cluster) retryLeaderElection() {
	c.Eventually(func(t *assert.CollectT) {
		_, err := c.try("leader elect")
		require.NoError(t, err)
	})
}

// New replicas see only the remnant of an aborted transaction, so their index lets it begin later than the first replica's.
func TestNewReplicasOfACleanedAbortAreNoFinding(t *testing.T) {
	// From Kafka 4 on, a marker raises the producer's epoch, and the cleaner then leaves no remnant.
	c := start(t, layout{version: "3.9.1", brokers: 3, settings: map[string]string{"log.cleaner.backoff.ms": "200"}})
	r := &replay{absence: &absence{cluster: c, topic: "t"}, open: map[int32]*kgo.Client{}}
	r.create(historyCount, 1)
	r.configure("delete.retention.ms", "86400000")
	for _, step := range []string{"+a=1", "+b=2", "abort"} {
		r.step(0, step)
	}
	r.compactUntil(func(t *assert.CollectT) {
		require.EqualValues(t, 1, r.firstBatch(t, 1, 0, 0))
	})
	var wider kadm.AlterPartitionAssignmentsReq
	wider.Assign(r.topic, 0, []int32{1, 2, 3})
	_, err := c.Admin().AlterPartitionAssignments(t.Context(), wider)
	require.NoError(t, err)
	c.run("takeover status --wait 1m")
	found := r.audit()
	require.Equal(t, 1, found.Partitions)
	require.Empty(t, found.Differences)
	c.run("takeover check")
}
