package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/bench/rawclient"
)

// standing keeps the clusters of both brokers up across cases, because Apache Kafka takes seconds to start and longer to warm
// up. One is idle while the other is measured.
type standing struct {
	nodes    int
	clusters map[kind]*cluster
	topics   int
}

// fastDeletion makes both brokers remove a deleted topic's files soon, which frees the page cache for the next topic.
const fastDeletion = "log.segment.delete.delay.ms=1000"

// with gives fn a cluster of the kind with a new topic on it, which is deleted afterwards.
func (s *standing) with(e *env, k kind, configs map[string]*string, fn func(*cluster) error) error {
	if nodes := max(1, e.nodes); nodes != s.nodes {
		if err := s.restart(e, nodes); err != nil {
			return errors.Join(err, s.stop())
		}
	}
	c := s.clusters[k]
	s.topics++
	c.topic = fmt.Sprintf("bench-%d", s.topics)
	if err := c.createTopic(e.ctx, configs, 1); err != nil {
		return err
	}
	return errors.Join(fn(c), c.deleteTopic(e.ctx))
}

func (s *standing) restart(e *env, nodes int) error {
	if err := s.stop(); err != nil {
		return err
	}
	begin := time.Now()
	s.nodes, s.clusters = nodes, map[kind]*cluster{}
	for _, k := range []kind{kbrokers, e.beside} {
		dir, err := e.fresh()
		if err != nil {
			return err
		}
		if s.clusters[k], err = e.newCluster(k, dir, fastDeletion); err != nil {
			return err
		}
		if err := s.clusters[k].start(e.ctx); err != nil {
			return err
		}
	}
	for k := range s.clusters {
		if err := s.with(e, k, nil, func(c *cluster) error { return warmUp(e.ctx, c) }); err != nil {
			return fmt.Errorf("warm %s up: %w", k, err)
		}
	}
	fmt.Fprintf(os.Stderr, "clusters of %d are warm after %.0fs\n", nodes, time.Since(begin).Seconds())
	return nil
}

// stop shuts the clusters down. Call it before a measurement that they would disturb. s may be nil.
func (s *standing) stop() error {
	if s == nil {
		return nil
	}
	var errs []error
	for _, c := range s.clusters {
		errs = append(errs, c.kill())
	}
	s.nodes, s.clusters = 0, nil
	return errors.Join(errs...)
}

// warmUp runs every kind of load once, so that the JVM has compiled the code that the cases need.
func warmUp(ctx context.Context, c *cluster) error {
	const (
		small, large = 2_000_000, 500_000
		requests     = 20_000
	)
	if _, err := produceWithKgo(ctx, c, 100, small); err != nil {
		return err
	}
	if _, err := produceWithKgo(ctx, c, 1000, large); err != nil {
		return err
	}
	if _, err := produceRaw(c.leader.addr, c.topic, rawclient.Batch(smallBatch, 1000), requests, 4); err != nil {
		return err
	}
	if _, err := rawclient.ProduceSteadily(c.leader.addr, c.topic, steadyCount/2, time.Second/steadyRate); err != nil {
		return err
	}
	_, err := fetchRaw(c.leader.addr, c.topic, fetchPiece, fetchTotal)
	return err
}

func (c *cluster) deleteTopic(ctx context.Context) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.leader.addr))
	if err != nil {
		return err
	}
	defer cl.Close()
	resp, err := kadm.NewClient(cl).DeleteTopics(ctx, c.topic)
	if err != nil {
		return err
	}
	return resp.Error()
}
