package monitoring

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/controller"
	"github.com/kbroker/kbroker/internal/controller/quorum"
)

var queueFamily family

var (
	descQueueDepth = queueFamily.add("kbroker_queue_depth",
		"Work that waits in a bounded queue, by queue. A coordinator has a queue for each partition: the fullest one "+
			"counts.",
		"queue")
	descQueueLimit = queueFamily.add("kbroker_queue_limit",
		"Capacity of a bounded queue. Work beyond it waits at its source or is refused with a retriable error.",
		"queue")
)

// Queues shows how full the bounded queues between the components of a broker are.
type Queues struct {
	// Controller and Quorum are nil unless the node is a controller too.
	Controller   *controller.Controller
	Quorum       *quorum.Quorum
	Coordinators []Coordinator
}

// Describe implements prometheus.Collector.
func (Queues) Describe(ch chan<- *prometheus.Desc) { queueFamily.describe(ch) }

// Collect implements prometheus.Collector.
func (q Queues) Collect(ch chan<- prometheus.Metric) {
	show := func(queue string, depth, limit int) {
		scrape(ch).gauge(descQueueDepth, int64(depth), queue)
		scrape(ch).gauge(descQueueLimit, int64(limit), queue)
	}
	if q.Controller != nil {
		depth, limit := q.Controller.Backlog()
		show("controller requests", depth, limit)
	}
	if q.Quorum != nil {
		for _, b := range q.Quorum.Backlogs() {
			show(b.Queue, b.Depth, b.Limit)
		}
	}
	for _, c := range q.Coordinators {
		s := c.Stats()
		show(c.Name+" operations", s.FullestQueue, s.QueueLimit)
		show(c.Name+" commits", s.Uncommitted, s.UncommittedLimit)
	}
}
