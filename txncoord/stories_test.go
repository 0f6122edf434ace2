package txncoord

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/protocol"
	stories "github.com/kbroker/kbroker/test/story"
)

// TestStories plays the files in testdata/stories. The README there explains their commands and their output.
func TestStories(t *testing.T) {
	stories.Run(t, []string{"fencing", "verification", "epoch-bump", "committed-decision", "marker-retries"}, newStage)
}

// storyID is the transactional id of all clients.
const storyID = "id"

// stage is a coordinator with two partitions and any number of clients.
type stage struct {
	t *testing.T
	// without is the rule that the stand-ins break, or "".
	without string
	w       *world
	l       *lab
	epoch   int32 // of the coordinator
	version int16
	// stalledAt is where the coordinator's log has ended when its followers stopped, or -1.
	stalledAt int64
	clients   map[string]*storyClient
	txns      []*storyTxn
	delayed   []func()

	// mu guards what the coordinator's markers change.
	mu         sync.Mutex
	partitions []*storyPartition
	events     []string
}

type storyClient struct {
	name      string
	producer  identity
	sequences map[string]int32
	txn       *storyTxn
}

// storyTxn is a transaction as its client sees it.
type storyTxn struct {
	values             []string
	asked, wasAnswered bool // to commit
}

// storyPartition has the producer state of a real partition, and a list as its log.
type storyPartition struct {
	name  string
	state producer.State
	log   []storyEntry
}

// storyEntry is a record, or a marker if it has no value.
type storyEntry struct {
	producer identity
	value    string
	commit   bool
}

func newStage(t *testing.T, without string) stories.World {
	s := &stage{t: t, without: without, w: newWorld(), epoch: 1, version: epochBump, stalledAt: -1, clients: map[string]*storyClient{},
		partitions: []*storyPartition{{name: "x"}, {name: "y"}}}
	if without == "epoch-bump" {
		s.version, s.w.version = 0, 0
	}
	s.w.accept = s.appendMarker
	s.l = s.w.start(t, s.epoch)
	return s
}

// Do implements stories.World.
func (s *stage) Do(verb string, args []string) {
	switch verb {
	case "version":
		require.Equal(s.t, []string{"0"}, args)
		s.version = 0
		s.w.set(func() { s.w.version = 0 })
	case "init", "recover", "commit", "abort":
		s.request(verb, s.client(args[0]), true)
	case "lose-answer":
		s.request(args[0], s.client(args[1]), false)
	case "write":
		s.prepareWrite(s.client(args[0]), args[1], args[2])()
	case "delay":
		s.delayed = append(s.delayed, s.prepareWrite(s.client(args[1]), args[2], args[3]))
	case "deliver":
		for _, write := range s.delayed {
			write()
		}
		s.delayed = nil
	case "stop":
		s.w.set(func() {
			s.w.leader[tps(args[0])[0]] = model.NoLeader
			s.w.gone[tps(args[0])[0]] = s.without == "marker-retries"
		})
	case "start":
		s.w.set(func() { s.w.leader[tps(args[0])[0]], s.w.gone[tps(args[0])[0]] = 1, false })
	case "stall-log":
		_, _, s.stalledAt, _ = s.w.log.Bounds(homePartition)
		s.w.log.Manual(s.without != "committed-decision")
	case "resume-log":
		s.resumeLog()
	case "failover":
		s.failOver()
	case "exhaust":
		s.w.exhaust(s.t, s.l, storyID)
		s.client(args[0]).producer.Epoch = lastUsableEpoch
	case "wait":
		d, err := time.ParseDuration(args[0])
		require.NoError(s.t, err)
		time.Sleep(d)
	default:
		s.t.Fatalf("there is no command %q", verb)
	}
	awaitCompletion()
}

func (s *stage) resumeLog() {
	s.stalledAt = -1
	s.w.log.Manual(false)
	s.w.log.CommitAll()
}

