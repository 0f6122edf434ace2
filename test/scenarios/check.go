package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// cleaned is the step that waits until the running replicas have removed all superseded records. It also waits for tombstones and
// markers to go if the brokers remove them by time alone, or have nobody to wait for.
func cleaned(ctx context.Context, s *stage) error {
	lines := s.superseded
	if s.faulty || s.waitsForNobody() {
		lines = append(slices.Clone(lines), s.needed...)
	}
	if err := s.awaitGone(ctx, present, lines); err != nil {
		s.fail("while replica %d is away, %v", away, err)
	}
	s.settled.Store(true)
	return ctx.Err()
}

// waitsForNobody reports whether kbroker has to remove the needed lines at once: the absent replica was released or is a mirror, or
// the topic is tiered and has no absent consumer.
func (s *stage) waitsForNobody() bool {
	return s.released || s.mirror != nil || (s.isTiered() && s.cache == nil)
}

// gone is the step that waits until the running replicas have removed the given lines.
func gone(lines ...string) step {
	return func(ctx context.Context, s *stage) error { return s.awaitGone(ctx, present, lines) }
}

func (s *stage) awaitGone(ctx context.Context, nodes []int32, lines []string) error {
	return s.until(ctx, s.topicName()+" is compacted", func() error {
		for _, node := range nodes {
			r, err := s.readFrom(ctx, node)
			if err != nil {
				return err
			}
			if held := r.held(lines); len(held) > 0 {
				return fmt.Errorf("replica %d still has %s", node, quoted(held))
			}
		}
		s.tell("replicas %v have removed %s", nodes, quoted(lines))
		return nil
	})
}

func quoted(lines []string) string { return `"` + strings.Join(lines, `", "`) + `"` }

// checkKept records which tombstones and markers were removed although the absent replica needs them. The yardstick topics show
// when their retention has expired.
func (p *play) checkKept(ctx context.Context) error {
	p.logf("superseded and aborted data is gone; what replica %d needs has to stay", away)
	for _, s := range p.withYardstick() {
		s.settled.Store(s.noDeadline) // Its reader is back soon, however long a slow machine takes for the yardstick.
	}
	for _, do := range yardstick.while {
		if err := do(ctx, p.measure); err != nil {
			return err
		}
	}
	return p.eachStage(func(s *stage) error {
		if s.waitsForNobody() || s.noDeadline {
			return nil
		}
		for _, node := range present {
			r, err := s.awaitRead(ctx, node)
			if err != nil {
				return err
			}
			if kept := r.held(s.needed); len(kept) < len(s.needed) {
				removed := slices.DeleteFunc(slices.Clone(s.needed), func(l string) bool { return slices.Contains(kept, l) })
				s.fail("replica %d has removed %s, which the absent replica or consumer has not seen", node, quoted(removed))
			} else {
				s.tell("replica %d keeps %s beyond delete.retention.ms", node, quoted(kept))
			}
		}
		return nil
	})
}

// compare checks what each replica serves once all are back. Committed reads must be right at any time. Uncommitted reads must
// agree once the returned replica has cleaned its log too.
func (p *play) compare(ctx context.Context) error {
	return p.eachStage(func(s *stage) error {
		var wrong []string
		err := p.until(ctx, "all replicas serve the same", func() error {
			if err := s.readReplicas(ctx, all); err != nil {
				return err // s.seen may still be from before the absence, and must not be judged.
			}
			err := s.disagreement(all)
			if err != nil && !s.sameEnd() && (!s.faulty || s.producer != nil) {
				return err // the followers' high watermarks may lag; a resurrected key is permanent and needs no wait
			}
			if wrong = s.judgeAll(); len(wrong) > 0 {
				return nil
			}
			return err
		})
		s.found(wrong...)
		if err != nil {
			s.fail("%v", err)
		}
		return ctx.Err()
	})
}

// sameAnswers reports whether all replicas answer like the first one.
func (s *stage) sameAnswers(ctx context.Context, nodes []int32) error {
	if err := s.readReplicas(ctx, nodes); err != nil {
		return err
	}
	return s.disagreement(nodes)
}

func (s *stage) readReplicas(ctx context.Context, nodes []int32) error {
	for _, node := range nodes {
		r, err := s.readFrom(ctx, node)
		if err != nil {
			return err
		}
		s.seen[node] = r
	}
	return nil
}

// disagreement describes a replica whose last answer differs from that of the first one.
func (s *stage) disagreement(nodes []int32) error {
	first := s.seen[nodes[0]]
	for _, node := range nodes {
		r := s.seen[node]
		if r.HighWatermark != first.HighWatermark || !maps.Equal(r.committed, first.committed) || !maps.Equal(r.uncommitted, first.uncommitted) {
			return fmt.Errorf("%s: replica %d serves %s, or %s uncommitted, up to offset %d; replica %d serves %s, or %s, up to %d", s.name,
				node, r.committed, r.uncommitted, r.HighWatermark, nodes[0], first.committed, first.uncommitted, first.HighWatermark)
		}
	}
	return nil
}

// sameEnd reports whether all replicas answer up to the same offset.
func (s *stage) sameEnd() bool {
	for _, node := range all {
		if s.seen[node] == nil || s.seen[node].HighWatermark != s.seen[all[0]].HighWatermark {
			return false
		}
	}
	return true
}

func (s *stage) judgeAll() []string {
	var wrong []string
	for _, node := range all {
		wrong = append(wrong, s.judge(node, s.seen[node])...)
	}
	return wrong
}

// judge describes what is wrong with the data that a replica serves.
func (s *stage) judge(node int32, r *replica) []string {
	if r.LastStable < r.HighWatermark && s.producer != nil {
		return []string{fmt.Sprintf("replica %d waits for the end of a transaction that has ended: read_committed consumers get nothing from offset %d on",
			node, r.LastStable)}
	}
	var wrong []string
	if !maps.Equal(r.committed, s.right) {
		wrong = append(wrong, fmt.Sprintf("%s: replica %d serves %s instead of %s", s.fault, node, r.committed, s.right))
	}
	for _, first := range s.committed {
		if slices.Contains(r.aborted, first) {
			wrong = append(wrong, fmt.Sprintf("replica %d tells consumers that the transaction at offset %d was aborted; it was committed", node, first))
		}
	}
	return wrong
}

// judgeClients describes the faults that clients see while a replica leads, beyond those that judge has found.
func (s *stage) judgeClients(node int32, l led) []string {
	if maps.Equal(l.committed, s.right) || maps.Equal(l.committed, s.seen[node].committed) {
		return nil
	}
	return []string{fmt.Sprintf("%s: clients find %s instead of %s while replica %d leads", s.fault, l.committed, s.right, node)}
}

// awaitRemoval checks that all three replicas remove what was kept for the absent one, without further writes.
func (p *play) awaitRemoval(ctx context.Context) error {
	p.logf("what was kept for replica %d has to go, without a further write", away)
	return p.eachStage(func(s *stage) error {
		if s.noDeadline {
			return nil
		}
		if err := s.awaitGone(ctx, all, s.needed); err != nil {
			s.fail("all replicas are back, and %v", err)
		}
		return ctx.Err()
	})
}
