package apps

import (
	"cmp"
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

// reading is a record that a member of a group has got.
type reading struct {
	at        time.Time
	partition int32
	offset    int64
}

// failure is an error or a crash.
type failure struct {
	at   time.Time
	kind HarmKind
	text string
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
	// bootstrap and pace are for the applications that have none of their own.
	bootstrap string
	pace      time.Duration
	// login is nil unless the applications use TLS and SASL.
	login *Login
	// arrivals takes the applications to their library, by its name.
	arrivals map[string]chan Application
	launched []launched
	// caches has the cache of each library by the application's name. It is empty unless the cluster is in zones.
	caches map[string]*cache
	// javaSettings are for all Java clients, as key=value.
	javaSettings []string

	// The maps have the applications' names as keys.
	mu        sync.Mutex
	successes map[string][]success
	readings  map[string][]reading
	failures  map[string][]failure
	notes     []string
}

type launched struct {
	Application
	at time.Time
}

// Start creates the topics on a leader, and returns once all applications work.
func Start(c *Cluster, leader *kafka.Node, libraries ...Library) *Run {
	r, all := newRun(c), oneOfEachKind(libraries)
	r.createTopics(1, all)
	c.LeadAll(leader)
	r.start(libraries, all)
	return r
}

func newRun(c *Cluster) *Run {
	return &Run{
		c: c, bootstrap: c.Bootstrap(), pace: usualPace, arrivals: map[string]chan Application{},
		successes: map[string][]success{}, readings: map[string][]reading{}, failures: map[string][]failure{},
	}
}

func oneOfEachKind(libraries []Library) (all []Application) {
	for _, l := range libraries {
		for _, kind := range l.writers {
			all = append(all, l.Writer(kind, kind))
		}
		all = append(all, l.Member("group", "group", Feed), l.other("consumer", "consumer", Feed))
	}
	return all
}

// createTopics creates Feed, the topics of the writers and those of the coordinators.
func (r *Run) createTopics(feedPartitions int32, all []Application) {
	admin := r.c.Admin()
	defer admin.Close()
	r.c.CreateTopics(feedPartitions, Feed)
	r.c.CreateTopics(1, TopicsOf(all)...)
	r.c.Await("the coordinators", func(ctx context.Context) error {
		return errors.Join(admin.FindGroupCoordinators(ctx, "any").Error(), admin.FindTxnCoordinators(ctx, "any").Error())
	})
	r.c.AwaitInSync(append(TopicsOf(all), Feed)...)
}

// TopicsOf returns the topics of the writers among some applications.
func TopicsOf(all []Application) (topics []string) {
	for _, a := range all {
		if a.isWriter() {
			topics = append(topics, a.Topic)
		}
	}
	return topics
}

// start runs the libraries' programs, and returns once their applications work.
func (r *Run) start(libraries []Library, all []Application) {
	c := r.c
	ctx, cancel := context.WithCancel(c.T.Context())
	r.cancel = cancel
	c.T.Cleanup(func() {
		r.stop()
		if c.T.Failed() {
			c.T.Logf("the last messages of the clients:\n%s", strings.Join(r.notes, "\n"))
		}
	})
	r.running.Go(func() { assert.NoError(c.T, r.writeFeed(ctx)) })
	for _, l := range libraries {
		arrivals := make(chan Application, maxApplications)
		r.arrivals[l.Name] = arrivals
		r.running.Go(func() {
			err := l.run(ctx, r, arrivals)
			if ctx.Err() == nil {
				c.T.Errorf("the applications of %s have ended: %v", l.Name, err)
			}
		})
	}
	r.Launch(all...)
	r.AwaitWork()
}

// maxApplications is far more than one library gets, so Launch does not block if its program has ended.
const maxApplications = 1000

// Launch starts more applications. It neither creates their topics nor waits for them.
func (r *Run) Launch(all ...Application) {
	for _, a := range all {
		a.Bootstrap = cmp.Or(a.Bootstrap, r.bootstrap)
		a.Pace = cmp.Or(a.Pace, r.pace)
		r.Names = append(r.Names, a.Name)
		if a.isWriter() {
			r.Writers = append(r.Writers, a.Name)
		}
		r.launched = append(r.launched, launched{a, time.Now()})
		r.arrivals[a.Library] <- a
	}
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

func (r *Run) consumed(name string, partition int32, offset int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.readings[name] = append(r.readings[name], reading{time.Now(), partition, offset})
}

func (r *Run) failed(name string, kind HarmKind, text string) {
	r.note(name + ": " + text)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures[name] = append(r.failures[name], failure{time.Now(), kind, text})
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
func (r *Run) Named(kinds ...string) (names []string) {
	for _, a := range r.launched {
		if slices.Contains(kinds, strings.TrimPrefix(a.Name, a.Library+"-")) {
			names = append(names, a.Name)
		}
	}
	return names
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
			copies = r.copiesIn(topic)
			return r.findLost(topic, copies)
		})
		for number, n := range copies {
			require.True(r.c.T, n == 1 || topic == notIdempotent, "%s has record %s %d times", topic, number, n)
		}
	}
}

// copiesIn counts the committed records of a topic by their keys.
func (r *Run) copiesIn(topic string) map[string]int {
	copies := map[string]int{}
	for _, record := range r.c.Read(topic, true) {
		copies[string(record.Key)]++
	}
	return copies
}

// findLost returns an error if a record that a writer has seen acknowledged has no copy.
func (r *Run) findLost(writer string, copies map[string]int) error {
	for _, s := range r.successesOf(writer) {
		if copies[strconv.Itoa(s.number)] == 0 {
			return fmt.Errorf("record %d is lost", s.number)
		}
	}
	return nil
}
