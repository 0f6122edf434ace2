package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// Answer is what came back from one of the configured controllers.
type Answer struct {
	Address  string
	Response *private.RecoveryResponse
	// Err is set in place of Response.
	Err error
}

// Step is what a marked node does next. At most one of its fields is set, except that Obstacle may accompany ReportTo.
type Step struct {
	// Obstacle says what the node waits for.
	Obstacle string
	// ReportTo is the address of the controller that lacks this node's report.
	ReportTo string
	// Join is the id of the recovered cluster.
	Join string
	// Found holds the reports of all nodes, this one included, if it is to found the recovered cluster.
	Found []*private.RecoveryRequest
	// Refusal ends the start.
	Refusal error
}

// Meeting decides for a marked node, from the answers of the controllers, how its recovery goes on. It is safe for concurrent use.
type Meeting struct {
	own        *private.RecoveryRequest
	controller bool
	// brokers are those that the metadata list and that were no controllers, so that the configuration cannot name them.
	brokers    []int32
	brokerWait time.Duration
	// unlistedWait is for the brokers that the metadata lack. If these are intact, it only lets the ones report that are waiting already.
	unlistedWait time.Duration

	mu sync.Mutex
	// collectingSince is zero unless this node has the newest metadata of all controllers.
	collectingSince time.Time
	reports         map[int32]*private.RecoveryRequest
}

// NewMeeting returns the meeting of a node. brokerWait is how long it waits for brokers if it comes to found the cluster.
func NewMeeting(nodeID int32, process model.UUID, controller bool, c *Contents, brokerWait time.Duration) *Meeting {
	self := Describe(nodeID, process, c.ClusterID, c.Image)
	m := &Meeting{
		own:        &private.RecoveryRequest{From: self, Reports: true, Directories: c.Directories, Logs: c.Logs},
		controller: controller, brokerWait: brokerWait, unlistedWait: min(brokerWait, 4*meetingInterval),
	}
	if c.Damage != nil || c.Image.ClusterID() == "" {
		m.unlistedWait = brokerWait
	}
	m.reports = map[int32]*private.RecoveryRequest{nodeID: m.own}
	for b := range c.Image.Brokers() {
		isMember := func(c *metadata.Controller) bool { return c.Member.Node() == b.ID }
		if !slices.Contains(c.Voters, b.ID) && !slices.ContainsFunc(c.Image.Controllers(), isMember) {
			m.brokers = append(m.brokers, b.ID)
		}
	}
	return m
}

// Describe returns what a node tells others about itself.
func Describe(nodeID int32, process model.UUID, clusterID string, img *metadata.Image) private.RecoveryNode {
	n := private.RecoveryNode{NodeID: nodeID, Process: process, ClusterID: clusterID, Offset: model.NoOffset, Epoch: model.NoEpoch}
	if img.ClusterID() != "" {
		n.Ancestors, n.History = img.History().Ancestors, uint64(img.HistoryID())
		n.Offset, n.Epoch = img.Offset(), img.Epoch()
	}
	return n
}

// AnswerUnmarked is the answer of a controller that takes part in no recovery, or has completed one.
func AnswerUnmarked(self private.RecoveryNode, img *metadata.Image, req *private.RecoveryRequest) *private.RecoveryResponse {
	if img.ClusterID() == "" {
		return &private.RecoveryResponse{Stage: private.RecoveryEmpty, Node: self}
	}
	h := img.History()
	self.Offset, self.Epoch = h.SourceOffset, h.SourceEpoch
	return &private.RecoveryResponse{
		Stage: private.RecoveryRunning, Node: self, Registered: img.LastEpoch(req.From.NodeID) >= max(1, h.FirstBrokerEpoch),
	}
}

// Question returns the request for the controllers.
func (m *Meeting) Question() *private.RecoveryRequest {
	return &private.RecoveryRequest{From: m.own.From}
}

// Report returns the request for Step.ReportTo.
func (m *Meeting) Report() *private.RecoveryRequest { return m.own }

// Answer answers another node, and takes its report.
func (m *Meeting) Answer(req *private.RecoveryRequest) *private.RecoveryResponse {
	m.mu.Lock()
	defer m.mu.Unlock()
	resp := &private.RecoveryResponse{Stage: private.RecoveryWaiting, Node: m.own.From}
	if m.collectingSince.IsZero() {
		return resp
	}
	if req.Reports && req.From.NodeID != m.own.From.NodeID && descends(m.own.From, req.From) {
		m.reports[req.From.NodeID] = req
	}
	resp.Stage, resp.Reported = private.RecoveryCollecting, m.hasReport(req.From)
	return resp
}

func (m *Meeting) hasReport(n private.RecoveryNode) bool {
	r := m.reports[n.NodeID]
	return r != nil && r.From.Process == n.Process
}

// newer reports whether a has newer metadata than b. As in raft, a later epoch beats a longer log.
func newer(a, b private.RecoveryNode) bool {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Offset, b.Offset)) > 0 // mutant: recover-old-metadata
}

// descends reports whether the metadata of a continue the cluster that b comes from.
func descends(a, b private.RecoveryNode) bool {
	if a.ClusterID == b.ClusterID {
		return !metadata.HistoryID(a.History).Contradicts(metadata.HistoryID(b.History))
	}
	return slices.Contains(a.Ancestors, b.ClusterID)
}

