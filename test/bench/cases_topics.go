package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/bench/rawclient"
	"github.com/kbroker/kbroker/test/topicgen"
)

const (
	smallTopics      = 2000
	topicsPerRequest = 50
)

// topicNames returns the same names in every run.
func topicNames(count int, order topicgen.Order) []string {
	return topicgen.Names(rand.New(rand.NewPCG(1, 1)), count, order)
}

// manyTopics times the creation of many topics with one partition each, in every order of their names.
func manyTopics(e *env) (rows, error) {
	e.once()
	var out rows
	for _, order := range topicgen.Orders() {
		var create series
		err := e.inTurn(e.brokers(), func(k kind) error {
			return e.withNewCluster(k, func(c *cluster) error {
				took, err := e.createAndFind(c.leader, topicNames(smallTopics, order))
				create.add(k, milliseconds(took)/smallTopics)
				return err
			})
		})
		if err != nil {
			return out, fmt.Errorf("order %s: %w", order, err)
		}
		out = append(out, create.in(row{id: "T11", what: fmt.Sprintf("create one of 2,000 topics (%s)", order), unit: "ms", lower: true}))
	}
	return out, nil
}

// createAndFind returns the time that the creation took. A time counts only if the broker keeps finding all topics.
func (e *env) createAndFind(b *broker, names []string) (took time.Duration, err error) {
	if _, err := b.start(e.ctx, ""); err != nil {
		return 0, err
	}
	created := 0
	for batch := range slices.Chunk(names, topicsPerRequest) {
		begin := time.Now()
		if err := createTopics(e.ctx, b.addr, 1, 1, nil, batch...); err != nil {
			return 0, err
		}
		took, created = took+time.Since(begin), created+len(batch)
		if err := findTopics(b.addr, names[:created]); err != nil {
			return 0, err
		}
	}
	return took, nil
}

// findTopics looks up each topic by its name.
func findTopics(addr string, names []string) error {
	c, err := rawclient.Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	req := &kmsg.MetadataRequest{Version: 9}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := c.RoundTrip(req)
	if err != nil {
		return err
	}
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return fmt.Errorf("topic %s is lost among %d: %w", *t.Topic, len(names), err)
		}
	}
	return nil
}
