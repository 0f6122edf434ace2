package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/console/browse"
)

// maxMatches bounds the keys that one search keeps in the broker's memory. kbroker key find takes more.
const maxMatches = 10_000

// maxTopicPatternBytes bounds the memory for parsing a pattern, in which a class such as \pL takes several kilobytes.
const maxTopicPatternBytes = 8192

// keySelection is what a user searches for. Key is a whole key, a prefix, or the value of Field.
type keySelection struct {
	keyInput
	Prefix bool
	Field  string
	// Pattern tells that the name in the request is a regular expression for topics.
	Pattern   bool
	Decoder   string
	Ignore    []keys.DoubtKind
	Reference string

	exact bool
}

// keyRequest returns a request that may outlast the call.
func (c *call) keyRequest(ctx context.Context, in *keySelection) (_ *keys.Request, err error) {
	query := keyview.Query{Values: []string{in.Key}, Prefix: in.Prefix, Field: in.Field, Format: in.Format, Exact: in.exact}
	if in.Schema != nil {
		if query.Schema, err = c.keyEncoders(ctx, in.Schema); err != nil {
			return nil, err
		}
	}
	r := &keys.Request{Client: admin.New(c.session.client), Topic: c.name, Ignore: in.Ignore, Reference: in.Reference,
		Patience: lookupTimeout, MaxBatchBytes: browse.MaxBatchBytes, MaxMatches: maxMatches, UserChoosesTopics: true}
	if r.Selector, err = keyview.NewSelector(query); err != nil {
		if in.Schema != nil {
			err = quotesRecord{err}
		}
		return nil, err
	}
	if in.Pattern {
		if len(c.name) > maxTopicPatternBytes {
			return nil, fmt.Errorf("the pattern of topics is longer than %d bytes; kbroker key find takes longer ones", maxTopicPatternBytes)
		}
		r.Topic, r.Patterns = "", []string{c.name}
	}
	if in.Decoder != "" {
		r.Decoders = map[string]string{"": in.Decoder}
	}
	if c.server.hasRegistry() {
		registry, err := c.registry()
		r.Registry = func(context.Context) (*schemas.Client, error) { return registry, err }
	}
	return r, r.Validate()
}

// checkMayReadSome refuses a search before its body is read, unless the user may read a topic. Only the body tells whether the name is
// a pattern, so the brokers decide about each topic later.
func (c *call) checkMayReadSome(ctx context.Context) error {
	topics, err := c.client.AllTopics(ctx)
	if err != nil {
		return err
	}
	for _, t := range topics {
		if requireOnTopic(&t, kadm.OpRead) == nil {
			return nil
		}
	}
	return failf(http.StatusForbidden, "there is no topic that you may search, which needs the permission READ")
}

// findKeys starts a search. With Plan, its result is the preview of an erasure. It changes nothing.
func (c *call) findKeys(ctx context.Context) (object, error) {
	if c.name == "" {
		return nil, errNoName
	}
	var body struct {
		keySelection
		Plan bool
	}
	if err := decode(c.request, &body); err != nil {
		return nil, err
	}
	request, err := c.keyRequest(ctx, &body.keySelection)
	if err != nil {
		return nil, err
	}
	job := newKeyJob(c.session, c.name, request)
	if err := c.server.keyJobs.start(job, func() { job.run(c.server.o.SchemaMemory, body.Plan) }); err != nil {
		return nil, err
	}
	return object{"id": job.id}, nil
}

// keyJobID is the body of a request about a search that has been started.
type keyJobID struct{ ID string }

func (c *call) keyJobStatus(context.Context) (object, error) {
	job, err := c.server.keyJobs.find(c.session, c.request.URL.Query().Get("id"))
	if err != nil {
		return nil, err
	}
	return object{"job": job.status.Load()}, nil
}

// stopKeyJob leaves an erasure that has begun alone, so that closing a dialog does not interrupt its tombstones.
func (c *call) stopKeyJob(context.Context) (object, error) {
	var body keyJobID
	if err := decode(c.request, &body); err != nil {
		return nil, err
	}
	job, err := c.server.keyJobs.find(c.session, body.ID)
	if err == nil {
		job.stopIf(stateSearching, stateFound, stateDone, stateFailed)
	}
	return object{}, err
}

// eraseFound erases exactly the keys of a preview.
func (c *call) eraseFound(context.Context) (object, error) {
	var body struct {
		keyJobID
		confirmation
		// Expect confirms the number of keys if they are unusually many.
		Expect int
		// Exclude are the topics of the preview to leave alone.
		Exclude []string
	}
	if err := decode(c.request, &body); err != nil {
		return nil, err
	}
	job, err := c.server.keyJobs.find(c.session, body.ID)
	if err := cmp.Or(err, body.check(c.name)); err != nil {
		return nil, err
	}
	if job.topics != c.name {
		return nil, errors.New("the preview is not that of these topics")
	}
	c.details, err = job.confirm(body.Expect, body.Exclude)
	return object{}, err
}
