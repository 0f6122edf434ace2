package main

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// holdForGroup makes the removal of the topic's tombstones wait for the scenario's group, on brokers that can do so.
func holdForGroup(ctx context.Context, s *stage) error {
	if s.faulty {
		return nil
	}
	return s.configure(ctx, s.name, map[string]string{"compaction.coordination.groups": s.name})
}

// consumeUpTo has a member of the scenario's group apply records to its cache until it has seen one, commit, and leave.
func consumeUpTo(last string) step {
	return fillCache(last, func(s *stage) []kgo.Opt {
		return []kgo.Opt{kgo.ConsumerGroup(s.name), kgo.ConsumeTopics(s.name), kgo.DisableAutoCommit()}
	})
}

// loadUpTo is consumeUpTo for a cache that keeps its own offset.
func loadUpTo(last string) step {
	return fillCache(last, func(s *stage) []kgo.Opt {
		return []kgo.Opt{kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.name: {0: kgo.NewOffset().At(s.cachedTo)}})}
	})
}

// passWeekend lets the topic be written and compacted for three times delete.retention.ms, and until Apache Kafka has removed the tombstone.
func passWeekend(ctx context.Context, s *stage) error {
	defer s.settled.Store(true)
	if err := s.awaitGone(ctx, present, s.superseded); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(3*weekendDay + fillerInterval):
	}
	if s.faulty {
		return s.awaitGone(ctx, present, s.needed)
	}
	s.tell("the tombstone stays for readers that are away")
	return nil
}

// weekendDay is delete.retention.ms for a topic without a deadline. It leaves a slow machine time to notice that the value is gone.
const weekendDay = 3 * time.Second

// topicSettings returns those of the scenario's own topic.
func (s *stage) topicSettings() map[string]string {
	if !s.noDeadline {
		return compacted
	}
	settings := maps.Clone(compacted)
	delete(settings, "max.compaction.lag.ms")
	settings["delete.retention.ms"] = fmt.Sprint(weekendDay.Milliseconds())
	return settings
}

func fillCache(last string, options func(*stage) []kgo.Opt) step {
	return func(ctx context.Context, s *stage) error {
		client, err := s.connect(append(options(s), kgo.FetchMaxWait(pause))...)
		if err != nil {
			return err
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(ctx, waitTimeout)
		defer cancel()
		if s.cache == nil {
			s.cache = values{}
		}
		for seen := false; !seen; {
			fetches := client.PollFetches(ctx)
			if ctx.Err() != nil {
				return fmt.Errorf("the consumer waits in vain for %s: %w", last, ctx.Err())
			}
			fetches.EachRecord(func(r *kgo.Record) {
				line, _ := s.cache.add(r.Key, r.Value, plain)
				seen, s.cachedTo = seen || line == last, r.Offset+1
			})
		}
		s.tell("the cache has %s", s.cache)
		if client.OptValue(kgo.ConsumerGroup) == "" {
			return nil
		}
		return client.CommitUncommittedOffsets(ctx)
	}
}

// inSync waits for the replicas of the scenario's topic.
func inSync(ctx context.Context, s *stage) error { return s.catchUp(ctx, []string{s.name}) }

// judgeCache describes what is wrong with the cache of the scenario's consumer.
func (s *stage) judgeCache() []string {
	if s.cache == nil || maps.Equal(s.cache, s.right) {
		return nil
	}
	return []string{fmt.Sprintf("%s: it has %s instead of %s", s.fault, s.cache, s.right)}
}