func (s *stage) failOver() {
	s.l.stop()
	if s.stalledAt >= 0 {
		s.w.log.Lose(homePartition, s.stalledAt)
		s.resumeLog()
	}
	s.epoch++
	s.w.log.Lead(homePartition, s.epoch)
	s.l = s.w.start(s.t, s.epoch)
}

func (s *stage) client(name string) *storyClient {
	if s.clients[name] == nil {
		s.clients[name] = &storyClient{name: name, producer: noProducer, sequences: map[string]int32{}}
	}
	return s.clients[name]
}

func (s *stage) partition(name string) *storyPartition {
	return s.partitions[slices.IndexFunc(s.partitions, func(p *storyPartition) bool { return p.name == name })]
}

// identityOf returns the id and epoch that a client sends.
func (s *stage) identityOf(c *storyClient) identity {
	if s.without == "fencing" {
		d := s.l.Describe(s.t.Context(), storyID)
		return identity{ID: d.ProducerID, Epoch: d.ProducerEpoch}
	}
	return c.producer
}

// request sends an InitProducerId or an EndTxn. The client acts on the answer only if that arrives.
func (s *stage) request(verb string, c *storyClient, arrives bool) {
	sent, line := s.identityOf(c), s.nextEvent()
	var got identity
	var err error
	switch verb {
	case "init":
		sent = noProducer
		got, err = s.l.init(storyID, sent)
	case "recover":
		got, err = s.l.init(storyID, sent)
	default:
		got, err = s.l.end(storyID, sent, s.version, verb == "commit")
	}
	if c.txn != nil && verb == "commit" {
		c.txn.asked, c.txn.wasAnswered = true, arrives && err == nil
	}
	told := answerText(err)
	if err == nil && got != noProducer {
		told = "go on as " + nameOf(got)
	}
	if !arrives {
		told += " (lost)"
	}
	s.noteAt(line, "%s as %s, %s: %s", c.name, nameOf(sent), verb, told)
	if arrives && err == nil {
		c.txn = nil
		if got != noProducer {
			c.producer, c.sequences = got, map[string]int32{}
		}
	}
}

// prepareWrite does what a client does before a Produce request, and returns what happens when that reaches the leader.
func (s *stage) prepareWrite(c *storyClient, partition, value string) (arrive func()) {
	from, sequence := s.identityOf(c), c.sequences[partition]
	note := func(err error) {
		s.noteAt(s.nextEvent(), "%s as %s, write %s to %s: %s", c.name, nameOf(from), value, partition, answerText(err))
	}
	if s.version < epochBump {
		if err := s.l.add(storyID, from, s.version, partition); err != nil {
			return func() { note(err) }
		}
	}
	if c.txn == nil {
		c.txn = &storyTxn{}
		s.txns = append(s.txns, c.txn)
	}
	txn := c.txn
	c.sequences[partition]++
	return func() {
		err := s.appendRecord(s.partition(partition), from, sequence, value)
		if err == nil {
			txn.values = append(txn.values, value)
		} else if c.producer == from {
			c.sequences[partition]-- // The client would send the same batch again.
		}
		note(err)
	}
}

// appendRecord is a leader's handling of a Produce request.
func (s *stage) appendRecord(p *storyPartition, from identity, sequence int32, value string) error {
	bumps, verifies := s.version >= epochBump, s.without != "verification"
	s.mu.Lock()
	guard, needed, err := p.state.StartVerification(from.ID, from.Epoch, sequence, bumps, 0)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if needed && verifies {
		m := &Membership{TransactionalID: storyID, Producer: from, Partitions: tps(p.name), VerifyOnly: !bumps, EpochBump: bumps}
		if refusal := s.l.Join(s.t.Context(), m)[0]; refusal != nil {
			return refusal
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	end := int64(len(p.log))
	b := producer.Batch{ProducerID: from.ID, ProducerEpoch: from.Epoch, BaseSequence: sequence, BaseOffset: end, LastOffset: end, Transactional: true}
	if _, _, err := p.state.Check(&b, producer.Client, producer.Verification{Required: verifies, Guard: guard}); err != nil {
		return err
	}
	p.state.Append(&b)
	p.log = append(p.log, storyEntry{producer: from, value: value})
	return nil
}

func (s *stage) appendMarker(tp model.TopicPartition, marker model.Marker) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.partition(tp.Topic)
	m := producer.MarkerBatch{Marker: marker, Offset: int64(len(p.log))}
	e := storyEntry{producer: identity{ID: m.ProducerID, Epoch: m.ProducerEpoch}, commit: m.Commit}
	err := p.state.CheckMarker(&m)
	if err == nil {
		p.state.AppendMarker(&m)
		p.log = append(p.log, e)
	}
	s.events = append(s.events, fmt.Sprintf("coordinator %d, marker %v to %s: %s", m.CoordinatorEpoch, e, p.name, answerText(err)))
	return err
}

// nextEvent and noteAt put a request before the markers that it causes.
func (s *stage) nextEvent() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.events)
}

