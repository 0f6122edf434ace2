package repair

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

// Plan lists the partitions whose replicas differ or could not be compared.
type Plan struct {
	Repairs   []Repair    `json:"repairs"`
	Undecided []Undecided `json:"undecided"`
}

// Repair replaces the wrong replicas of one partition with new copies.
type Repair struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Steps
	// Reasons says what is wrong, in sentences.
	Reasons []string `json:"reasons"`
	// RefusesWrites is set if the partition falls below min.insync.replicas during a copy, and no other broker can stand in.
	RefusesWrites bool `json:"refusesWrites"`
	// resumed is set for a repair from the journal.
	resumed bool
}

// Steps is what the journal keeps of a repair.
type Steps struct {
	// Replicas is the assignment before and after the repair.
	Replicas []int32 `json:"replicas"`
	// Source is the right replica that leads meanwhile, and Wrong are those that are still to be copied.
	Source int32   `json:"source"`
	Wrong  []int32 `json:"wrong"`
	// Spare is empty, or names a broker that holds an extra copy meanwhile.
	Spare []int32 `json:"spare,omitempty"`
	// Emptied is set once the first of Wrong has deleted its log.
	Emptied bool `json:"emptied,omitempty"`
}

// Key returns the partition.
func (r *Repair) Key() model.TopicPartition {
	return model.TopicPartition{Topic: r.Topic, Partition: r.Partition}
}

// Undecided is a partition that cannot be repaired in its present state.
type Undecided struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Reasons   []string `json:"reasons"`
	Remedy    string   `json:"remedy"`
}

// Key returns the partition.
func (u *Undecided) Key() model.TopicPartition {
	return model.TopicPartition{Topic: u.Topic, Partition: u.Partition}
}

// ErrNotRepaired is wrapped by the result of Plan.Err.
var ErrNotRepaired = errors.New("kbroker takeover repair shows what to do")

// Err returns nil if all replicas were compared and agree, and no repair is unfinished. Only then does a cluster count as moved.
func (p *Plan) Err() error {
	var names []string
	for i := range p.Repairs {
		names = append(names, p.Repairs[i].Key().String())
	}
	for i := range p.Undecided {
		names = append(names, p.Undecided[i].Key().String())
	}
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("the replicas of %s differ or could not be compared: %w", admin.Abridge(names), ErrNotRepaired)
}

// Choices are the operator's answers where the logs give none (repair.N4).
type Choices struct {
	// Sources names the right replica of partitions. All their other replicas are copied from it.
	Sources map[model.TopicPartition]int32
	// AcceptLikely acts on the likelier of two histories.
	AcceptLikely bool
}

// reasonsOf says in sentences what an audit has found, and what it could not read.
func reasonsOf(part *audit.Partition, rep *audit.Report, findings []audit.Finding) (reasons []string) {
	for _, f := range findings {
		if text := fmt.Sprintf("%s; %s", f.Kind, f.Verdict()); !slices.Contains(reasons, text) {
			reasons = append(reasons, text)
		}
	}
	if rep.Uncounted > 0 {
		reasons = append(reasons, fmt.Sprintf("%d more keys differ, and other replicas may be wrong about them", rep.Uncounted))
	}
	for _, id := range part.Replicas {
		if err := rep.Unread[id]; err != nil {
			reasons = append(reasons, fmt.Sprintf("broker %d was not read: %v", id, err))
		}
	}
	return reasons
}

// isStuckOnAllReplicas reports whether all replicas wait for the same marker.
func isStuckOnAllReplicas(f audit.Finding) bool {
	return len(f.Wrong) == 0 && f.Kind == audit.StableOffsetIsStuck
}

// add decides about one audited partition. A note needs no repair, but the operator may choose one.
func (p *Plan) add(part *audit.Partition, rep *audit.Report, c Choices) {
	source, chosen := c.Sources[model.TopicPartition{Topic: part.Topic, Partition: part.ID}]
	findings := rep.Findings
	if chosen {
		findings = slices.Concat(findings, rep.Notes)
	}
	// A broker that was removed copies its partitions anew if it ever returns, so it need not be compared.
	unread := lists.Without(slices.Collect(maps.Keys(rep.Unread)), part.Removed)
	if len(findings)+rep.Uncounted+len(unread) == 0 {
		return
	}
	reasons := reasonsOf(part, rep, findings)
	right := rep.Likeliest
	choose, remedy := fmt.Sprintf("--from %s=BROKER names the replica to keep", part), ""
	switch {
	case len(rep.Unread) > 0:
		remedy = "try again when all replicas are in sync"
	case slices.ContainsFunc(findings, isStuckOnAllReplicas):
		remedy = "a copy would not help"
	case chosen:
		right = []int32{source}
	case len(right) == 0:
		remedy = "the logs favor no replica; " + choose
	case !rep.BorneOut && !c.AcceptLikely:
		remedy = fmt.Sprintf("--accept-likely copies from broker %d; %s", right[0], choose)
	}
	if remedy != "" {
		p.Undecided = append(p.Undecided, Undecided{part.Topic, part.ID, reasons, remedy})
		return
	}
	p.Repairs = append(p.Repairs, Repair{Topic: part.Topic, Partition: part.ID, Reasons: reasons,
		Steps: Steps{Replicas: part.Replicas, Source: right[0], Wrong: lists.Without(part.Replicas, right)}})
}

// pickSpare picks a spare broker if the repair would otherwise leave a single copy, or too few for writes.
func (r *Repair) pickSpare(brokers []int32, minInSync int) {
	left, free := len(r.Replicas)-1, lists.Without(brokers, r.Replicas)
	if left < max(minInSync, 2) && len(free) > 0 {
		r.Spare = []int32{free[int(r.Partition)%len(free)]}
	}
	r.RefusesWrites = left+len(r.Spare) < minInSync
}

// working returns the assignment during the repair. The wrong replicas come last, so that an election prefers the others.
func (s *Steps) working() []int32 {
	return slices.Concat([]int32{s.Source}, lists.Without(lists.Without(s.Replicas, []int32{s.Source}), s.Wrong), s.Spare, s.Wrong)
}
