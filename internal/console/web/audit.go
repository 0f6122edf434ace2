package web

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/audit"
)

// maxDifferences bounds what an audit lists. It counts the rest.
const maxDifferences = 1000

// auditJob is an audit that runs in the background until it is done or stopped, or its session ends.
type auditJob struct {
	stop   context.CancelFunc
	status atomic.Pointer[auditStatus]
}

type auditStatus struct {
	audit.Summary
	State string `json:"state"` // running, done, stopped or failed
	Topic string `json:"topic"` // empty for all compacted topics
	// Done and Total count partitions.
	Done  int    `json:"done"`
	Total int    `json:"total"`
	Error string `json:"error,omitempty"`
}

func (c *call) auditStatus(context.Context) (object, error) {
	if job := c.session.audit.Load(); job != nil {
		return object{"audit": job.status.Load()}, nil
	}
	return object{"audit": nil}, nil
}

func (c *call) stopAudit(context.Context) (object, error) {
	if job := c.session.audit.Load(); job != nil {
		job.stop()
	}
	return object{}, nil
}

func (c *call) startAudit(ctx context.Context) (object, error) {
	var topics []string
	if c.name != "" {
		if _, err := c.findTopic(ctx); err != nil {
			return nil, err
		}
		topics = []string{c.name}
	}
	partitions, err := audit.Partitions(ctx, c.client.Kadm, topics...)
	if err != nil {
		return nil, err
	}
	partitions = slices.DeleteFunc(partitions, func(p audit.Partition) bool { return !p.Worthwhile() })
	if !c.server.auditing.TryLock() {
		return nil, failf(http.StatusConflict, "an audit is running on this node: wait for it, or run kbroker audit")
	}
	running, stop := context.WithCancel(c.session.ctx)
	job := &auditJob{stop: stop}
	job.status.Store(&auditStatus{Summary: audit.NewSummary(), State: "running", Topic: c.name, Total: len(partitions)})
	c.session.audit.Store(job)
	go func() {
		defer c.server.auditing.Unlock()
		defer stop()
		job.run(running, c.client.Kgo, partitions)
	}()
	return object{}, nil
}

// run publishes a copy of the status after each partition. The copies share their lists, which only grow.
func (j *auditJob) run(ctx context.Context, client *kgo.Client, partitions []audit.Partition) {
	status, auditor := *j.status.Load(), &audit.Auditor{Client: client}
	defer j.status.Store(&status)
	err := auditor.AuditAll(ctx, partitions, func(p *audit.Partition, report *audit.Report) error {
		listed := min(len(report.Findings), maxDifferences-len(status.Differences))
		report.Uncounted += len(report.Findings) - listed
		report.Findings = report.Findings[:listed]
		status.Add(p, report)
		status.Done++
		j.status.Store(new(status))
		return nil
	})
	switch {
	case ctx.Err() != nil:
		status.State = "stopped"
	case err != nil:
		status.State, status.Error = "failed", explain(err)
	default:
		status.State = "done"
	}
}
