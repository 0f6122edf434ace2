package web

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/admin/keys"
)

// A compaction and an erasure take longer than a request. The client sends the last answer back for each further step.

var errOtherTopic = errors.New("the progress is not that of this topic")

// errDoubtful replaces a keys.DoubtError, whose keys must stay out of the audit log.
var errDoubtful = errors.New("nothing was erased: the topic has a similar key, keys of another form, or keys that cannot be decoded " +
	"(kbroker key find shows them); correct the spelling, or write the key in hexadecimal if it is right")

func withoutKeys(err error) error {
	if errors.As(err, new(*keys.DoubtError)) {
		return errDoubtful
	}
	return err
}

func (c *call) compactNow(ctx context.Context) (object, error) {
	var body struct{ Progress *compaction.Run }
	_, err := c.topicToChange(ctx, &body)
	run := body.Progress
	switch {
	case err != nil:
	case run == nil:
		run, _, err = compaction.Plan(ctx, c.client, c.name)
	case run.Topic != c.name:
		err = errOtherTopic
	default:
		c.repeated = true
	}
	if err != nil {
		return nil, err
	}
	return object{"progress": run}, compaction.Compact(ctx, c.client, run)
}

// eraseKey erases one key without a preview, for the scripts that use this route. The pages use findKeys and eraseFound.
// It selects exact bytes, which the leaders can look up, because reading a large topic takes longer than a request may.
func (c *call) eraseKey(ctx context.Context) (object, error) {
	var body struct {
		keyInput
		confirmation
		Progress *json.RawMessage
	}
	if _, err := c.topicToChange(ctx, &body); err != nil {
		return nil, err
	}
	if err := body.check(c.name); err != nil {
		return nil, err
	}
	request, err := c.keyRequest(ctx, &keySelection{keyInput: body.keyInput, exact: true})
	if err != nil {
		return nil, err
	}
	if body.Progress != nil {
		rc, err := keys.ParseReceipt(string(*body.Progress))
		if err != nil {
			return nil, errOtherTopic
		}
		if err := request.Continue(ctx, rc); err != nil {
			return nil, err
		}
		c.repeated, c.details = rc.Receipt == "", object{"receipt": rc.Receipt}
		return object{"progress": rc}, nil
	}
	plan, err := request.Plan(ctx, true)
	if err != nil {
		return nil, err
	}
	if plan.Findings.Found == 0 {
		if misspelled, err := request.SeemsMisspelled(ctx); err != nil || misspelled {
			return nil, cmp.Or(err, errDoubtful)
		}
	}
	if err := request.Begin(ctx, plan); err != nil {
		return nil, withoutKeys(err)
	}
	c.details = object{"tombstones": plan.Receipt.Topics[0].Tombstones}
	return object{"progress": plan.Receipt}, nil
}
