package kafkatools

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Settings that limit moves. Brokers have the rates, and topics list the replicas to which they apply.
const (
	leaderRate       = "leader.replication.throttled.rate"
	followerRate     = "follower.replication.throttled.rate"
	dirRate          = "replica.alter.log.dirs.io.max.bytes.per.second"
	leaderReplicas   = "leader.replication.throttled.replicas"
	followerReplicas = "follower.replication.throttled.replicas"
)

func setThrottles(s *session, p plan, l *layout) error {
	between, within := s.long("throttle"), s.long("replica-alter-log-dirs-throttle")
	if between >= 0 || within >= 0 {
		s.printf("Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed.")
	}
	if between >= 0 {
		byTopic, brokers := throttledReplicas(p, l)
		for _, topic := range sortedKeys(byTopic) {
			if err := s.alterConfigs(kmsg.ConfigResourceTypeTopic, topic, byTopic[topic]); err != nil {
				return err
			}
		}
		if err := l.alterBrokers(s, brokers, settings{leaderRate: fmt.Sprint(between), followerRate: fmt.Sprint(between)}); err != nil {
			return err
		}
		s.printf("The inter-broker throttle limit was set to %d B/s", between)
	}
	if within >= 0 {
		if err := l.alterBrokers(s, mapped(p.dirMoves(), func(m dirMove) int32 { return m.broker }), settings{dirRate: fmt.Sprint(within)}); err != nil {
			return err
		}
		s.printf("The replica-alter-dir throttle limit was set to %d B/s", within)
	}
	return nil
}

// throttledReplicas returns the topics' settings and the brokers for the plan's moves and those already under way.
func throttledReplicas(p plan, l *layout) (byTopic map[string]settings, brokers []int32) {
	sources, targets := map[topicPartition][]int32{}, map[topicPartition][]int32{}
	for _, e := range p {
		sources[e.key()], targets[e.key()] = l.replicas[e.key()], e.Replicas
	}
	for tp, m := range l.moving {
		sources[tp] = without(m.Replicas, m.AddingReplicas)
		if targets[tp] == nil {
			targets[tp] = m.AddingReplicas
		}
	}
	byTopic = map[string]settings{}
	for _, t := range topicsSet(sortedPartitions(sources)).Sorted() {
		var leaders, followers []string
		for _, n := range t.Partitions {
			tp, name := partitionOf(t.Topic, n), func(id int32) string { return fmt.Sprintf("%d:%d", n, id) }
			leaders = append(leaders, mapped(sources[tp], name)...)
			followers = append(followers, mapped(without(targets[tp], sources[tp]), name)...)
			brokers = append(append(brokers, sources[tp]...), targets[tp]...)
		}
		byTopic[t.Topic] = settings{leaderReplicas: joined(sortedSet(leaders), ","), followerReplicas: joined(sortedSet(followers), ",")}
	}
	return byTopic, brokers
}

// alterBrokers skips brokers that are down, so that a plan can move replicas away from one.
func (l *layout) alterBrokers(s *session, brokers []int32, set settings, remove ...string) error {
	for _, id := range l.live {
		if slices.Contains(brokers, id) {
			if err := s.alterConfigs(kmsg.ConfigResourceTypeBroker, fmt.Sprint(id), set, remove...); err != nil {
				return err
			}
		}
	}
	return nil
}

func clearThrottles(s *session, p plan, l *layout) error {
	if s.has("preserve-throttles") {
		return nil
	}
	s.printf("Clearing broker-level throttles on broker%s %s", plural(len(l.live)), joined(l.live, ","))
	if err := l.alterBrokers(s, l.live, nil, leaderRate, followerRate, dirRate); err != nil {
		return err
	}
	topics := p.topics()
	s.printf("Clearing topic-level throttles on topic%s %s", plural(len(topics)), joined(topics, ","))
	for _, topic := range topics {
		if err := s.alterConfigs(kmsg.ConfigResourceTypeTopic, topic, nil, leaderReplicas, followerReplicas); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
	}
	return nil
}
