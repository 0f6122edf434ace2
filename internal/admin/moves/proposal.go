package moves

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/balancer"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

// Goal is what a proposal should achieve.
type Goal struct {
	balancer.Options
	// Topics are those that may move. None means all.
	Topics []string
	// Drain are brokers that give up the replicas of those topics. If Brokers is not empty, so does every broker outside it.
	Drain, Brokers []int32
	// Sample is how long write rates are measured. With 0 they are ignored.
	Sample time.Duration
}

// Proposal is a list of moves and its effect on the brokers.
type Proposal struct {
	Moves   []balancer.Move `json:"partitions"`
	Brokers []BrokerChange  `json:"brokers,omitempty"`
	// Obstacles are sentences about the partitions that have to move but cannot.
	Obstacles []string `json:"obstacles,omitempty"`
	// Unsettled is set if a broker is down or other moves are under way.
	Unsettled bool `json:"-"`
	// CanQueue is set if moves can take turns, which needs kbroker's controllers.
	CanQueue bool `json:"-"`
	// Leaderless are the moving partitions without a leader. Their moves do not end until they have one.
	Leaderless []model.TopicPartition `json:"-"`
}

// BrokerChange is the load of a broker before and after a proposal.
type BrokerChange struct {
	ID     int32          `json:"id"`
	Rack   string         `json:"rack,omitempty"`
	State  string         `json:"state"` // that of Broker, or BrokerCordoned
	Before balancer.Usage `json:"before"`
	After  balancer.Usage `json:"after"`
}

// BrokerCordoned is a running broker without a log directory that takes new replicas.
const BrokerCordoned = "cordoned"

// survey is the state of a cluster from which moves are planned.
type survey struct {
	*admin.Cluster
	dirs     []admin.LogDir
	sizes    admin.ReplicaSizes
	rates    map[model.TopicPartition]int64
	moving   map[model.TopicPartition]*Reassignment
	canQueue bool
}

func takeSurvey(ctx context.Context, c *admin.Client) (s *survey, err error) {
	s = &survey{moving: map[model.TopicPartition]*Reassignment{}}
	// The moves are listed on both sides of the assignments. One that begins or ends in between would otherwise pass for a
	// partition with more replicas, and the plan would keep that number.
	before, err := ListReassignments(ctx, c)
	if err != nil {
		return nil, err
	}
	if s.Cluster, err = c.Cluster(ctx); err != nil {
		return nil, err
	}
	after, canQueue, err := listReassignments(ctx, c)
	if err != nil {
		return nil, err
	}
	s.canQueue = canQueue
	for _, m := range slices.Concat(before, after) {
		s.moving[m.Key()] = &m
	}
	s.dirs, err = c.LogDirs(ctx)
	s.sizes = admin.SizesOf(s.dirs)
	return s, err
}

// Propose plans moves and changes nothing. It takes g.Sample longer than its requests do.
func Propose(ctx context.Context, c *admin.Client, g Goal) (*Proposal, error) {
	if len(g.Topics) > 0 {
		if _, err := admin.MustExist(ctx, c.Kadm, g.Topics...); err != nil {
			return nil, err
		}
	}
	rates, err := writeRates(ctx, c, g.Sample, nil)
	if err != nil {
		return nil, err
	}
	s, err := takeSurvey(ctx, c)
	if err != nil {
		return nil, err
	}
	s.rates = rates
	for _, id := range slices.Concat(g.Drain, g.Brokers) {
		if s.Broker(id) == nil {
			return nil, admin.NoSuchBroker(id)
		}
	}
	p := s.propose(&g)
	noteInSync(p.Moves, s.Partitions)
	expectComparisons(ctx, c, p.Moves)
	return p, nil
}

