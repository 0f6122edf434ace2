package web

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/console/browse"
)

// recordToErase is the record that the user has seen. Its topic's id and its timestamp tell it from one that has taken its offset since.
type recordToErase struct {
	browse.Position
	TopicID   string
	Timestamp int64 `json:"timestamp,string"`
}

// recordRequest acts as the session's user. The caller closes its Eraser.
func (c *call) recordRequest() *keys.RecordRequest {
	return &keys.RecordRequest{Eraser: admin.NewEraser(c.client.Kgo),
		Request: keys.Request{Client: c.client, Topic: c.name, Patience: lookupTimeout, MaxBatchBytes: browse.MaxBatchBytes}}
}

// checkRecordErasure tells why the cluster would refuse, before the user is asked to confirm.
func (c *call) checkRecordErasure(ctx context.Context) (object, error) {
	if c.name == "" {
		return nil, errNoName
	}
	request := c.recordRequest()
	defer request.Eraser.Close()
	_, _, err := request.Permitted(ctx, []string{c.name}, true)
	if errors.As(err, new(*keys.RefusedError)) {
		return object{"refusal": err.Error()}, nil
	}
	return object{}, err
}

// eraseRecord erases one record. The client sends the last answer back until that is a receipt.
func (c *call) eraseRecord(ctx context.Context) (object, error) {
	var body struct {
		confirmation
		Record    *recordToErase
		Reference string
		Progress  *json.RawMessage
	}
	if _, err := c.topicToChange(ctx, &body); err != nil {
		return nil, err
	}
	if err := body.check(c.name); err != nil {
		return nil, err
	}
	at := body.Record
	if at == nil || at.Offset < 0 || at.Offset > erased.MaxOffset {
		return nil, errors.New("name the record by its partition, offset, timestamp and topicId")
	}
	request := c.recordRequest()
	defer request.Eraser.Close()
	request.Request.Reference = body.Reference
	request.Records = keys.RecordSelector{keys.AtOffsets(keys.OffsetRange{Partition: at.Partition, First: at.Offset, Last: at.Offset})}
	c.details = object{"partition": at.Partition, "offset": at.Offset}
	if body.Progress == nil {
		return c.beginRecordErasure(ctx, request, at)
	}
	rc, err := keys.ParseReceipt(string(*body.Progress))
	if err != nil {
		return nil, errOtherTopic
	}
	if err := request.Continue(ctx, rc); err != nil {
		return nil, err
	}
	c.repeated = true // The broker that confirms the erasure writes the receipt to its audit log.
	return object{"progress": rc}, nil
}

func (c *call) beginRecordErasure(ctx context.Context, request *keys.RecordRequest, seen *recordToErase) (object, error) {
	plan, err := request.Plan(ctx, true)
	if err != nil {
		return nil, err
	}
	rc, found := plan.Receipt, plan.Findings.Topics[0].Samples
	if rc.Topics[0].TopicID != seen.TopicID || (len(found) > 0 && found[0].Timestamp != seen.Timestamp) {
		return nil, failf(http.StatusConflict, "another record has this offset now: load the page again")
	}
	c.details["receipt"], c.details["reference"] = rc.ID, rc.Reference
	switch err := request.Submit(ctx, plan); {
	case err != nil:
		return nil, err
	case len(rc.Obstacles) > 0:
		return nil, failf(http.StatusConflict, "nothing was erased: %s", rc.Obstacles[0])
	case rc.Topics[0].Problem != "":
		return nil, errors.New(rc.Topics[0].Problem)
	}
	return object{"progress": rc}, nil
}
