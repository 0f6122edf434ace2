package registration

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
)

// Replica is a replica whose directory the controller must learn. Its dynamic type must be comparable.
type Replica interface {
	PartitionID() model.PartitionID
	// Location is called for each request, so a retry carries the current state.
	Location() Location
}

// Location is where a replica's log is.
type Location struct {
	// Dir is the id of the directory, or model.LostDirectory if the log is unusable although its directory has not failed.
	Dir model.UUID
	// LostIncarnation is the replica's incarnation if its log no longer exists, and 0 otherwise.
	LostIncarnation int64
	// Report is zero unless the controller needs to know more about the log.
	Report metadata.LogReport
}

// dirReporter queues replicas for AssignReplicasToDirs (KIP-858). The controller needs their directories to move leaders when one fails.
type dirReporter struct {
	hint loop.Hint
	mu   struct {
		sync.Mutex
		// queue is in order of arrival and starts with the batch in flight.
		queue []Replica
		// queued excludes that batch: a replica that changes during a request must be reported again.
		queued map[Replica]bool
		// logsOpen is set by LogsOpened. startup counts the replicas at the head of the queue that were queued before.
		logsOpen bool
		startup  int
	}
}

// ReportDirs queues replicas whose Location the controller does not know. It does not block.
func (c *Client) ReportDirs(rs ...Replica) {
	d := &c.dirReporter
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range rs {
		if !d.mu.queued[r] {
			d.mu.queue, d.mu.queued[r] = append(d.mu.queue, r), true
			d.hint.Wake()
		}
	}
}

// LogsOpened is called once, when the broker has opened the logs of its first image. The broker stays fenced until the replicas queued so
// far are reported (registration.G1). Before that, the controller could elect a lost replica, or pass over a repaired one.
func (c *Client) LogsOpened() {
	d := &c.dirReporter
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.logsOpen, d.mu.startup = true, len(d.mu.queue)
}

func (d *dirReporter) startupReported() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.logsOpen && d.mu.startup == 0
}

const (
	// maxDirAssignments bounds the replicas of one request, as in Kafka.
	maxDirAssignments = 2250
	reportDirsRetry   = 100 * time.Millisecond
)

// nextBatch returns the head of the queue, which stays queued until delivered.
func (d *dirReporter) nextBatch() []Replica {
	d.mu.Lock()
	defer d.mu.Unlock()
	batch := slices.Clone(d.mu.queue[:min(len(d.mu.queue), maxDirAssignments)])
	for _, r := range batch {
		delete(d.mu.queued, r)
	}
	return batch
}

func (d *dirReporter) delivered(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.startup = max(0, d.mu.startup-n)
	if d.mu.queue = d.mu.queue[n:]; len(d.mu.queue) == 0 { // free the memory of a burst
		d.mu.queue, d.mu.queued = nil, map[Replica]bool{}
	}
}

func (c *Client) reportDirsLoop(ctx context.Context) {
	d := &c.dirReporter
	for c.o.Loops.Sleep(ctx, loop.Forever, d.hint) {
		if c.Epoch() < 0 {
			continue // Register wakes the loop again
		}
		for batch := d.nextBatch(); len(batch) > 0; batch = d.nextBatch() {
			for err := c.assignReplicasToDirs(ctx, batch); err != nil; err = c.assignReplicasToDirs(ctx, batch) {
				c.o.Logger.Debug("the controller does not know yet where replicas are", zap.Int("replicas", len(batch)), zap.Error(err))
				if !c.o.Loops.Sleep(ctx, reportDirsRetry, nil) {
					return
				}
			}
			d.delivered(len(batch))
		}
	}
}

// assignReplicasToDirs sends one request. It ignores errors of single partitions: they mean that the broker's image is behind, and the broker
// compares the next image again.
func (c *Client) assignReplicasToDirs(ctx context.Context, batch []Replica) error {
	c.o.ProbeDirs()
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = c.o.NodeID, c.Epoch()
	dirs, topics := map[model.UUID]int{}, map[[2]model.UUID]int{}
	for _, r := range batch {
		id, at := r.PartitionID(), r.Location()
		p := kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{Partition: id.Partition}
		if at.LostIncarnation > 0 {
			protocol.SetIncarnation(&p.UnknownTags, at.LostIncarnation)
		}
		at.Report.AddTo(&p.UnknownTags)
		d := group(&req.Directories, dirs, at.Dir)
		t := group(&d.Topics, topics, [2]model.UUID{at.Dir, id.Topic})
		d.ID, t.TopicID, t.Partitions = at.Dir, id.Topic, append(t.Partitions, p)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := ask[*kmsg.AssignReplicasToDirsResponse](ctx, c, req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}
