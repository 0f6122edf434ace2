package apps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// Feed is the topic that the consumers read.
const Feed = "feed"

// notIdempotent is the application that may write a record twice whenever it retries, with any broker.
const notIdempotent = "librdkafka-producer"

// keptNotes is how many of the clients' last messages a failed test prints.
const keptNotes = 60

type success struct {
	at     time.Time
	number int
}

// Run is a set of running applications.
type Run struct {
	// Names lists the applications.
	Names []string
	// Writers lists those that produce, each to the topic of its name.
	Writers []string

	c       *Cluster
	cancel  context.CancelFunc
	running sync.WaitGroup
	// caches has the cache of each library by the application's name. It is empty unless the cluster is in zones.
	caches map[string]*cache
	// javaSettings are for all Java clients, as key=value.
	javaSettings []string

	mu        sync.Mutex
	successes map[string][]success
	notes     []string
}

// Start creates the topics on a leader, and returns once all applications work.
func Start(c *Cluster, leader *kafka.Node, libraries ...Library) *Run {
	r := newRun(c, libraries)
	c.LeadAll(leader)
	r.start(libraries)
	return r
}

// newRun names the applications and creates their topics.
func newRun(c *Cluster, libraries []Library) *Run {
	r := &Run{c: c, successes: map[string][]success{}}
	for _, l := range libraries {
		for _, kind := range l.writers {
			r.Writers = append(r.Writers, l.name+"-"+kind)
		}
		for _, kind := range slices.Concat(l.writers, readers) {
			r.Names = append(r.Names, l.name+"-"+kind)
		}
	}
	r.createTopics()
	return r
}

func (r *Run) start(libraries []Library) {
	c := r.c
	ctx, cancel := context.WithCancel(c.T.Context())
	r.cancel = cancel
	c.T.Cleanup(func() {
		r.stop()
		if c.T.Failed() {
			c.T.Logf("the last messages of the clients:\n%s", strings.Join(r.notes, "\n"))
		}
	})
	r.running.Go(func() { assert.NoError(c.T, feed(ctx, strings.Split(c.Bootstrap(), ","), r.pace())) })
	for _, l := range libraries {
		r.running.Go(func() {
			err := l.run(ctx, c.Bootstrap(), r)
			if ctx.Err() == nil {
				c.T.Errorf("the applications of %s have ended: %v", l.name, err)
			}
		})
	}
	r.AwaitWork()
}

func (r *Run) createTopics() {
	admin, topics := r.c.Admin(), append([]string{Feed}, r.Writers...)
	defer admin.Close()
	_, err := admin.CreateTopics(r.c.T.Context(), 1, 3, nil, topics...)
	require.NoError(r.c.T, err)
	r.c.Await("the coordinators", func(ctx context.Context) error {
		return errors.Join(admin.FindGroupCoordinators(ctx, "any").Error(), admin.FindTxnCoordinators(ctx, "any").Error())
	})
	r.c.AwaitInSync(topics...)
}

func (r *Run) stop() {
	r.cancel()
	r.running.Wait()
}

func (r *Run) succeeded(name string, number int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.successes[name] = append(r.successes[name], success{time.Now(), number})
}

func (r *Run) successesOf(name string) []success {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.successes[name]
}

func (r *Run) note(line string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notes = append(r.notes[max(0, len(r.notes)-keptNotes):], time.Now().Format(time.TimeOnly)+" "+line)
}

// Named returns the applications of some kinds, such as "producer", of all libraries.
func (r *Run) Named(kinds ...string) []string {
	return slices.DeleteFunc(slices.Clone(r.Names), func(name string) bool {
		_, kind, _ := strings.Cut(name, "-")
		return !slices.Contains(kinds, kind)
	})
}

// WorkedSince returns an error unless each named application has had several successes since a time. One could have been under way.
func (r *Run) WorkedSince(since time.Time, names []string) error {
	const several = 5
	stalled := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		all := r.successesOf(name)
		return len(all) >= several && all[len(all)-several].at.After(since)
	})
	if len(stalled) > 0 {
		return fmt.Errorf("these are stalled: %v", stalled)
	}
	return nil
}

// AwaitWork waits until every application has got something done since the call.
func (r *Run) AwaitWork() {
	r.c.T.Helper()
	since := time.Now()
	r.c.Await("the applications to work", func(context.Context) error { return r.WorkedSince(since, r.Names) })
}

// Stall returns an application's longest time without a success, between a given time and now.
func (r *Run) Stall(name string, since time.Time) (longest time.Duration) {
	for _, s := range r.successesOf(name) {
		if s.at.After(since) {
			longest = max(longest, s.at.Sub(since))
			since = s.at
		}
	}
	return max(longest, time.Since(since))
}

// Stalls lists the Stall of each application, for a report.
func (r *Run) Stalls(since time.Time) string {
	var b strings.Builder
	b.WriteString("longest stalls in seconds:")
	for _, name := range r.Names {
		fmt.Fprintf(&b, " %s=%.1f", name, r.Stall(name, since).Seconds())
	}
	return b.String()
}

// Verify ends the applications. Their topics must have every acknowledged record, and no record twice.
func (r *Run) Verify() {
	r.stop()
	for _, topic := range r.Writers {
		var copies map[string]int
		r.c.Await("the acknowledged records of "+topic, func(context.Context) error { // The last marker may still be on its way.
			copies = map[string]int{}
			for _, record := range r.c.Read(topic, true) {
				copies[string(record.Key)]++
			}
			for _, s := range r.successesOf(topic) {
				if copies[strconv.Itoa(s.number)] == 0 {
					return fmt.Errorf("record %d is lost", s.number)
				}
			}
			return nil
		})
		for number, n := range copies {
			require.True(r.c.T, n == 1 || topic == notIdempotent, "%s has record %s %d times", topic, number, n)
		}
	}
}
