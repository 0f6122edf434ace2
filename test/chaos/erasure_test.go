package chaos

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// erasures searches all files for the deleted values of the compacted topics whenever an erasure time moves.
type erasures struct {
	c     *chaos
	admin *admin.Client
	// mu guards the rest. It is also held while a disk is put back, of which the brokers cannot know at once.
	mu sync.Mutex
	// deleted has, for each ledger, a time by which the tombstone of each key was acknowledged.
	deleted map[*ledger]map[string]time.Time
	// cut has the same for the keys whose values DeleteRecords has removed.
	cut      map[*ledger]map[string]time.Time
	times    map[string]time.Time
	asked    time.Time
	searches int
}

const erasurePause = time.Second

// markedRecord matches the key and the value that nextBatch adds, with the lengths around them. No other record has them.
var markedRecord = regexp.MustCompile(`(?s)k(\d+).([a-z-]+)/(\d)/(\d+)\x00`)

func newErasures(c *chaos) *erasures {
	return &erasures{c: c, admin: admin.New(c.client), deleted: map[*ledger]map[string]time.Time{},
		cut: map[*ledger]map[string]time.Time{}, times: map[string]time.Time{}}
}

func (c *chaos) compactedTopics() []*topic {
	return slices.DeleteFunc(slices.Clone(c.topics), func(t *topic) bool { return !t.policy.compact })
}

func (e *erasures) round() error {
	if !e.mu.TryLock() {
		return nil
	}
	defer e.mu.Unlock()
	if e.noteTombstones(); time.Since(e.asked) < erasurePause {
		return nil
	}
	ctx, cancel := context.WithTimeout(e.c.ctx, session/2)
	defer cancel()
	all, _ := e.ask(ctx) // during a fault there may be no answer; awaitErasure insists on one
	e.asked = time.Now()
	moved := map[string]time.Time{}
	for _, t := range all {
		if !t.Time.IsZero() && !t.Time.Equal(e.times[t.Topic]) {
			moved[t.Topic], e.times[t.Topic] = t.Time.Time, t.Time.Time
		}
	}
	return e.search(moved)
}

func (e *erasures) check(context.Context, *kafka.Node) error { return nil }

func (e *erasures) ask(ctx context.Context) ([]admin.Erasure, error) {
	var names []string
	for _, t := range e.c.compactedTopics() {
		names = append(names, t.name)
	}
	return e.admin.Erasures(ctx, names...)
}

func (e *erasures) noteTombstones() {
	for _, t := range e.c.compactedTopics() {
		t.mu.Lock()
		for _, l := range t.ledgers {
			if e.deleted[l] == nil {
				e.deleted[l] = map[string]time.Time{}
			}
			for _, r := range slices.Backward(l.entries) {
				if r.value != "" {
					continue
				}
				if _, known := e.deleted[l][r.key]; known {
					break
				}
				e.deleted[l][r.key] = time.Now()
			}
		}
		t.mu.Unlock()
	}
}

// search fails if a disk or the store has a value that was deleted before the time of its topic.
func (e *erasures) search(times map[string]time.Time) (err error) {
	if len(times) == 0 {
		return nil
	}
	e.searches++
	roots := []string{filepath.Join(e.c.dir, "store")}
	for _, n := range e.c.nodes {
		roots = append(roots, disks(n)...)
	}
	for _, root := range roots {
		err = errors.Join(err, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				err = e.searchFile(path, times)
			}
			return ignore(err, fs.ErrNotExist)
		}))
	}
	return err
}

func (e *erasures) searchFile(path string, times map[string]time.Time) error {
	content, err := os.ReadFile(path)
	for _, m := range markedRecord.FindAllSubmatch(content, -1) {
		key, name, p := "k"+string(m[1]), string(m[2]), int(m[3][0]-'0')
		if times[name].IsZero() || string(m[1]) != string(m[4]) || p >= len(e.c.topic(name).ledgers) { // a bit may have been flipped
			continue
		}
		l := e.c.topic(name).ledgers[p]
		for _, at := range []time.Time{e.deleted[l][key], e.cut[l][key]} {
			if !at.IsZero() && at.Before(times[name]) {
				return wrongf("%s has the value of %s in %s-%d, which was deleted %s before the erasure time",
					e.c.relative(path), key, name, p, times[name].Sub(at))
			}
		}
	}
	return err
}