func (s *stage) noteAt(line int, format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = slices.Insert(s.events, line, fmt.Sprintf(format, args...))
}

func answerText(err error) string {
	if err == nil {
		return "ok"
	}
	return kerr.TypedErrorForCode(protocol.CodeOf(err)).Message
}

func nameOf(p identity) string {
	if p == noProducer {
		return "nobody"
	}
	return fmt.Sprintf("%d/%d", p.ID, p.Epoch)
}

func (e storyEntry) String() string {
	switch {
	case e.value != "":
		return e.value
	case e.commit:
		return "[COMMIT " + nameOf(e.producer) + "]"
	}
	return "[ABORT " + nameOf(e.producer) + "]"
}

// committed returns what a read_committed consumer gets, and where it has to stop.
func (p *storyPartition) committed() (values []string, lastStable int64) {
	lastStable = p.state.LastStable(int64(len(p.log)))
	for i, e := range p.log[:lastStable] {
		end := slices.IndexFunc(p.log[i:], func(m storyEntry) bool { return m.value == "" && m.producer.ID == e.producer.ID })
		if e.value != "" && p.log[i+end].commit {
			values = append(values, e.value)
		}
	}
	return values, lastStable
}

// Show implements stories.World.
func (s *stage) Show() string {
	d := s.l.Describe(s.t.Context(), storyID)
	state := "no such id"
	if d.ErrorCode == 0 {
		state = d.State + ", producer " + nameOf(identity{ID: d.ProducerID, Epoch: d.ProducerEpoch})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	lines := append(s.events, fmt.Sprintf("STATE  %s", state))
	s.events = nil
	for _, p := range s.partitions {
		line := p.name + "      "
		for offset, e := range p.log {
			line += fmt.Sprintf("%d:%v ", offset, e)
		}
		if values, _ := p.committed(); len(p.log) > 0 {
			lines = append(lines, fmt.Sprintf("%s reads %v", line, values))
		}
	}
	return strings.Join(lines, "\n") + "\n"
}

// Faults implements stories.World. While markers are on their way, a transaction may be visible in part.
func (s *stage) Faults() (faults []string) {
	state, _ := stateNamed(s.l.state(storyID))
	s.mu.Lock()
	defer s.mu.Unlock()
	var visible []string
	for _, p := range s.partitions {
		values, lastStable := p.committed()
		visible = append(visible, values...)
		if lastStable < int64(len(p.log)) && state != Ongoing && !state.decided() {
			faults = append(faults, fmt.Sprintf("consumers of %s wait at offset %d for a marker that nobody will send", p.name, lastStable))
		}
	}
	for _, txn := range s.txns {
		missing := slices.DeleteFunc(slices.Clone(txn.values), func(v string) bool { return slices.Contains(visible, v) })
		isRead := len(missing) < len(txn.values)
		switch {
		case isRead && !txn.asked:
			faults = append(faults, fmt.Sprintf("consumers read the transaction %v, which its producer has not committed", txn.values))
		case (isRead || txn.wasAnswered) && len(missing) > 0 && !state.decided():
			faults = append(faults, fmt.Sprintf("the committed transaction %v has lost %v", txn.values, missing))
		}
	}
	return faults
}
