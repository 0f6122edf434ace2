package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/detached"
)

const (
	// creationTimeout bounds one attempt to create topics automatically.
	creationTimeout = 5 * time.Second
	// maxPendingTopics bounds the topics that wait for the controller. The others are created when their clients ask again.
	maxPendingTopics = 10_000
)

// errCreationPending is the outcome for a topic whose client has to ask again.
var errCreationPending = errors.New("the controller has not answered yet")

// creations holds the automatic creations that are under way, at most one for each name.
type creations struct {
	tasks *detached.Tasks

	mu     sync.Mutex
	byName map[string]*creation
}

// creation is one request to the controller.
type creation struct {
	task *detached.Task
	// errs has the outcome for each topic once the task is done.
	errs map[string]error
}

// start passes the topics that are not under way to request. It returns the creation of each topic, or nil if there was no room for it.
func (c *creations) start(topics []kmsg.CreateTopicsRequestTopic, request creationRequest) []*creation {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := &creation{}
	var fresh []kmsg.CreateTopicsRequestTopic
	for _, t := range topics {
		if c.byName[t.Topic] == nil && len(c.byName) < maxPendingTopics {
			c.byName[t.Topic], fresh = next, append(fresh, t)
		}
	}
	if len(fresh) > 0 {
		next.task = c.tasks.Go("automatic topic creation", func(ctx context.Context) (answered bool) {
			next.errs, answered = request(ctx, fresh)
			c.mu.Lock()
			defer c.mu.Unlock()
			c.forgetLocked(fresh)
			return answered
		})
	}
	if next.task == nil {
		c.forgetLocked(fresh)
	}
	all := make([]*creation, len(topics))
	for i := range topics {
		all[i] = c.byName[topics[i].Topic]
	}
	return all
}

// creationRequest asks the controller for topics. It returns their errors by name, and false if it has timed out.
type creationRequest func(context.Context, []kmsg.CreateTopicsRequestTopic) (errs map[string]error, answered bool)

func (c *creations) forgetLocked(topics []kmsg.CreateTopicsRequestTopic) {
	for i := range topics {
		delete(c.byName, topics[i].Topic)
	}
}

// createTopics creates topics on behalf of a client and returns one error per topic. A topic that already exists is no error. It waits
// only briefly, and not at all without an active controller (api.A10). The creation goes on after errCreationPending.
func (s *Service) createTopics(ctx context.Context, who Caller, topics []kmsg.CreateTopicsRequestTopic) []error {
	started := s.creations.start(topics, func(ctx context.Context, fresh []kmsg.CreateTopicsRequestTopic) (map[string]error, bool) {
		errs, answered := s.requestTopics(ctx, who, fresh)
		if ctx.Err() == nil { // otherwise the broker is stopping
			for _, t := range fresh {
				s.reportCreation(who, t.Topic, errs[t.Topic])
			}
		}
		return errs, answered
	})
	controller, _ := s.Cluster.Leader()
	errs := make([]error, len(topics))
	for i, c := range started {
		if c != nil && controller >= 0 {
			c.task.Wait(ctx)
		}
		errs[i] = errCreationPending
		if c != nil && c.task.Done() {
			errs[i] = c.errs[topics[i].Topic]
		}
	}
	return errs
}

func (s *Service) requestTopics(ctx context.Context, who Caller, topics []kmsg.CreateTopicsRequestTopic) (errs map[string]error, answered bool) {
	req := &kmsg.CreateTopicsRequest{Version: createTopicsAPI().Max, Topics: topics, TimeoutMillis: int32(creationTimeout.Milliseconds())}
	ctx, cancel := context.WithTimeout(ctx, creationTimeout)
	defer cancel()
	resp, err := s.Controller.Forward(ctx, who, req)
	answered = ctx.Err() == nil && !errors.Is(err, kerr.RequestTimedOut)
	s.auditCreation(who, req, resp)
	created, ok := resp.(*kmsg.CreateTopicsResponse)
	if err == nil && !ok {
		err = fmt.Errorf("the controller answered %T to CreateTopics: %w", resp, kerr.UnknownServerError)
	}
	errs = make(map[string]error, len(topics))
	if err == nil {
		for i := range created.Topics {
			errs[created.Topics[i].Topic] = CreationError(&created.Topics[i])
		}
		if slices.ContainsFunc(created.Topics, wasCreated) {
			s.awaitLogs(ctx, time.Now(), req.TimeoutMillis)
		}
		err = fmt.Errorf("the controller did not answer for this topic: %w", kerr.UnknownServerError)
	}
	for i := range topics {
		if _, known := errs[topics[i].Topic]; !known {
			errs[topics[i].Topic] = err
		}
	}
	return errs, answered
}
