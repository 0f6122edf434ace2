package takeover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/health"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/protocol/private"
)

// The phases of a move, in order.
const (
	PhaseKafka       = "kafka"       // no broker runs kbroker
	PhaseBrokers     = "brokers"     // some or all brokers run kbroker, under Apache Kafka's controllers
	PhaseControllers = "controllers" // the controllers are being replaced
	PhaseDone        = "done"
)

// The actions of a Step.
const (
	ActionWait              = "wait"
	ActionReplaceBroker     = "replace-broker"
	ActionSplit             = "split"
	ActionApprove           = "approve"
	ActionReplaceController = "replace-controller"
	ActionNone              = "none"
)

// Status tells how far a move has come.
type Status struct {
	ClusterID string `json:"clusterId"`
	Phase     string `json:"phase"`
	// Ready is set if the next step may be taken now, or the move is done. Otherwise WaitingFor has the reasons.
	Ready       bool         `json:"ready"`
	WaitingFor  []string     `json:"waitingFor"`
	Next        Step         `json:"next"`
	Brokers     []Broker     `json:"brokers"`
	Controllers []Controller `json:"controllers"`
	Partitions  int          `json:"partitions"`
	// UnderReplicated and Offline name partitions, as in admin.Health.
	UnderReplicated []string `json:"underReplicated"`
	Offline         []string `json:"offline"`
}

// Broker is a broker with the software that it runs.
type Broker struct {
	admin.Broker
	// Software is "kafka" or "kbroker". It is empty for a broker that does not answer.
	Software string `json:"software"`
	// Release is that of Apache Kafka, such as "3.9".
	Release string `json:"release,omitempty"`
	// Combined is set if the node is a voter too.
	Combined bool `json:"combined"`
	// Behind counts its replicas that are not in sync.
	Behind int `json:"behind"`
}

// Controller is a voter of the metadata quorum.
type Controller struct {
	ID int32 `json:"id"`
	// State is private.ControllerKafka or one of its siblings.
	State  string `json:"state"`
	Active bool   `json:"active"`
}

// Step is something that the operator does.
type Step struct {
	Action string `json:"action"`
	Node   int32  `json:"node"` // -1: none
	Text   string `json:"text"`
	// Commands are run in this order, on the node if there is one.
	Commands []string `json:"commands"`
}

const (
	noNode                         = -1
	softwareKafka, softwareKbroker = "kafka", "kbroker"
)

// Status decides what comes next.
func (s *Survey) Status() *Status {
	st := &Status{
		ClusterID: s.health.ClusterID, Phase: s.phase(), WaitingFor: append(s.unsettled(), s.unknown...), Brokers: s.brokers(), Controllers: s.controllers(),
		Partitions: s.health.Partitions, UnderReplicated: s.health.UnderReplicated, Offline: s.health.Offline,
	}
	switch steps := s.brokerSteps(); {
	case st.Phase == PhaseDone:
		st.Next = Step{ActionNone, noNode, "nothing: every node runs kbroker", []string{}}
	case st.Phase == PhaseControllers:
		s.nextController(st)
	case len(steps) > 0:
		st.Next = steps[0]
	case s.handover.Obstacle != "" && len(st.WaitingFor) == 0:
		st.WaitingFor = append(st.WaitingFor, s.handover.Obstacle)
	default:
		st.Next = approveStep()
	}
	if st.Ready = len(st.WaitingFor) == 0; !st.Ready {
		st.Next = Step{ActionWait, noNode, "stop no node now", []string{}}
	}
	return st
}

func (s *Survey) phase() string {
	switch {
	case s.handover.Phase == admin.PhaseDone:
		return PhaseDone
	case s.handover.Phase != admin.PhaseKafka:
		return PhaseControllers
	case s.anyBroker(func(b admin.Software) bool { return !b.Kafka }):
		return PhaseBrokers
	}
	return PhaseKafka
}

// A voter counts as caught up within these bounds. It fetches twice a second, and a busy quorum is always a few records ahead.
const (
	maxVoterSilenceMillis = 2000
	maxVoterLag           = 100
)

