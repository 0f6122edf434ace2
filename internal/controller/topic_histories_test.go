package controller

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/test/long"
	"github.com/kbroker/kbroker/test/topicgen"
)

// topicHistory creates, changes and deletes topics, and keeps what it was told in a plain map.
type topicHistory struct {
	*world
	want map[string]topicFacts
}

type topicFacts struct {
	id         model.UUID
	partitions int
	retention  string
}

// commit is ask without the partition invariants, which cost too much with thousands of topics.
func (h *topicHistory) commit(req kmsg.Request) kmsg.Response {
	d, err := h.v.decide(req)
	require.NoError(h.t, err)
	h.v.img, _, err = h.v.img.Apply(d.records)
	require.NoError(h.t, err)
	return d.response
}

func (h *topicHistory) createAll(names []string) {
	req := &kmsg.CreateTopicsRequest{Version: 4} // later versions describe every config of every topic
	for _, name := range names {
		req.Topics = append(req.Topics, topicRequest(name, 1+h.rng.Int32N(2), 1))
	}
	h.create(req)
}

func (h *topicHistory) create(req *kmsg.CreateTopicsRequest) {
	for _, t := range h.commit(req).(*kmsg.CreateTopicsResponse).Topics {
		require.Zero(h.t, t.ErrorCode, t.Topic)
		h.want[t.Topic] = topicFacts{id: t.TopicID, partitions: int(t.NumPartitions)}
	}
}

// changeOne gives one of the topics another partition and a config.
func (h *topicHistory) changeOne(names []string) {
	name := names[h.rng.IntN(len(names))]
	facts := h.want[name]
	facts.partitions, facts.retention = facts.partitions+1, fmt.Sprint(h.rng.Int32())
	h.want[name] = facts
	h.commit(&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: int32(facts.partitions)}}})
	h.commit(&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: ofTopic, ResourceName: name, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: &facts.retention}},
	}}})
}

func (h *topicHistory) deleteAll(names []string) {
	req := &kmsg.DeleteTopicsRequest{Version: 6}
	for _, name := range names {
		req.Topics = append(req.Topics, []kmsg.DeleteTopicsRequestTopic{{Topic: &name}, {TopicID: h.want[name].id}}[h.rng.IntN(2)])
		delete(h.want, name)
	}
	for i, t := range h.commit(req).(*kmsg.DeleteTopicsResponse).Topics {
		require.Zero(h.t, t.ErrorCode, names[i])
	}
}

// inBatches applies a step to all names, in requests of random size, and compares the image with the map after each.
func (h *topicHistory) inBatches(names []string, step func([]string)) {
	for largest := 1 + len(names)/8; len(names) > 0; {
		n := min(len(names), 1+h.rng.IntN(largest))
		step(names[:n])
		h.verifyLookups(h.v.img)
		names = names[n:]
	}
	restored, _, err := metadata.Empty().Apply(slices.Collect(h.v.img.Records()))
	require.NoError(h.t, err)
	h.verifyLookups(restored)
	var listed []string
	for t := range h.v.img.AllTopics() {
		listed = append(listed, t.Name)
	}
	require.Equal(h.t, slices.Sorted(maps.Keys(h.want)), listed)
}

func (h *topicHistory) verifyLookups(img *metadata.Image) {
	for name, want := range h.want {
		t := img.Topic(name)
		if t == nil || img.TopicByID(want.id) != t {
			h.t.Fatalf("topic %s is lost among %d; found by name: %t", name, len(h.want), t != nil)
		}
		if got := (topicFacts{t.ID, len(t.Partitions), img.Config(metadata.ResourceTopic, name)["retention.ms"]}); got != want {
			h.t.Fatalf("topic %s is %+v instead of %+v", name, got, want)
		}
	}
}

func TestTopicHistoriesAgreeWithAMap(t *testing.T) {
	long.Search(t)
	for i, order := range topicgen.Orders() {
		for _, count := range []int{10, 300, 10_000} {
			t.Run(fmt.Sprint(order, "/", count), func(t *testing.T) {
				h := &topicHistory{newWorld(t, 3), map[string]topicFacts{}}
				h.rng = rand.New(rand.NewPCG(uint64(i), uint64(count)))
				h.v.rng = h.rng // it draws the topic ids
				names := topicgen.Names(h.rng, count, order)
				h.inBatches(names, func(batch []string) { h.createAll(batch); h.changeOne(batch) })
				h.inBatches(names[:count/2], h.deleteAll)
				h.inBatches(names[:count/2], h.createAll)
				slices.Reverse(names)
				h.inBatches(names, h.deleteAll)
			})
		}
	}
}
