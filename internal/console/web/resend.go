package web

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/placement"
	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/console/browse"
)

// maxResent bounds one request, and with it the line in the audit log.
const maxResent = 100

type resendRequest struct {
	Records []browse.Position
	// SourceID, unless it is empty, is the id of the topic in which the user has seen the records.
	SourceID string
	// SamePartition keeps the number of each record's partition, whatever partitionChoice says.
	SamePartition bool
	partitionChoice
	Edit *recordEdit
}

// recordEdit changes the copy of a record. What it does not name keeps its bytes.
type recordEdit struct {
	Key, Value *partEdit
	// DropHeaders are positions among the record's headers.
	DropHeaders []int
	AddHeaders  []kgo.RecordHeader
}

// partEdit is a new key or value. With SameSchema or Schema, Data is JSON.
type partEdit struct {
	Data       []byte
	SameSchema bool
	Schema     *schemaChoice
}

// resend copies records from the topic in the parameter source to the named topic, in the order of the request. The bytes never
// pass through the browser. If a record fails after others were sent, the answer has both those and the failure.
func (c *call) resend(ctx context.Context) (object, error) {
	source, err := c.readableSource(ctx)
	if err != nil {
		return nil, err
	}
	var body resendRequest
	target, err := c.topicToChange(ctx, &body)
	switch {
	case err != nil:
		return nil, err
	case body.SourceID != "" && body.SourceID != admin.SummaryOf(source).ID:
		return nil, failf(http.StatusConflict, "nothing was sent, because topic %s was deleted and created again: load the page again", source.Topic)
	case len(body.Records) == 0 || len(body.Records) > maxResent:
		return nil, fmt.Errorf("the request has %d records: want 1 to %d", len(body.Records), maxResent)
	case body.Edit != nil && len(body.Records) > 1:
		return nil, errors.New("only a single record can be edited")
	}
	details := object{"source": source.Topic, "records": body.Records, "edited": body.Edit != nil}
	c.details = details
	if err := c.server.reads.acquire(ctx); err != nil { // It holds as much memory as a page of records.
		return nil, err
	}
	defer c.server.reads.release()
	records, err := c.prepareCopies(ctx, source, target, &body)
	if err != nil {
		return nil, err
	}
	sent, err := c.write(ctx, target, records)
	if len(sent) == 0 {
		return nil, err
	}
	answer := object{"sent": sent}
	if details["sent"] = sent; err != nil {
		answer["failure"], details["failure"] = explain(err), explain(err)
	}
	return answer, nil
}

// prepareCopies returns the records of a request as they are to be written.
func (c *call) prepareCopies(ctx context.Context, source, target *kadm.TopicDetail, body *resendRequest) ([]*kgo.Record, error) {
	records, err := browse.Copy(ctx, c.client, source, body.Records)
	if err != nil {
		return nil, err
	}
	for _, r := range records {
		key, former := r.Key, formerPartition(r, source.Topic, target.Topic) // The edit may drop the headers that tell it.
		if body.Edit != nil {
			if err := c.applyEdit(ctx, source.Topic, r, body.Edit); err != nil {
				return nil, err
			}
		}
		switch {
		case body.SamePartition:
		case bytes.Equal(key, r.Key) && (key == nil) == (r.Key == nil):
			r.Partition = former
		default:
			r.Partition = placement.Unknown
		}
	}
	if body.SamePartition {
		return records, nil
	}
	return records, c.place(ctx, target, records, body.partitionChoice)
}

func (c *call) readableSource(ctx context.Context) (*kadm.TopicDetail, error) {
	name := c.request.URL.Query().Get("source")
	if name == "" {
		return nil, errors.New("the parameter source is missing")
	}
	t, err := c.topicWithRights(ctx, name)
	if err != nil {
		return nil, err
	}
	return t, requireOnTopic(t, kadm.OpRead)
}

func (c *call) applyEdit(ctx context.Context, source string, r *kgo.Record, edit *recordEdit) error {
	dropped := make([]bool, len(r.Headers))
	for _, i := range edit.DropHeaders {
		if i < 0 || i >= len(dropped) {
			return fmt.Errorf("the record has no header number %d", i)
		}
		dropped[i] = true
	}
	kept := r.Headers[:0]
	for i, h := range r.Headers {
		if !dropped[i] {
			kept = append(kept, h)
		}
	}
	r.Headers = append(kept, edit.AddHeaders...)
	return cmp.Or(c.editPart(ctx, source, r, schemas.Key, edit.Key), c.editPart(ctx, source, r, schemas.Value, edit.Value))
}

func (c *call) editPart(ctx context.Context, source string, r *kgo.Record, part schemas.Part, edit *partEdit) error {
	if edit == nil {
		return nil
	}
	if !edit.SameSchema {
		*part.Of(r) = edit.Data
		return c.encode(ctx, r, part, edit.Schema)
	}
	registry, err := c.registry()
	if err != nil {
		return err
	}
	if err := registry.NewDecoder(sideTimeout, 1).ReplacePart(ctx, source, r, part, edit.Data); err != nil {
		return quotesRecord{err}
	}
	return nil
}