// unsettled returns the reasons why the cluster cannot spare a node.
func (s *Survey) unsettled() []string {
	reasons := []string{}
	for _, f := range s.health.Findings {
		if f.Severity == health.SeverityError && f.Check != "quorum" {
			reason, _, _ := strings.Cut(f.Message, health.RemovalAdvice) // in a move, a broker is down on purpose
			reasons = append(reasons, reason)
		} else if f.Check == "quorum" && s.health.Quorum == nil {
			reasons = append(reasons, "quorum: "+f.Message)
		}
	}
	if s.health.Moving > 0 {
		reasons = append(reasons, "replicas are being reassigned; kbroker reassign status shows them")
	}
	if s.health.Quorum == nil {
		return reasons
	}
	for _, c := range s.controllers() {
		// During the handover some voters belong to the other software, and rightly do not follow the active controller.
		if s.phase() == PhaseControllers && (c.State != private.ControllerKafka || s.handover.Moved()) {
			continue
		}
		if v := s.health.Quorum.Voter(c.ID); c.State == private.ControllerDown || v != nil && !caughtUp(v) {
			reasons = append(reasons, fmt.Sprintf("controller %d does not follow the active one; start it if it is stopped", c.ID))
		}
	}
	return reasons
}

func caughtUp(v *admin.QuorumMember) bool {
	return v.SilentMillis >= 0 && v.SilentMillis <= maxVoterSilenceMillis && v.Lag >= 0 && v.Lag <= maxVoterLag
}

func (s *Survey) brokers() []Broker {
	behind := map[int32]int{}
	for _, p := range s.health.Placements {
		for _, id := range p.Replicas {
			if !slices.Contains(p.InSync, id) {
				behind[id]++
			}
		}
	}
	brokers := []Broker{}
	for _, known := range s.health.Brokers {
		b := Broker{Broker: known, Combined: slices.Contains(s.health.Voters, known.ID), Behind: behind[known.ID]}
		if software, answered := s.software[b.ID]; software.Kafka {
			b.Software, b.Release = softwareKafka, release(software)
		} else if answered {
			b.Software = softwareKbroker
		}
		brokers = append(brokers, b)
	}
	return brokers
}

// controllers prefers what kbroker's brokers have found at the voters' addresses. Without any, the quorum describes itself.
func (s *Survey) controllers() []Controller {
	list := []Controller{}
	for _, c := range s.handover.Controllers {
		list = append(list, Controller{c.ID, c.State, c.ID == s.health.Controller})
	}
	if len(list) > 0 || s.health.Quorum == nil {
		return list
	}
	for _, v := range s.health.Quorum.Voters {
		state := private.ControllerKafka
		if !v.Responsive() {
			state = private.ControllerDown
		} else if s.phase() == PhaseDone {
			state = private.ControllerKbroker
		}
		list = append(list, Controller{v.ID, state, v.ID == s.health.Controller})
	}
	return list
}

// brokerSteps orders the brokers that still run Apache Kafka. The one with the fewest replicas risks the least. The active
// controller comes last, so that there is only one election.
func (s *Survey) brokerSteps() []Step {
	left := slices.DeleteFunc(s.brokers(), func(b Broker) bool { return b.Software != softwareKafka })
	weight := func(b Broker) int {
		if b.ID == s.health.Controller {
			return s.health.Partitions + 1
		}
		return b.Replicas
	}
	lists.SortStableFunc(left, func(a, b Broker) int { return cmp.Compare(weight(a), weight(b)) })
	const start = "kbroker --config server.properties"
	steps := []Step{}
	for _, b := range left {
		step := Step{ActionReplaceBroker, b.ID, fmt.Sprintf("stop Apache Kafka on broker %d (%s) and start kbroker", b.ID, b.Address), []string{start}}
		if b.Combined {
			step = Step{ActionSplit, b.ID, fmt.Sprintf("stop Apache Kafka on combined node %d (%s), split it and start both halves", b.ID, b.Address), []string{
				"kbroker takeover split --config server.properties", "kafka-server-start.sh -daemon CONTROLLER_DIR/controller.properties", start,
			}}
		}
		steps = append(steps, step)
	}
	return steps
}

func approveStep() Step {
	return Step{ActionApprove, noNode, "compare the replicas, then replace the controllers", []string{"kbroker takeover repair", "kbroker takeover controllers"}}
}

func (s *Survey) nextController(st *Status) {
	h := s.handover
	kafka, waiting := h.In(private.ControllerKafka), h.In(private.ControllerWaiting, private.ControllerSealed)
	majority := len(h.Controllers)/2 + 1
	switch {
	case h.Obstacle != "" || len(kafka) == 0 || len(h.In(private.ControllerDown)) > 0 || len(waiting) >= majority:
		st.WaitingFor = append(st.WaitingFor, h.Next())
	case len(kafka) < majority && !h.Moved():
		st.WaitingFor = st.WaitingFor[:0] // neither half of an even quorum can act, so only the next step ends the standstill
		fallthrough
	default:
		st.Next = Step{ActionReplaceController, kafka[0].ID, h.Next(), []string{}}
	}
}
