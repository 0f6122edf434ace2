package web

import (
	"context"
	"net/http"
	"slices"
	"sync"
)

const (
	// maxOutcomes bounds what a session remembers for runOnce (web.W5).
	maxOutcomes    = 16
	maxOnceIDBytes = 64
)

// outcomes holds the answers to a session's last requests that had the parameter once. The zero value is empty.
type outcomes struct {
	mu     sync.Mutex
	recent []*outcome // oldest first
}

// outcome is complete when done is closed.
type outcome struct {
	key  string
	done chan struct{}
	body []byte
	err  error
}

// claim returns the outcome under a key, and whether the caller is the first and has to complete it.
func (t *outcomes) claim(key string) (_ *outcome, first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.IndexFunc(t.recent, func(o *outcome) bool { return o.key == key }); i >= 0 {
		return t.recent[i], false
	}
	o := &outcome{key: key, done: make(chan struct{})}
	t.recent = append(slices.Delete(t.recent, 0, max(0, len(t.recent)+1-maxOutcomes)), o)
	return o, true
}

// runOnce gives a repeated request the answer of the first one. A user repeats a request whose answer was lost, and so does a browser by
// itself if a connection breaks. The work outlasts that connection, so that the answer is definite.
func (c *call) runOnce(rt route, id string) ([]byte, error) {
	if len(id) > maxOnceIDBytes {
		return nil, failf(http.StatusBadRequest, "the parameter once is longer than %d bytes", maxOnceIDBytes)
	}
	o, first := c.session.outcomes.claim(rt.pattern + " " + id)
	if first {
		defer close(o.done)
		ctx, cancel := context.WithTimeout(c.session.ctx, requestTimeout)
		defer cancel()
		o.body, o.err = c.runAndRecord(ctx, rt)
		return o.body, o.err
	}
	<-o.done // The first request began earlier, and has the same time limit.
	return o.body, o.err
}
