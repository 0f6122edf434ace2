package rawclient

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/bench/yardsticks"
)

const (
	// ClientWindow is the number of requests that Kafka's clients keep in flight.
	ClientWindow = 5
	// steadyBatch is the most records in a request. They fit into the default of message.max.bytes.
	steadyBatch = 512
	// SteadyRecordBytes is the size of the values that ProduceSteadily sends.
	SteadyRecordBytes = 1000
)

// ProduceSteadily sends a record of 1 KB every interval, as a client without linger does: records that come due while ClientWindow
// requests are unanswered share the next one. Apache Kafka serves a connection's requests one by one, and would otherwise fall behind
// for good. Each latency counts from the time the record was due, so a stall counts against every record that it delays.
func ProduceSteadily(addr, topic string, count int, every time.Duration) ([]time.Duration, error) {
	return ProduceWhile(addr, topic, every, func(i int) bool { return i < count })
}

// ProduceWhile is ProduceSteadily for as long as more accepts the index of the next record.
func ProduceWhile(addr, topic string, every time.Duration, more func(int) bool) ([]time.Duration, error) {
	c, err := Dial(addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	w := &steadyWriter{conn: c, topic: topic, begin: time.Now(), every: every, window: make(chan struct{}, ClientWindow), sizes: make(chan int, ClientWindow)}
	received := make(chan error, 1)
	go func() { received <- w.receive() }()
	err = w.send(more)
	close(w.sizes)
	err = errors.Join(err, <-received)
	return w.latencies, err
}

// steadyWriter is shared by the goroutine that sends and the one that receives.
type steadyWriter struct {
	conn  *Conn
	topic string
	begin time.Time
	every time.Duration
	// window has an element for each unanswered request, and sizes has its number of records.
	window chan struct{}
	sizes  chan int
	// latencies belongs to the receiver.
	latencies []time.Duration
}

func (w *steadyWriter) due(record int) time.Time {
	return w.begin.Add(time.Duration(record+1) * w.every)
}

func (w *steadyWriter) send(more func(int) bool) error {
	frames := map[int][]byte{} // by number of records
	for next := 0; more(next); {
		yardsticks.SleepUntil(w.due(next))
		n := 1
		full := len(w.window) == ClientWindow
		w.window <- struct{}{}
		for opened := time.Now(); full && n < steadyBatch && !w.due(next+n).After(opened) && more(next+n); {
			n++
		}
		if frames[n] == nil {
			frames[n] = w.conn.Frame(ProduceRequest(w.topic, 0, BatchOf(n, SteadyRecordBytes)))
		}
		w.sizes <- n
		if _, err := w.conn.Write(frames[n]); err != nil {
			return err
		}
		next += n
	}
	return nil
}

// receive closes the connection at its first error, which ends the sender.
func (w *steadyWriter) receive() (err error) {
	for n := range w.sizes {
		if err == nil {
			if err = w.awaitAnswer(n); err != nil {
				err = errors.Join(err, w.conn.Close())
			}
		}
		<-w.window
	}
	return err
}

func (w *steadyWriter) awaitAnswer(records int) error {
	b, err := w.conn.Answer()
	if err != nil {
		return err
	}
	now := time.Now()
	for range records {
		w.latencies = append(w.latencies, now.Sub(w.due(len(w.latencies))))
	}
	return Acknowledged(b)
}

// Acknowledged reads the answer to a Produce for one topic.
func Acknowledged(b []byte) error {
	resp := kmsg.NewPtrProduceResponse()
	resp.Version = produceVersion
	const header = 5 // correlation id, tags
	if err := resp.ReadFrom(b[min(header, len(b)):]); err != nil {
		return err
	}
	for _, p := range resp.Topics[0].Partitions {
		if p.ErrorCode != 0 {
			return fmt.Errorf("produce refused with error code %d", p.ErrorCode)
		}
	}
	return nil
}
