package web

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/security/auditlog"
)

// keyJobState goes from searching to found, and after a confirmation through erasing to done. Both kinds of work can fail.
type keyJobState string

const (
	stateSearching keyJobState = "searching"
	stateFound     keyJobState = "found"
	stateErasing   keyJobState = "erasing"
	stateDone      keyJobState = "done"
	stateFailed    keyJobState = "failed"
)

// keyJobIdleTime is how long a job lasts after the last request about it.
const keyJobIdleTime = 10 * time.Minute

// keyJob is a search for keys, and their erasure if the user confirms it. It runs in the background, because reading whole topics
// takes longer than a request may.
type keyJob struct {
	id      string
	session *session
	// topics is the name of the topic, or the pattern.
	topics  string
	request *keys.Request
	// plan is nil for a search alone. It is set before the state becomes found.
	plan   *keys.Plan
	status atomic.Pointer[keyJobStatus]

	ctx  context.Context
	stop context.CancelFunc
	idle *time.Timer
	// deciding keeps a preview from being confirmed twice, or confirmed and stopped at once.
	deciding  sync.Mutex
	confirmed chan struct{}
}

// keyJobStatus is what the page shows. It is immutable once it is stored.
type keyJobStatus struct {
	State keyJobState `json:"state"`
	// Read of Total offsets of Topic have been searched.
	Topic string `json:"topic,omitempty"`
	Read  int64  `json:"read"`
	Total int64  `json:"total"`

	Findings *keys.Findings `json:"findings,omitempty"`
	// Shortfalls says, by topic, why its matches would not be erased. NeedsCount is set if unusually many keys match.
	Shortfalls map[string]string `json:"shortfalls,omitempty"`
	NeedsCount bool              `json:"needsCount"`

	Replicas  int                          `json:"replicas"`
	Compacted int                          `json:"compacted"`
	Obstacles []compaction.ErasureObstacle `json:"obstacles,omitempty"`
	Receipt   *keys.Receipt                `json:"receipt,omitempty"`
	Error     string                       `json:"error,omitempty"`
}

func newKeyJob(s *session, topics string, request *keys.Request) *keyJob {
	j := &keyJob{id: rand.Text(), session: s, topics: topics, request: request, confirmed: make(chan struct{})}
	j.ctx, j.stop = context.WithCancel(s.ctx)
	j.idle = time.AfterFunc(keyJobIdleTime, j.stop)
	j.status.Store(&keyJobStatus{State: stateSearching})
	request.Progress = func(topic string, read, total int64) {
		j.status.Store(&keyJobStatus{State: j.status.Load().State, Topic: topic, Read: read, Total: total})
	}
	return j
}

// run returns when the erasure has ended or the job is stopped.
func (j *keyJob) run(schemaMemory *memory.Budget, withPlan bool) {
	work := func(step func(context.Context) *keyJobStatus) {
		account := schemaMemory.Open()
		defer account.Close()
		j.status.Store(step(schemas.WithMemory(j.ctx, account)))
	}
	if !withPlan {
		work(j.find)
		return
	}
	work(j.preview)
	select {
	case <-j.confirmed:
		work(j.erase)
	case <-j.ctx.Done():
	}
}

func (j *keyJob) find(ctx context.Context) *keyJobStatus {
	findings, err := j.request.Find(ctx)
	if err != nil {
		return &keyJobStatus{State: stateFailed, Error: explain(err)}
	}
	return &keyJobStatus{State: stateFound, Findings: findings}
}

func (j *keyJob) preview(ctx context.Context) *keyJobStatus {
	var err error
	if j.plan, err = j.request.Plan(ctx, true); err != nil {
		return &keyJobStatus{State: stateFailed, Error: explain(err)}
	}
	status := &keyJobStatus{State: stateFound, Findings: j.plan.Findings, Shortfalls: map[string]string{},
		NeedsCount: errors.As(j.request.Check(j.plan), new(*keys.CountError))}
	for _, topic := range j.plan.Receipt.Topics {
		if shortfall := topic.Hindrance(); shortfall != "" {
			status.Shortfalls[topic.Topic] = shortfall
		}
	}
	return status
}

// confirm starts the erasure, and returns what the audit log tells about it.
func (j *keyJob) confirm(expect int, exclude []string) (auditlog.Details, error) {
	j.deciding.Lock()
	defer j.deciding.Unlock()
	if j.ctx.Err() != nil || j.status.Load().State != stateFound || j.plan == nil {
		return nil, failf(http.StatusConflict, "there is no preview to confirm: search again")
	}
	j.request.Expect = expect
	plan, err := j.request.Without(j.plan, exclude)
	if err != nil {
		return nil, err
	}
	if err := j.request.Check(plan); err != nil {
		return nil, withoutKeys(err)
	}
	j.plan = plan
	rc := j.plan.Receipt
	details := auditlog.Details{"receipt": rc.ID, "reference": rc.Reference, "hash": rc.Selector.Hash, "found": rc.Found}
	j.status.Store(&keyJobStatus{State: stateErasing})
	close(j.confirmed)
	return details, nil
}

func (j *keyJob) erase(ctx context.Context) *keyJobStatus {
	rc := j.plan.Receipt
	err := j.request.Begin(ctx, j.plan)
	if errors.As(err, new(*keys.RefusedError)) {
		return &keyJobStatus{State: stateFailed, Error: explain(err)}
	}
	if err == nil {
		err = j.request.Await(ctx, rc, func(obstacles []compaction.ErasureObstacle) {
			run := rc.Compaction()
			j.status.Store(&keyJobStatus{State: stateErasing, Replicas: run.Replicas, Compacted: run.Compacted, Obstacles: obstacles})
		})
	}
	if err != nil {
		return &keyJobStatus{State: stateFailed, Error: fmt.Sprint("the erasure has not finished, and values may remain: ", explain(err)),
			Obstacles: rc.Obstacles}
	}
	return &keyJobStatus{State: stateDone, Receipt: rc}
}

// stopIf stops the job if it is in one of the states, and reports that.
func (j *keyJob) stopIf(states ...keyJobState) bool {
	j.deciding.Lock()
	defer j.deciding.Unlock()
	if !slices.Contains(states, j.status.Load().State) {
		return false
	}
	j.stop()
	return true
}