func (s *survey) propose(g *Goal) *Proposal {
	var in balancer.Cluster
	out := &Proposal{Unsettled: len(s.moving) > 0, CanQueue: s.canQueue}
	var open []int32
	draining := map[int32]bool{}
	for _, b := range s.Brokers {
		place, state := s.placeOf(b)
		if state == admin.BrokerUnregistered || slices.Contains(g.Drain, b.ID) || len(g.Brokers) > 0 && !slices.Contains(g.Brokers, b.ID) {
			place.Mode, draining[b.ID] = balancer.Draining, true
		}
		if place.Mode == balancer.Open {
			open = append(open, b.ID)
		}
		in.Brokers, out.Brokers = append(in.Brokers, place), append(out.Brokers, BrokerChange{ID: b.ID, Rack: b.Rack, State: state})
		out.Unsettled = out.Unsettled || b.State != admin.BrokerUp
	}
	var leaderless, homeless []string
	var example admin.Placement // of those without a leader
	for _, p := range s.Partitions {
		selected := len(g.Topics) == 0 || slices.Contains(g.Topics, p.Topic)
		part := s.partitionOf(p)
		required := slices.ContainsFunc(part.Replicas, func(id int32) bool { return draining[id] }) ||
			g.ReplicationFactor > 0 && g.ReplicationFactor != len(part.Replicas)
		if selected && required && p.Leader < 0 {
			leaderless = append(leaderless, p.String())
			if example.Topic == "" || admin.InternalRank(p.Topic) < admin.InternalRank(example.Topic) {
				example = p
			}
		}
		part.Pinned = !selected || p.Leader < 0
		in.Partitions = append(in.Partitions, part)
	}
	moves, stuck := balancer.Plan(in, g.Options)
	for _, tp := range stuck {
		homeless = append(homeless, tp.String())
	}
	out.Moves = s.joinMoving(moves, g.Drain)
	out.addObstacle("no running broker is left that has room and lacks a replica of %s; add one, or lower the replication factor", homeless)
	out.addObstacle("there is no leader to copy from for %s; "+
		"start a broker that has the records, or give them up for each partition like this: "+
		s.giveUpAdvice(example, open), leaderless)
	out.addObstacle("there are logs of %s, whose assignment this user cannot see; drain again with the permission to describe all topics", s.hiddenReplicas(g.Drain))
	before, after := in.Usage(), in.After(moves).Usage()
	for i, b := range out.Brokers {
		out.Brokers[i].Before, out.Brokers[i].After = before[b.ID], after[b.ID]
	}
	return out
}

// hiddenReplicas names the partitions that may be on some brokers although the metadata omits them. ACLs filter the metadata but
// not the log directories, and a broker with such replicas must not pass for empty. A broker that is down may have any of them.
func (s *survey) hiddenReplicas(brokers []int32) (names []string) {
	for tp, sizes := range s.sizes {
		mayHost := func(id int32) bool {
			_, hosts := sizes[id]
			return hosts || s.Broker(id).State != admin.BrokerUp
		}
		if findPlacement(s.Partitions, tp) == nil && slices.ContainsFunc(brokers, mayHost) {
			names = append(names, tp.String())
		}
	}
	lists.Sort(names)
	return names
}

// joinMoving fits planned moves to those under way. A redirected one starts from the replicas that have the records. One that
// already leaves a drained broker joins the plan, so that an interrupted drain can be run again.
func (s *survey) joinMoving(moves []balancer.Move, drain []int32) []balancer.Move {
	others := maps.Clone(s.moving)
	for i, m := range moves {
		if r := others[m.Key()]; r != nil {
			moves[i].From = r.Move().From
			delete(others, m.Key())
		}
	}
	for tp, r := range others {
		if len(lists.Without(r.Removing, drain)) < len(r.Removing) {
			m := r.Move()
			m.Bytes, m.Reason = s.sizes.Largest(tp), balancer.ReasonDrain
			moves = append(moves, m)
		}
	}
	lists.SortFunc(moves, func(a, b balancer.Move) int { return a.Key().Compare(b.Key()) })
	return moves
}

func (p *Proposal) addObstacle(format string, partitions []string) {
	if len(partitions) > 0 {
		p.Obstacles = append(p.Obstacles, fmt.Sprintf(format, admin.AbridgePartitions(partitions)))
	}
}

// roomPercent is the part of a broker's free space that one plan may fill.
const roomPercent = 80

// placeOf opens a broker for new replicas if it runs and has a directory that takes them.
func (s *survey) placeOf(b admin.Broker) (place balancer.Broker, state string) {
	place = balancer.Broker{ID: b.ID, Rack: b.Rack, Demoted: b.Demoted}
	if b.State != admin.BrokerUp {
		return place, b.State
	}
	state = BrokerCordoned
	for _, d := range s.dirs {
		if d.Broker != b.ID || d.Cordoned || d.Error != "" {
			continue
		}
		place.Mode, state = balancer.Open, admin.BrokerUp
		if d.UsableBytes < 0 {
			place.Room = math.MaxInt64
			break
		}
		place.Room += d.UsableBytes / 100 * roomPercent
	}
	return place, state
}

