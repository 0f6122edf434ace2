package sim

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/record"
)

// stream is a partition of a plain topic with a pipelining producer, a careless producer and a consumer. The key of a record
// names its producer, and the value counts that producer's records from 0.
type stream struct {
	w  *world
	tp model.TopicPartition
	// known holds, by offset, the records that were acknowledged or read. They must stay there (losses.go).
	known []consumed
	// start is the offset below which a client has deleted the records.
	start int64
	lossAccount
}

// newStream begins to check a partition.
func (w *world) newStream(topic string, partition int32) *stream {
	s := &stream{w: w, tp: model.TopicPartition{Topic: topic, Partition: partition}, lossAccount: newLossAccount()}
	w.streams[s.tp], w.finalChecks = s, append(w.finalChecks, s.verify)
	return s
}

// plainTopic undoes the short segments that the nodes have by default.
const plainTopic = "segment.ms=600000"

// The keys of a stream's producers.
const (
	idempotentKey = "idempotent"
	carelessKey   = "careless"
)

func startStreams(w *world) {
	const partitions = 2
	name := w.newName()
	w.spawn("streams", func(c *client) {
		c.createTopics(newTopic(name, partitions, 3, pick(w, plainTopic, plainTopic, "segment.ms=4000")))
		for i := range int32(partitions) {
			s := w.newStream(name, i)
			p := w.spawn(fmt.Sprint("producer ", i), func(c *client) { (&producer{client: c, stream: s, leader: 1}).run() })
			w.spawn(fmt.Sprint("careless producer ", i), s.produceCarelessly)
			w.spawn(fmt.Sprint("consumer ", i), func(c *client) { s.consume(c, p) })
		}
	})
}

// request returns a Produce request for a producer's records [first, end).
func (s *stream) request(o record.Options, acks int16, key string, first, end int) *kmsg.ProduceRequest {
	b := record.NewBuilder(o)
	for n := first; n < end; n++ {
		b.Add(time.Now().UnixMilli(), []byte(key), []byte(strconv.Itoa(n)))
	}
	return produceRequest(s.tp, acks, b)
}

// produceCarelessly writes with acks=1 and never retries. It gives leaders records that their followers lack.
func (s *stream) produceCarelessly(c *client) {
	for n := 0; !s.w.safe; n++ {
		req := s.request(record.Options{}, 1, carelessKey, n, n+1)
		s.w.net.request(nil, s.w.leaderFor(s.tp), clientTimeout, req, func(kmsg.Response, error) {})
		c.pause(2500 * time.Millisecond)
	}
}

// consume reads until it has everything that was acknowledged to the producer.
func (s *stream) consume(c *client, producer *client) {
	from := c.toLeader(s.tp)
	for at := int64(0); !producer.done || at < int64(len(s.known)); c.pause(1400 * time.Millisecond) {
		at = max(at, s.start)
		for _, r := range c.poll(from, s.tp, at, readUncommitted).records {
			if r.offset != at {
				s.w.fail("%s: offset %d follows %d", c.name, r.offset, at-1)
			}
			s.promise(r, "read")
			at++
		}
	}
}

// promise records what a client was told.
func (s *stream) promise(r consumed, how string) {
	for int64(len(s.known)) <= r.offset {
		s.known = append(s.known, consumed{})
	}
	switch was := s.known[r.offset]; {
	case was == r:
		return
	case was == consumed{}:
	case s.w.scenario.lossy && s.destroyed[r]: // a late answer about a record that is lost
		return
	case !s.w.scenario.lossy || !s.destroyed[was] || s.holder(was) != nil || s.w.archiveOf(s.tp).has(was):
		s.w.fail("%s: %v is %s where %v was before", s.tp, r, how, was)
	}
	s.known[r.offset] = r
	if s.ordinal[r] == 0 {
		s.ordinal[r] = len(s.ordinal) + 1
	}
	s.noteWitnesses(s.w.image.Partition(s.tp))
}

// verifyCandidates checks that every replica that could win a clean election has all promised records. That finds a wrong ISR
// without the leader failure that would turn it into lost data. A node is excused until it has reported its power failure.
func (s *stream) verifyCandidates(p *metadata.Partition) {
	for _, id := range slices.Concat(p.ISR, p.ELR) {
		if n := s.w.node(id); !n.hasUnreportedLoss() && !n.wasDamaged(s.tp) {
			s.verifyReplica(n)
		}
	}
	s.noteWitnesses(p)
}

// verifyReplica checks that a node's disk holds all promised records.
func (s *stream) verifyReplica(n *node) {
	held := n.holds(s.tp)
	for _, r := range s.known[s.w.archiveOf(s.tp).start():] {
		if r != (consumed{}) && held[r.offset] != r {
			s.verifyLoss(n, r)
		}
	}
}

