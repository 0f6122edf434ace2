package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// play is one run of scenarios: the same replica is away in all of them at the same time.
type play struct {
	*cluster
	faulty bool // see stage
	// reported are the stages of all scenarios, stages of those that are played.
	reported, stages []*stage
	// measure is the stage of the yardstick.
	measure *stage
	filled  int // rounds of the filler
	out     io.Writer
	began   time.Time
}

func newPlay(c *cluster, o kafka.Options, played []scenario, out io.Writer) *play {
	uncoordinated := slices.Contains(strings.Split(o.Tags, ","), "uncoordinated")
	p := &play{cluster: c, out: out, began: time.Now()}
	p.faulty = c.mirror == nil && (o.Software == kafka.ApacheKafka || uncoordinated)
	for i := range played {
		s := newStage(c, &played[i], p.faulty)
		switch {
		case o.Software == kafka.ApacheKafka && o.Version < s.since:
			s.skip = "it takes Apache Kafka " + s.since
		case s.released && uncoordinated:
			s.skip = "kbroker has such a replica begin anew in any case"
		default:
			p.stages = append(p.stages, s)
		}
		p.reported = append(p.reported, s)
	}
	p.measure = newStage(c, &yardstick, p.faulty)
	p.measure.settled.Store(true)
	return p
}

func newStage(c *cluster, s *scenario, faulty bool) *stage {
	if s.replicas == nil {
		s.replicas = []int32{present[0], present[1], away}
	}
	if s.read == nil {
		s.read = plain
	}
	st := &stage{cluster: c, scenario: s, faulty: faulty, began: -1, seen: map[int32]*replica{}, led: map[int32]led{}}
	st.settled.Store(s.while == nil)
	return st
}

// logf prints a progress line with the seconds since the start.
func (p *play) logf(format string, args ...any) {
	fmt.Fprintf(p.out, "%5.1f s  %s\n", time.Since(p.began).Seconds(), fmt.Sprintf(format, args...))
}

// topics returns the topics with a replica on the broker that goes away, internal ones included.
func (p *play) topics() []string {
	topics := []string{offsetsTopic, transactionsTopic}
	for _, s := range p.stages {
		topics = append(topics, s.topicName())
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// run plays all scenarios and records their findings in their stages. An error means that the whole run is invalid.
func (p *play) run(ctx context.Context) error {
	if p.mirror != nil {
		return p.runWithMirror(ctx)
	}
	if err := p.prepare(ctx); err != nil {
		return err
	}
	if err := p.killBroker(ctx); err != nil {
		return err
	}
	if err := p.meanwhile(ctx); err != nil {
		return err
	}
	p.logf("replica %d comes back", away)
	if err := p.start(ctx, away); err != nil {
		return err
	}
	if err := p.catchUp(ctx, p.topics()); err != nil {
		return err
	}
	p.logf("replica %d is in sync", away)
	if err := p.each(ctx, func(s *stage) []step { return s.after }); err != nil {
		return err
	}
	if err := p.compare(ctx); err != nil {
		return err
	}
	if err := p.audit(ctx); err != nil {
		return err
	}
	for _, s := range p.stages { // after the audit, which compares only replicas
		s.found(s.judgeCache()...)
	}
	for _, node := range []int32{3, 2, away} {
		if err := p.lead(ctx, node, p.topics()); err != nil {
			return err
		}
		p.logf("replica %d leads, clients read everything", node)
		if err := p.ask(ctx, node); err != nil {
			return err
		}
	}
	if p.faulty {
		return nil
	}
	return p.awaitRemoval(ctx)
}

// prepare makes the topics and plays what happens before a replica goes away.
func (p *play) prepare(ctx context.Context) error {
	if err := p.create(ctx, elsewhere, present, nil); err != nil {
		return err
	}
	if err := p.create(ctx, yardstick.name, present, compacted); err != nil {
		return err
	}
	for _, s := range p.stages {
		if err := p.create(ctx, s.name, s.replicas, s.topicSettings()); err != nil {
			return err
		}
	}
	if err := p.each(ctx, func(s *stage) []step { return s.before }); err != nil {
		return err
	}
	if err := p.fillWithRetries(ctx, p.topics()); err != nil { // from now on there are internal topics
		return err
	}
	for _, t := range slices.DeleteFunc(p.topics(), func(t string) bool { return !strings.HasPrefix(t, "__") }) {
		if err := p.configure(ctx, t, compacted); err != nil {
			return err
		}
	}
	if err := errors.Join(p.enableTiers(ctx), p.catchUp(ctx, p.topics())); err != nil {
		return err
	}
	return p.lead(ctx, present[0], []string{offsetsTopic, transactionsTopic})
}

// killBroker runs the scenarios' leaving steps and kills a broker while they are half done.
func (p *play) killBroker(ctx context.Context) error {
	if err := p.throttleCopies(ctx, true); err != nil {
		return err
	}
	for _, s := range p.stages {
		for _, do := range s.leaving {
			if err := do(ctx, s); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
	}
	err := p.until(ctx, "the replicas hold the same", func() error {
		return p.eachStage(func(s *stage) error {
			if s.leaving != nil {
				return nil
			}
			return s.sameAnswers(ctx, s.replicas)
		})
	})
	if err != nil {
		return err
	}
	p.logf("three replicas hold the same; replica %d is killed", away)
	p.node(away).Kill()
	return errors.Join(p.throttleCopies(ctx, false), p.shortenRetention(ctx))
}

// uncleanedTopics returns the topics that still need cleaning. The others get no more writes, so that a slow cleaner reaches every
// topic.
func (p *play) uncleanedTopics() []string {
	var topics []string
	for _, s := range p.withYardstick() {
		if !s.settled.Load() {
			topics = append(topics, s.topicName())
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

func (p *play) withYardstick() []*stage { return slices.Concat(p.stages, []*stage{p.measure}) }

// each plays steps of all scenarios side by side.
func (p *play) each(ctx context.Context, steps func(*stage) []step) error {
	return p.eachStage(func(s *stage) error {
		for _, do := range steps(s) {
			if err := do(ctx, s); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
		return nil
	})
}

func (p *play) eachStage(do func(*stage) error) error {
	var wg sync.WaitGroup
	errs := make([]error, len(p.stages))
	for i, s := range p.stages {
		wg.Go(func() { errs[i] = do(s) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// meanwhile plays what happens while the replica is away.
func (p *play) meanwhile(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	filled := make(chan error, 1)
	go func() { filled <- p.fill(ctx) }()
	err := p.cleanAway(ctx)
	stop()
	return errors.Join(err, <-filled)
}

func (p *play) cleanAway(ctx context.Context) error {
	if err := p.each(ctx, func(s *stage) []step { return s.while }); err != nil {
		return err
	}
	for _, s := range p.stages {
		s.settled.Store(s.finally == nil)
	}
	if err := p.each(ctx, func(s *stage) []step { return s.finally }); err != nil || p.faulty || p.mirror != nil {
		return err
	}
	return p.checkKept(ctx)
}
