package web

import (
	"cmp"
	"context"
	"errors"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
)

// A compaction and an erasure take longer than a request. The page sends the last answer back for each further step, so the
// console keeps no key.

var errOtherTopic = errors.New("the progress is not that of this topic")

var errMisspelled = errors.New("nothing was erased: no partition has the key as written, but it has a value " + keys.OtherSpellings +
	"; correct the spelling, or write the key in hexadecimal if it is right")

func (c *call) compactNow(ctx context.Context) (object, error) {
	var body struct{ Progress *admin.CompactionRun }
	_, err := c.topicToChange(ctx, &body)
	run := body.Progress
	switch {
	case err != nil:
	case run == nil:
		run, _, err = c.client.PlanCompaction(ctx, c.name)
	case run.Topic != c.name:
		err = errOtherTopic
	default:
		c.repeated = true
	}
	if err != nil {
		return nil, err
	}
	return object{"progress": run}, c.client.Compact(ctx, run)
}

func (c *call) eraseKey(ctx context.Context) (object, error) {
	var body struct {
		keyInput
		confirmation
		Progress *keys.Erasure
	}
	if _, err := c.topicToChange(ctx, &body); err != nil {
		return nil, err
	}
	if err := body.check(c.name); err != nil {
		return nil, err
	}
	encode, err := c.keyEncoder(ctx, &body.keyInput)
	if err != nil {
		return nil, err
	}
	key, err := encode(body.Key)
	if err != nil {
		return nil, err
	}
	topic, e := c.keyedTopic(), body.Progress
	if e != nil {
		if e.Compaction.Topic != c.name || len(e.Compaction.UpTo) == 0 || len(e.Below) == 0 {
			return nil, errOtherTopic
		}
		err = topic.ContinueErasure(ctx, []keys.Key{key}, e)
		c.repeated, c.details = e.Receipt == "", object{"receipt": e.Receipt}
		return object{"progress": e}, err
	}
	topic.Patience = lookupTimeout
	if e, err = topic.PlanErasure(ctx, []keys.Key{key}, true); err != nil {
		return nil, err
	}
	if misspelled, err := topic.Misspelled(ctx, e, []keys.Key{key}, []string{body.Key}, encode); err != nil || len(misspelled) > 0 {
		return nil, cmp.Or(err, errMisspelled)
	}
	c.details = object{"tombstones": e.Tombstones}
	return object{"progress": e}, topic.BeginErasure(ctx, e)
}
