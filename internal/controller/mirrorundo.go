package controller

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

// This file undoes promotions:
//
//	promoted --begin--> stopped: resuming --finish--> following
//	    ^                      |
//	    +--cancel, failover----+
//
// It takes two entries, because a producer may write between a look at the logs and the first entry. That entry locks producers
// out, and nothing is copied before the second, so the ends that the leaders report in between are final.

func (c *mirrorChange) beginUndo(topics []mirrorapi.TopicEnds) error {
	for _, e := range topics {
		t, err := c.unwrittenTopic(&e)
		switch {
		case err != nil:
			return err
		case t.Mirrored():
			continue
		case t.Tiered() && c.v.compacts(c.v.img.Config(metadata.ResourceTopic, t.Name)):
			return mirrorapi.Refuse("mirror %s cannot resume topic %s, which is both tiered and compacted; run 'kbroker tier leave %[2]s' first",
				c.mirror.Name, t.Name)
		}
		if err := cmp.Or(c.checkSelected(t.Name), c.checkStoreWritable(t)); err != nil {
			return err
		}
		c.setState(t, metadata.MirrorStopped, metadata.StopResuming, "its promotion is being undone")
		c.add(&metadata.ResumedNameRecord{Mirror: c.mirror.Name, Topic: t.Name})
		c.raiseEpochs(t)
	}
	return nil
}

func (c *mirrorChange) finishUndo(topics []mirrorapi.TopicEnds) error {
	for _, e := range topics {
		if t := c.v.img.TopicByID(e.ID); t.Mirrored() && !t.Resuming() {
			continue // The response to an earlier attempt was lost.
		}
		t, err := c.unwrittenTopic(&e)
		if err != nil {
			return err
		}
		if !t.Resuming() {
			return mirrorapi.Refuse("topic %s has been handed back to its producers meanwhile", t.Name)
		}
		c.setState(t, metadata.MirrorFollowing, "", "")
		for i := range int32(len(t.Partitions)) {
			next := t.PartitionMirror(i)
			next.LastEpoch, next.SwitchOffset = 0, model.NoOffset
			c.add(&metadata.PartitionMirrorRecord{ID: model.PartitionID{Topic: t.ID, Partition: i}, Mirror: next})
		}
	}
	c.setSwitched(false, nil)
	return nil
}

// unwrittenTopic returns a topic of the mirror if its present leaders have reported the ends of its promotion.
func (c *mirrorChange) unwrittenTopic(e *mirrorapi.TopicEnds) (*metadata.Topic, error) {
	t, err := c.unchangedTopic(e)
	for i := 0; err == nil && i < len(e.Ends); i++ {
		if !c.mirror.Has(t) || e.Ends[i] != t.PartitionMirror(int32(i)).SwitchOffset {
			err = mirrorapi.Refuse("mirror %s has not promoted %s-%d at offset %d", c.mirror.Name, t.Name, i, e.Ends[i])
		}
	}
	return t, err
}

func (c *mirrorChange) cancelUndo(topics []model.UUID) {
	for _, id := range topics {
		if t := c.v.img.TopicByID(id); c.mirror.Has(t) && t.Resuming() {
			c.returnToProducers(t)
		}
	}
}

// returnToProducers keeps the offsets and epochs of the first promotion, because the mirror has appended nothing since.
func (c *mirrorChange) returnToProducers(t *metadata.Topic) {
	c.setState(t, metadata.MirrorPromoted, "", "")
	c.add(&metadata.PromotedNameRecord{Mirror: c.mirror.Name, Topic: t.Name})
	c.raiseEpochs(t)
}

func (c *mirrorChange) raiseEpochs(t *metadata.Topic) {
	for i := range int32(len(t.Partitions)) {
		c.switchWriter(t, i, t.PartitionMirror(i))
	}
}

// resumeDeleted lets the mirror copy promoted topics anew that were deleted here. It returns the other names.
func (c *mirrorChange) resumeDeleted(names []string) (others []string, _ error) {
	var selected []string
	for _, name := range slices.Compact(lists.Sorted(names)) {
		if c.v.img.Topic(name) != nil || !c.v.img.MirrorHasPromoted(c.mirror, name) {
			others = append(others, name)
			continue
		}
		if err := c.checkSelected(name); err != nil {
			return nil, err
		}
		c.add(&metadata.ResumedNameRecord{Mirror: c.mirror.Name, Topic: name})
		c.result.Topics = append(c.result.Topics, name)
		selected = append(selected, regexp.QuoteMeta(name))
	}
	if len(selected) == 0 {
		return others, nil
	}
	var since *metadata.AfterSwitch
	if c.mirror.IsPastSwitch() {
		since = c.mirror.AfterSwitch.With(selected...)
	}
	c.setSwitched(false, since)
	return others, nil
}
