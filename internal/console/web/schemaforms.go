package web

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/internal/schema/state"
)

// topicSubjects returns the subjects that may describe the records of a topic: its own, and those that are named after no topic.
func (c *call) topicSubjects(ctx context.Context) (object, error) {
	registry, err := c.registry()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, sideTimeout)
	defer cancel()
	names, err := registry.Subjects(ctx, false)
	if err != nil {
		return nil, registryError(err)
	}
	names, err = c.visibleSubjects(ctx, names)
	own, others := []string{}, []string{}
	for _, name := range names {
		switch topic := state.TopicOf(name); {
		case topic == c.name || topic == name && strings.HasPrefix(name, c.name+"-"):
			own = append(own, name)
		case topic == name && len(others) < maxSummaries:
			others = append(others, name)
		}
	}
	return object{"subjects": append(own, others...)}, err
}

// schemaChoice names the latest version of a subject, and for Protobuf one of its message types.
type schemaChoice struct{ Subject, Message string }

// encode encodes a part of a record, unless choice is nil.
func (c *call) encode(ctx context.Context, rec *kgo.Record, part schemas.Part, choice *schemaChoice) error {
	if choice == nil {
		return nil
	}
	registry, err := c.registryFor(ctx, choice.Subject)
	if err != nil {
		return err
	}
	encoder, err := registry.NewEncoder(ctx, choice.Subject, schemas.Latest, choice.Message)
	if err != nil {
		return registryError(err)
	}
	if err := encoder.EncodePart(rec, part); err != nil {
		return quotesRecord{err}
	}
	return nil
}

// newSchema reads a schema for the named subject from the request. The subject of a reference may end in @VERSION.
func (c *call) newSchema(ctx context.Context) (registry *schemas.Client, src format.Source, err error) {
	var body struct {
		SchemaType, Schema string
		References         []struct{ Name, Subject string }
	}
	if c.name == "" {
		return nil, src, errNoName
	}
	if err := decode(c.request, &body); err != nil {
		return nil, src, err
	}
	if src.Type, err = format.ParseType(body.SchemaType); err != nil {
		return nil, src, err
	}
	if len(body.References) > format.MaxReferences {
		return nil, src, fmt.Errorf("the schema has more than %d references", format.MaxReferences)
	}
	src.Text = body.Schema
	subjects := []string{c.name}
	for _, ref := range body.References {
		subject, version := schemas.SplitVersion(ref.Subject)
		src.References = append(src.References, format.Reference{Name: ref.Name, Subject: subject, Version: int32(cmp.Or(version, schemas.Latest))})
		subjects = append(subjects, subject)
	}
	registry, err = c.registryFor(ctx, subjects...)
	return registry, src, err
}

// leaveMemory keeps a request from holding memory that the built-in registry may wait for on its behalf (memory.M2).
func (c *call) leaveMemory(ctx context.Context) context.Context {
	if c.server.o.ExternalRegistry != nil {
		return ctx
	}
	return schemas.WithMemory(ctx, nil)
}

func (c *call) checkSchema(ctx context.Context) (object, error) {
	registry, src, err := c.newSchema(ctx)
	if err != nil {
		return nil, err
	}
	verdict, err := registry.Check(c.leaveMemory(ctx), c.name, 0, src)
	return object{"compatible": verdict.Compatible, "reasons": verdict.Reasons}, registryError(err)
}

func (c *call) registerSchema(ctx context.Context) (object, error) {
	registry, src, err := c.newSchema(ctx)
	if err != nil {
		return nil, err
	}
	if c.server.o.ExternalRegistry != nil && c.server.o.Secured { // that registry knows only the console, not the user
		topics, err := admin.MustExist(kadm.WithAuthorizedOps(ctx), c.client.Kadm, state.TopicOf(c.name))
		if err != nil || !slices.Contains(topics[0].AuthorizedOperations, kadm.OpWrite) {
			return nil, cmp.Or[error](err, kerr.TopicAuthorizationFailed)
		}
	}
	v, added, err := registry.Register(c.leaveMemory(ctx), c.name, src, false)
	if err != nil {
		return nil, registryError(err)
	}
	c.details = object{"version": v.Version, "id": v.ID}
	return object{"version": v.Version, "id": v.ID, "added": added}, nil
}