// verify checks the final log for gaps, duplicates and reordered records.
func (s *stream) verify() {
	leader := s.w.node(s.w.image.Partition(s.tp).Leader)
	s.verifyReplica(leader)
	start := s.w.archiveOf(s.tp).start()
	log := span{to: start}
	if err := log.add(leader.segments(s.tp), nil); err != nil {
		s.w.fail("%s on node %d: %v", s.tp, leader.id, err)
	}
	next, seen := 0, map[[2]string]bool{}
	for _, r := range s.known[:start] {
		if r.key == idempotentKey {
			next++
		}
	}
	for i, r := range log.records {
		switch {
		case r.offset != start+int64(i):
			s.w.fail("%s: offset %d follows %d", s.tp, r.offset, start+int64(i)-1)
		case r.key != idempotentKey && !seen[[2]string{r.key, r.value}]:
			seen[[2]string{r.key, r.value}] = true
		case r.key == idempotentKey && r.value == strconv.Itoa(next):
			next++
		default:
			s.w.fail("%s: %v is a duplicate or out of order", s.tp, r)
		}
	}
}

const (
	maxInFlight = 3
	// remembered is how many batches of a producer a partition recognizes. No client runs further ahead of a batch that it may repeat.
	remembered = 5
	// streamProducerID lies far above the ids that the controller hands out.
	streamProducerID = 1 << 40
)

// producer is an idempotent producer with acks=all, like the Java client and franz-go. It has a few batches in flight. After
// an error it sends everything again that was not acknowledged.
type producer struct {
	*client
	stream *stream
	leader int32

	window   []outgoing // not acknowledged yet, in order
	unsent   int        // the first index of window that is still to be sent
	inFlight int
	// established is set once a batch is acknowledged. Until then a broker accepts any sequence number, as Kafka does, so a
	// second batch in flight could overtake a refused first one.
	established bool
	// draining is set after an error, until all batches in flight have come back.
	draining bool
}

// outgoing is a batch of the records [first, end).
type outgoing struct{ ordinal, first, end int }

func (p *producer) run() {
	for last := (outgoing{}); !p.w.safe || len(p.window) > 0; p.pause(1200 * time.Millisecond) {
		for range 1 + p.w.rng.IntN(maxInFlight) {
			next := outgoing{last.ordinal + 1, last.end, last.end + 1 + p.w.rng.IntN(3)}
			if !p.w.safe && (len(p.window) == 0 || len(p.window) < maxInFlight && next.ordinal-p.window[0].ordinal < remembered) {
				p.window, last = append(p.window, next), next
			}
		}
		p.flush()
	}
}

func (p *producer) flush() {
	for !p.draining && p.unsent < len(p.window) && (p.inFlight == 0 || p.established) {
		b := p.window[p.unsent]
		p.unsent++
		p.inFlight++
		o := record.Options{Idempotent: true, ProducerID: streamProducerID, BaseSequence: int32(b.first)}
		req := p.stream.request(o, -1, idempotentKey, b.first, b.end)
		p.w.net.request(nil, p.leader, clientTimeout, req, func(resp kmsg.Response, err error) { p.answered(b, resp, err) })
	}
}

func (p *producer) answered(b outgoing, resp kmsg.Response, err error) {
	p.inFlight--
	offset := int64(-1)
	if !p.w.safe && p.w.chance(40) {
		err = errReset // the answer is lost
	}
	if err == nil {
		a := &resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		offset, err = a.BaseOffset, kerr.ErrorForCode(a.ErrorCode)
	}
	p.note("records %d to %d at offset %d: %v", b.first, b.end-1, offset, err)
	if err == nil || errors.Is(err, kerr.DuplicateSequenceNumber) || errors.Is(err, kerr.OutOfOrderSequenceNumber) && p.wasDeleted(b) {
		p.acknowledged(b, offset)
	} else { // even OUT_OF_ORDER_SEQUENCE_NUMBER is retried, because a deposed leader answers that
		p.draining, p.lastError = true, err
	}
	if p.draining && p.inFlight == 0 {
		backoff := 300 * time.Millisecond
		if !p.w.safe && p.w.chance(100) {
			backoff = 8 * time.Second // long enough for the leader to restart
		}
		p.w.schedule(nil, p.w.between(50*time.Millisecond, backoff), func() {
			p.draining, p.unsent, p.leader = false, 0, p.w.leaderFor(p.stream.tp)
			p.flush()
		})
	}
}

// acknowledged retires a batch. The offset is -1 for a duplicate whose place the broker has forgotten.
func (p *producer) acknowledged(b outgoing, offset int64) {
	p.window = slices.DeleteFunc(p.window, func(o outgoing) bool { return o == b })
	p.unsent--
	for n := b.first; offset >= 0 && n < b.end; n++ {
		p.stream.promise(consumed{offset: offset + int64(n-b.first), key: idempotentKey, value: strconv.Itoa(n)}, "acknowledged")
	}
	p.established = true
	p.flush()
}
