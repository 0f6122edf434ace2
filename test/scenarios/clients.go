package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// led is what clients of either isolation level find while a certain replica leads.
type led struct{ committed, uncommitted values }

// ask reads all topics through ordinary clients while node leads them.
func (p *play) ask(ctx context.Context, node int32) error {
	for _, s := range p.stages {
		r, err := s.awaitRead(ctx, node)
		if err != nil {
			return err
		}
		s.seen[node] = r
	}
	committed, err := p.consume(ctx, node, kgo.ReadCommitted(), func(r *replica) int64 { return r.lastCommitted })
	if err != nil {
		return err
	}
	uncommitted, err := p.consume(ctx, node, kgo.ReadUncommitted(), func(r *replica) int64 { return r.lastUncommitted })
	if err != nil {
		return err
	}
	for _, s := range p.stages {
		l := led{committed[s.name], uncommitted[s.name]}
		if s.ask != nil {
			if l.committed, err = s.ask(ctx, s); err != nil {
				return fmt.Errorf("%s, led by replica %d: %w", s.name, node, err)
			}
			l.uncommitted = l.committed // there are no isolation levels
		}
		s.led[node] = l
		s.found(append(s.judge(node, s.seen[node]), s.judgeClients(node, l)...)...)
	}
	return nil
}

// consume reads all topics from the beginning to the last record that the leader serves.
func (p *play) consume(ctx context.Context, node int32, level kgo.IsolationLevel, last func(*replica) int64) (map[string]values, error) {
	from, missing, found := map[string]map[int32]kgo.Offset{}, map[string]*stage{}, map[string]values{}
	for _, s := range p.stages {
		found[s.name] = values{}
		if s.ask == nil {
			from[s.name] = map[int32]kgo.Offset{0: kgo.NewOffset().AtStart()}
			missing[s.name] = s
		}
	}
	client, err := p.connect(kgo.FetchIsolationLevel(level), kgo.ConsumePartitions(from), kgo.FetchMaxWait(pause))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	reached := map[string]int64{}
	return found, p.until(ctx, "clients get what the leader has", func() error {
		poll, stop := context.WithTimeout(ctx, time.Second)
		defer stop()
		client.PollFetches(poll).EachRecord(func(r *kgo.Record) {
			found[r.Topic].add(r.Key, r.Value, plain)
			reached[r.Topic] = r.Offset + 1
		})
		for topic, s := range missing {
			r, err := s.readFrom(ctx, node) // again: a record may have been cleaned away since
			if err != nil {
				return err
			}
			if reached[topic] > last(r) {
				delete(missing, topic)
			}
		}
		if len(missing) > 0 {
			return fmt.Errorf("the last records of %v are missing", slices.Sorted(maps.Keys(missing)))
		}
		return nil
	})
}
