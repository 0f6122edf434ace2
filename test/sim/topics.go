package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/test/topicgen"
)

// catalog is an administrator who creates, grows, deletes and re-creates many topics, and keeps them in a plain map.
type catalog struct {
	*client
	controller *route
	partitions map[string]int32
	// deletable are the topics without records that no late request can create again.
	deletable []string
	// upcoming are the names that are still to be created.
	upcoming []string
	deleted  []string
}

func startTopics(w *world) {
	names := topicgen.Names(w.rng, 100+w.rng.IntN(200), pick(w, topicgen.Orders()...))
	w.spawn("administrator", func(c *client) {
		a := &catalog{client: c, controller: c.toController(), partitions: map[string]int32{}, upcoming: names}
		w.finalChecks = append(w.finalChecks, a.verify)
		for ; len(a.upcoming) > 0; c.pause(500 * time.Millisecond) {
			a.create(min(len(a.upcoming), pick(w, 1, 5, 20, 50)))
			if len(a.deletable) > 0 && !w.safe {
				i := w.rng.IntN(len(a.deletable))
				name := a.deletable[i]
				a.deletable = slices.Delete(a.deletable, i, i+1)
				pick(w, a.delete, a.delete, a.grow, a.fill)(name)
			}
		}
	})
}

func (a *catalog) create(count int) {
	names, unanswered := a.upcoming[:count], a.unanswered
	a.upcoming = a.upcoming[count:]
	var topics []kmsg.CreateTopicsRequestTopic
	for _, name := range names {
		topics = append(topics, newTopic(name, 1, 1, plainTopic))
		a.partitions[name] = 1
	}
	a.createTopics(topics...)
	if a.unanswered == unanswered {
		a.deletable = append(a.deletable, names...)
	}
	for _, name := range slices.Sorted(maps.Keys(a.partitions)) {
		if t := a.w.image.Topic(name); t == nil || a.w.image.TopicByID(t.ID) != t {
			a.w.fail("topic %s is lost among %d", name, len(a.partitions))
		}
	}
}

// delete removes a topic by name or by id. The name is used again unless a late request could delete the new topic.
func (a *catalog) delete(name string) {
	topic, unanswered := kmsg.DeleteTopicsRequestTopic{Topic: &name}, a.unanswered
	if t := a.w.image.Topic(name); t != nil && a.w.chance(500) {
		topic = kmsg.DeleteTopicsRequestTopic{TopicID: t.ID}
	}
	req := &kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{topic}}
	for a.w.image.Topic(name) != nil {
		if _, err := send(a.client, a.controller, req, func(r *kmsg.DeleteTopicsResponse) int16 { return r.Topics[0].ErrorCode }); err == nil {
			break
		}
		a.pause(400 * time.Millisecond)
	}
	delete(a.partitions, name)
	a.deleted = append(a.deleted, name)
	if a.unanswered == unanswered && a.w.chance(500) {
		a.upcoming = slices.Insert(a.upcoming, 0, name)
	}
}

func (a *catalog) grow(name string) {
	a.partitions[name] += 1 + a.w.rng.Int32N(3)
	req := &kmsg.CreatePartitionsRequest{Version: 3, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: a.partitions[name]}}}
	for {
		_, err := send(a.client, a.controller, req, func(r *kmsg.CreatePartitionsResponse) int16 { return r.Topics[0].ErrorCode })
		if isAny(err, nil, kerr.InvalidPartitions) { // the latter means that an earlier attempt has succeeded
			return
		}
		a.pause(400 * time.Millisecond)
	}
}

// fill writes records that must be there at the end. It skips a re-created topic: a broker that lags behind would append to
// the deleted one, because Produce names topics.
func (a *catalog) fill(name string) {
	if !slices.Contains(a.deleted, name) {
		l := a.w.newLedger(name, 0, false)
		a.w.spawn("producer of "+name, func(c *client) { c.newWriter(l).writeBatch() })
	}
}

// verify asks every broker for the list of topics, and for each topic by name and by id.
func (a *catalog) verify() {
	for _, n := range a.w.nodes {
		var byName, byID []kmsg.MetadataRequestTopic
		for _, t := range a.verifyMetadata(n, "in its list", nil) {
			byName = append(byName, kmsg.MetadataRequestTopic{Topic: t.Topic})
			byID = append(byID, kmsg.MetadataRequestTopic{TopicID: t.TopicID})
		}
		a.verifyMetadata(n, "by name", byName)
		a.verifyMetadata(n, "by id", byID)
	}
}

func (a *catalog) verifyMetadata(n *node, how string, topics []kmsg.MetadataRequestTopic) []kmsg.MetadataResponseTopic {
	got := n.life.data.askNow(&kmsg.MetadataRequest{Version: 12, Topics: topics}).(*kmsg.MetadataResponse).Topics
	if len(got) != len(a.partitions) {
		a.w.fail("node %d has %d topics %s instead of %d", n.id, len(got), how, len(a.partitions))
	}
	for _, t := range got {
		if t.Topic == nil {
			a.w.fail("node %d does not find topic %s %s", n.id, model.UUID(t.TopicID), how)
		} else if want := a.partitions[*t.Topic]; t.ErrorCode != 0 || len(t.Partitions) != int(want) {
			a.w.fail("node %d has %d partitions of %s %s instead of %d, error %d", n.id, len(t.Partitions), *t.Topic, how, want, t.ErrorCode)
		}
	}
	return got
}