// partitionOf counts a moving partition where it will be.
func (s *survey) partitionOf(p admin.Placement) balancer.Partition {
	tp := p.TopicPartition
	part := balancer.Partition{TopicPartition: tp, Replicas: p.Replicas, Bytes: s.sizes.Largest(tp), Rate: s.rates[tp]}
	part.Degraded = len(p.InSync) < len(p.Replicas) || len(s.sizes[tp]) < len(p.Replicas)
	if m := s.moving[tp]; m != nil {
		part.Replicas, part.Degraded = m.Target, true
	}
	return part
}

// ProposeAssignments checks assignments that a user has chosen, of which only the partition and To count. It omits those that
// are in place.
func ProposeAssignments(ctx context.Context, c *admin.Client, wanted []balancer.Move) (*Proposal, error) {
	s, err := takeSurvey(ctx, c)
	if err != nil {
		return nil, err
	}
	out, seen := &Proposal{Moves: []balancer.Move{}, CanQueue: s.canQueue}, map[model.TopicPartition]bool{}
	for _, w := range wanted {
		p := findPlacement(s.Partitions, w.Key())
		switch {
		case p == nil:
			return nil, admin.Refused("partition "+w.Key().String(), kerr.UnknownTopicOrPartition, "")
		case seen[w.Key()]:
			return nil, fmt.Errorf("partition %s is named twice", w.Key())
		}
		seen[w.Key()] = true
		m := balancer.Move{Topic: w.Topic, Partition: w.Partition, From: p.Replicas, To: w.To, Bytes: s.sizes.Largest(w.Key())}
		if moving := s.moving[w.Key()]; moving != nil {
			m.From = moving.Move().From
		} else if slices.Equal(m.From, m.To) {
			continue
		}
		if err := s.checkMove(&m); err != nil {
			return nil, fmt.Errorf("partition %s: %w", w.Key(), err)
		}
		out.Moves = append(out.Moves, m)
		if p.Leader < 0 {
			out.Leaderless = append(out.Leaderless, w.Key())
		}
	}
	expectComparisons(ctx, c, out.Moves)
	return out, nil
}

// checkMove refuses a move that the controller would refuse or that names a broker which cannot copy.
func (s *survey) checkMove(m *balancer.Move) error {
	if len(m.To) == 0 {
		return errors.New("the list of replicas is empty")
	}
	for i, id := range m.To {
		switch b := s.Broker(id); {
		case b == nil:
			return admin.NoSuchBroker(id)
		case slices.Contains(m.To[:i], id):
			return fmt.Errorf("broker %d is named twice", id)
		case b.State != admin.BrokerUp && !slices.Contains(m.From, id):
			return fmt.Errorf("broker %d is %s and cannot copy it", id, b.State)
		}
	}
	return nil
}

// findPlacement looks a partition up in the result of Placements. It returns nil if there is none.
func findPlacement(sorted []admin.Placement, tp model.TopicPartition) *admin.Placement {
	if i, ok := slices.BinarySearchFunc(sorted, tp, admin.Placement.Compare); ok {
		return &sorted[i]
	}
	return nil
}

// giveUpAdvice returns the commands that give a partition without a leader a new one at the cost of its records. They
// move it to some of the given brokers unless a replica is running.
func (s *survey) giveUpAdvice(p admin.Placement, open []int32) string {
	name := fmt.Sprintf("%s:%d", p.Topic, p.Partition)
	elect := fmt.Sprintf("kbroker leader elect %s --unclean", name)
	if slices.ContainsFunc(p.Replicas, func(id int32) bool { return s.Broker(id).State == admin.BrokerUp }) {
		return elect
	}
	if len(open) == 0 {
		return fmt.Sprintf("add a broker, kbroker reassign start %s=ID, then %s", name, elect)
	}
	var targets []string
	for _, id := range open[:min(len(open), len(p.Replicas))] {
		targets = append(targets, strconv.Itoa(int(id)))
	}
	return fmt.Sprintf("kbroker reassign start %s=%s, then %s", name, strings.Join(targets, ","), elect)
}