// Next returns the next step, given an answer for each controller that the configuration names.
func (m *Meeting) Next(answers []Answer, now time.Time) Step {
	m.mu.Lock()
	defer m.mu.Unlock()
	self, since := m.own.From, m.collectingSince
	m.collectingSince = time.Time{}
	answers = slices.DeleteFunc(slices.Clone(answers), func(a Answer) bool { return a.Err == nil && a.Response.Node.Process == self.Process })
	for _, a := range answers {
		if r := a.Response; a.Err == nil && r.Stage == private.RecoveryRunning && slices.Contains(r.Node.Ancestors, self.ClusterID) {
			return m.join(r)
		}
	}
	for _, a := range answers {
		if r := a.Response; a.Err == nil && r.Stage == private.RecoveryCollecting && descends(r.Node, self) && !r.Reported {
			return Step{ReportTo: a.Address, Obstacle: fmt.Sprintf("controller %d has not taken this node's report yet", r.Node.NodeID)}
		}
	}
	best := self
	for _, a := range answers {
		if why := m.objection(a); why != "" {
			return Step{Obstacle: why}
		}
		n := a.Response.Node
		if a.Response.Stage != private.RecoveryEmpty && (newer(n, best) || !newer(best, n) && n.NodeID < best.NodeID) {
			best = n
		}
	}
	if !m.controller || best.Process != self.Process {
		return Step{Obstacle: "the controller with the newest metadata has not founded the recovered cluster yet; its log says why"}
	}
	if m.collectingSince = since; since.IsZero() {
		m.collectingSince = now
	}
	return m.collect(answers, now)
}

// join decides about a running cluster that was recovered from this node's.
func (m *Meeting) join(r *private.RecoveryResponse) Step {
	self := m.own.From
	switch {
	case r.Registered && len(m.own.Directories) > 0:
		return Step{Refusal: fmt.Errorf("controller %d runs cluster %s, an earlier recovery in which broker %d has run already. These "+
			"directories are older than that: stop that cluster, or name the controllers of this recovery in the configuration",
			r.Node.NodeID, r.Node.ClusterID, self.NodeID)}
	case r.Node.Ancestors[0] == self.ClusterID && newer(self, r.Node):
		return Step{Refusal: fmt.Errorf("controller %d runs cluster %s, which was recovered without this node from older metadata than "+
			"it has. Keep these directories. To use them, restore the other nodes and recover again with all controllers in every "+
			"configuration; to do without them, start this node with new directories", r.Node.NodeID, r.Node.ClusterID)}
	}
	return Step{Join: r.Node.ClusterID}
}

// objection says why the recovery cannot go on with a controller, or returns an empty string.
func (m *Meeting) objection(a Answer) string {
	if a.Err != nil {
		return fmt.Sprintf("the controller at %s does not answer (%v): run 'kbroker recover' there and start it, or start it with empty "+
			"directories; if it is lost, take it out of the configuration of every node", a.Address, a.Err)
	}
	self, n := m.own.From, a.Response.Node
	unmarked := a.Response.Stage == private.RecoveryEmpty || a.Response.Stage == private.RecoveryRunning
	switch {
	case n.NodeID == self.NodeID:
		return fmt.Sprintf("the controller at %s has this node's id %d: the configuration must name the recovered nodes", a.Address, n.NodeID)
	case unmarked && n.ClusterID == self.ClusterID:
		return fmt.Sprintf("controller %d at %s still belongs to the old cluster %s: stop it and run 'kbroker recover' there too, or "+
			"take it out of the configuration if the old cluster is to go on", n.NodeID, a.Address, n.ClusterID)
	case a.Response.Stage == private.RecoveryEmpty:
		return "" // it is new, or has joined a recovered cluster whose first controller will answer
	case unmarked || !descends(self, n) && !descends(n, self):
		return fmt.Sprintf("controller %d at %s has the metadata of another cluster (%s): correct the addresses, or start it with new "+
			"directories and keep the present ones", n.NodeID, a.Address, n.ClusterID)
	}
	return ""
}

// collect founds the cluster once the reports are in.
func (m *Meeting) collect(answers []Answer, now time.Time) Step {
	for _, a := range answers {
		if n := a.Response.Node; a.Response.Stage != private.RecoveryEmpty && !m.hasReport(n) {
			return Step{Obstacle: fmt.Sprintf("controller %d has not reported its partitions yet; if this lasts, check that its "+
				"configuration names this controller, and that both come from the same backup", n.NodeID)}
		}
	}
	var reports []*private.RecoveryRequest
	for _, id := range lists.SortedKeys(m.reports) {
		if newer(m.reports[id].From, m.own.From) {
			return Step{Obstacle: fmt.Sprintf("controller %d has newer metadata: name it in the configuration of this node", id)}
		}
		reports = append(reports, m.reports[id])
	}
	missing := slices.DeleteFunc(slices.Clone(m.brokers), func(id int32) bool { return m.reports[id] != nil })
	if len(missing) > 0 && now.Sub(m.collectingSince) < m.brokerWait {
		return Step{Obstacle: fmt.Sprintf("waiting up to %s (controller.quorum.founding.timeout.ms) for brokers %v; run 'kbroker "+
			"recover' on those that remain, and start them", m.brokerWait, missing)}
	}
	if now.Sub(m.collectingSince) < m.unlistedWait {
		return Step{Obstacle: fmt.Sprintf("waiting %s for brokers that the remaining metadata may not list; run 'kbroker recover' on "+
			"those, and start them (controller.quorum.founding.timeout.ms limits the wait)", m.unlistedWait)}
	}
	return Step{Found: reports}
}