// removeKept does what the remedy of a stray or of records that were set aside says. It also spares the minutes for which the brokers
// leave the unfinished writes of a killed node in the store.
func (e *erasures) removeKept(obstacles []admin.ErasureObstacle) {
	for _, o := range obstacles {
		path, _, _ := strings.Cut(o.What, " ")
		switch info, err := os.Stat(path); {
		case err != nil || !strings.HasPrefix(path, e.c.dir+"/"):
		case o.Kind == copies.KindTier && time.Since(info.ModTime()) > 10*time.Second:
			e.c.notef("  backdate %s", e.c.relative(path))
			for _, file := range append(e.c.glob(path, "*"), path) {
				e.c.must(ignore(os.Chtimes(file, time.Time{}, time.Now().Add(-time.Hour)), fs.ErrNotExist))
			}
		case o.Kind == copies.KindKept && o.NeedsOperator:
			e.c.notef("  remove %s", e.c.relative(path))
			e.c.must(os.RemoveAll(path))
		}
	}
}

// erase forces the erasure of all that is deleted by now, while a node restarts.
func (c *chaos) erase(n *kafka.Node) {
	t, e, below := oneOf(c, c.compactedTopics()), c.erasures, map[int32]int64{}
	var began time.Time
	c.paused(func() {
		e.noteTombstones()
		began = time.Now()
		for p := range t.partitions {
			below[p] = t.end(p)
		}
	})
	c.notef("  erase %s below %v", t.name, below)
	c.awaitCommand("compaction", "run", t.name)
	if c.coin() {
		c.whileDown(n, func() {})
	}
	c.await("the erasure of "+t.name, func(ctx context.Context) error {
		state, err := e.admin.Erased(ctx, t.name, below)
		if e.removeKept(state.Obstacles); err != nil || !state.Done {
			return errors.Join(err, fmt.Errorf("in the way: %v", state.Obstacles))
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		return e.search(map[string]time.Time{t.name: began})
	})
	for _, name := range []string{"tiered-compacted", "windowed"} {
		c.paused(func() { c.deleteInsideABatch(c.topic(name)) })
	}
	c.awaitErasure(time.Now())
}

// deleteInsideABatch writes two marked values in one batch, and moves the log start between them. Neither ever gets a tombstone. The
// workloads must be paused.
func (c *chaos) deleteInsideABatch(t *topic) {
	const unusedNumbers = 1_000_000_000
	l, e := t.ledgers[0], c.erasures
	producer, err := kgo.NewClient(append(slices.Clone(t.producer.Opts()), kgo.ManualFlushing())...)
	c.must(err)
	defer producer.Close()
	var results kgo.FirstErrPromise
	var batch [2]*kgo.Record
	for i := range batch {
		n := unusedNumbers + l.end + int64(i)
		batch[i] = kgo.KeyStringRecord(fmt.Sprint("k", n), fmt.Sprintf("%s/0/%d", t.name, n))
		producer.Produce(c.ctx, batch[i], results.Promise())
	}
	c.must(errors.Join(producer.Flush(c.ctx), results.Err()))
	for _, r := range batch {
		l.entries = append(l.entries, entry{r.Offset, string(r.Key), string(r.Value), r.Timestamp.UnixMilli()})
	}
	l.deletedBelow, l.end = batch[1].Offset, batch[1].Offset+1
	if c.coin() {
		c.awaitCommand("compaction", "run", t.name, "--wait")
	}
	c.alter(t.name, "cleanup.policy", "cleanup.policy=compact,delete")
	c.notef("  delete %s-0 below %d", t.name, l.deletedBelow)
	c.await("the deletion of records", func(ctx context.Context) error {
		deleted, err := c.admin.DeleteRecords(ctx, kadm.Offsets{t.name: {0: {Topic: t.name, At: l.deletedBelow}}})
		return errors.Join(err, deleted.Error())
	})
	if e.cut[l] == nil {
		e.cut[l] = map[string]time.Time{}
	}
	e.cut[l][string(batch[0].Key)] = time.Now()
	c.alter(t.name, "cleanup.policy", t.configs)
}

// awaitErasure waits until a search has followed an erasure time after a moment, for every topic.
func (c *chaos) awaitErasure(since time.Time) {
	e, began := c.erasures, time.Now()
	c.await("the erasure times", func(ctx context.Context) error {
		all, err := e.ask(ctx)
		for _, t := range all {
			e.removeKept(t.Obstacles)
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		for _, t := range c.compactedTopics() {
			if !e.times[t.name].After(since) {
				return errors.Join(err, fmt.Errorf("that of %s is %s: %v", t.name, e.times[t.name], all))
			}
		}
		return nil
	})
	c.await("the search to find a value that was deleted a moment ago", func(context.Context) error {
		e.mu.Lock()
		defer e.mu.Unlock()
		if err := e.search(map[string]time.Time{"compacted": time.Now()}); !errors.Is(err, errWrongData) {
			return errors.Join(err, errors.New("it finds none"))
		}
		c.t.Logf("%d searches for erased values, the last after a wait of %s", e.searches, time.Since(began).Round(time.Second))
		return nil
	})
}
