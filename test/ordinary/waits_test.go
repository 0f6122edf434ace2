package ordinary

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/test/internal/kit"
	"github.com/kbroker/kbroker/test/internal/rig"
)

// The limits of waits, in rounds of the control topic. A round takes 0.4 s on an idle machine, and longer on a busy one.
const (
	promptRounds int64 = 10
	usualRounds  int64 = 100
)

// controlTopic is the yardstick for waits. It has no tier and no compaction, so no guard holds it up. Each round needs every running
// node, so the count stands still while one of them gets no CPU or its disk is stalled.
type controlTopic struct {
	*rig.Topic
	begun, ended atomic.Int64
}

func startControlTopic(c *rig.Cluster) *controlTopic {
	t := &controlTopic{Topic: c.CreateTopic(rig.TopicKind{Name: "control", Partitions: 3, Configs: "flush.messages=1"})}
	c.StartWorkload("topic "+t.Name, t)
	return t
}

func (t *controlTopic) Round() error {
	t.begun.Add(1)
	defer t.ended.Add(1)
	return t.Topic.Round()
}

// awaitControlRounds waits for that many whole rounds from now on.
func (d *day) awaitControlRounds(n int64) {
	control := d.probes.control
	last := control.begun.Load() + n
	d.Await("writes to the control topic", func(context.Context) error {
		if control.ended.Load() < last {
			return errNoAnswer
		}
		return nil
	})
}

type attempt = func(context.Context) error

// task is something that has to succeed within a number of rounds of the control topic.
type task struct {
	name    string
	rounds  int64
	attempt attempt
}

var errNoAnswer = errors.New("no answer yet")

// requireWithin runs the tasks at the same time. It fails the test with all those that have run out of rounds.
func (d *day) requireWithin(tasks ...task) {
	outcomes := make([]error, len(tasks))
	var running sync.WaitGroup
	for i, t := range tasks {
		running.Go(func() { outcomes[i] = d.finishInTime(t) })
	}
	running.Wait()
	if err := errors.Join(outcomes...); err != nil {
		d.Fail(fmt.Errorf("%s does not explain this:\n%w", d.current.Load().name, err))
	}
	d.Must(nil)
}

// finishInTime repeats a task until it succeeds or is overdue. An overdue attempt goes on until the test ends.
func (d *day) finishInTime(t task) error {
	var lastErr atomic.Pointer[error]
	lastErr.Store(&errNoAnswer)
	done := make(chan error, 1)
	go func() {
		done <- d.Retry(t.name, func(ctx context.Context) error {
			err := t.attempt(ctx)
			if err != nil {
				lastErr.Store(&err)
			}
			return err
		})
	}()
	rounds := &d.probes.control.ended
	first, deadline := rounds.Load(), time.Now().Add(rig.Patience)
	for rounds.Load()-first <= t.rounds && time.Now().Before(deadline) {
		select {
		case err := <-done:
			if took := rounds.Load() - first; err == nil && took > t.rounds/2 {
				d.T.Logf("%s: %s took %d of at most %d rounds", d.current.Load().name, t.name, took, t.rounds)
			}
			return err
		case <-time.After(100 * time.Millisecond):
		}
	}
	took := rounds.Load() - first
	err := fmt.Errorf("%s: still waiting after %d of at most %d rounds of the control topic: %w", t.name, took, t.rounds, *lastErr.Load())
	if took <= t.rounds { // The control topic is too slow to be a yardstick.
		return kit.Overdue(err)
	}
	return err
}
