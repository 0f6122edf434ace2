package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/findings"
	"github.com/kbroker/kbroker/internal/admin/moves"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/netcause"
)

// Severities of a finding. An error makes the cluster unhealthy. A warning is a risk that has done no harm yet.
const (
	SeverityError   = "error"
	SeverityWarning = "warning"
)

// Finding is one thing that is wrong with a cluster.
type Finding struct {
	Severity string `json:"severity"`
	// Check is "brokers", "quorum", "partitions", "disks", "coordinators", "readers" or "config".
	Check   string `json:"check"`
	Message string `json:"message"`
	// Code is stable, unlike the message. Remedy is the general advice for that code.
	Code   model.FindingCode `json:"code"`
	Remedy string            `json:"remedy"`
}

// Report is the verdict on a cluster.
type Report struct {
	Healthy    bool           `json:"healthy"`
	ClusterID  string         `json:"clusterId"`
	Controller int32          `json:"controller"` // -1: none, or unknown
	Voters     []int32        `json:"voters"`
	Brokers    []admin.Broker `json:"brokers"`
	Partitions int            `json:"partitions"`
	// The next three name partitions. One without a leader is only in Offline. Replicas that a move is adding do not count.
	Offline         []string `json:"offline"`
	UnderMinISR     []string `json:"underMinIsr"`
	UnderReplicated []string `json:"underReplicated"`
	// Unknown names the partitions that may belong into those lists, because a replica that counts as in sync does not answer.
	Unknown  []string  `json:"unknown"`
	Moving   int       `json:"moving"`
	Findings []Finding `json:"findings"`
	// SingleCopy names the topics with a partition that has one replica, if the cluster has three brokers or more. That may be
	// intended, so it is no finding.
	SingleCopy []string `json:"singleCopy"`
	// Quorum and Placements are what the verdict rests on. Quorum is nil if it could not be described.
	Quorum     *admin.Quorum     `json:"-"`
	Placements []admin.Placement `json:"-"`

	moves []moves.Reassignment
}

// HasStartingNode reports whether a node has not finished its start. That is only a warning, but the broker of such a node may not
// have registered yet, and is then missing in Brokers.
func (h *Report) HasStartingNode() bool {
	return slices.ContainsFunc(h.Findings, func(f Finding) bool { return f.Code == "node-starting" })
}

// healthFacts is what the verdict rests on.
type healthFacts struct {
	cluster   *admin.Cluster
	quorum    *admin.Quorum
	quorumErr error
	dirs      []admin.LogDir
	dirsErr   error
	moving    []moves.Reassignment
	minISR    map[string]int
	problems  []Finding
	// runningBrokers and runningControllers have shown a sign of life, whatever the cluster thinks of them.
	runningBrokers, runningControllers []int32
}

// Check checks brokers, quorum, partitions and disks, and asks each node for its problems. It fails only if no broker describes
// the cluster. A check for which the user lacks the permission becomes a warning.
func Check(ctx context.Context, c *admin.Client) (*Report, error) {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	c = c.AroundUnreachable(cluster)
	f := healthFacts{cluster: cluster}
	if !c.Rights.OnCluster(ctx, kadm.OpDescribe) {
		f.quorumErr, f.dirsErr = kerr.ClusterAuthorizationFailed, kerr.ClusterAuthorizationFailed
		f.problems = notAsked(admin.Broker{}, kerr.ClusterAuthorizationFailed)
		f.minISR = readMinInSync(ctx, c, cluster)
		return f.judge(), nil
	}
	var wg sync.WaitGroup
	wg.Go(func() { f.dirs, f.dirsErr = admin.New(c.Kgo).LogDirs(ctx) }) // without warnings: the findings name the silent brokers
	wg.Go(func() { f.minISR = readMinInSync(ctx, c, cluster) })
	var retention []Finding
	wg.Go(func() { retention = retentionDefaults(ctx, c, cluster.Brokers) })
	if f.quorum, f.quorumErr = c.Quorum(ctx); f.quorumErr == nil {
		f.moving, f.quorumErr = moves.ListReassignments(ctx, c)
	}
	nodes := gatherProblems(ctx, c, cluster.Brokers, controllersRequest(cluster.Brokers, f.quorum))
	f.runningBrokers, f.runningControllers = nodes.brokers, nodes.controllers
	wg.Wait()
	f.problems = slices.Concat(withoutOwnedTransactions(ctx, c, nodes.findings), retention)
	refreshCaughtUp(ctx, c, cluster)
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil, ctx.Err()
	}
	return f.judge(), nil
}

// refreshCaughtUp updates the partitions whose replicas have all come into sync meanwhile. A move that has ended between the description
// of the cluster and the list of moves would otherwise look like a missing replica. While a broker is down, asking again would be slow.
func refreshCaughtUp(ctx context.Context, c *admin.Client, cluster *admin.Cluster) {
	lacksReplica := func(p admin.Placement) bool { return len(p.InSync) < len(p.Replicas) }
	isDown := func(b admin.Broker) bool { return b.State != admin.BrokerUp }
	if !slices.ContainsFunc(cluster.Partitions, lacksReplica) || slices.ContainsFunc(cluster.Brokers, isDown) {
		return
	}
	later, err := c.Placements(ctx)
	if err != nil {
		return
	}
	caughtUp := map[model.TopicPartition]admin.Placement{}
	for _, p := range slices.DeleteFunc(later, lacksReplica) {
		caughtUp[p.TopicPartition] = p
	}
	for i, p := range cluster.Partitions {
		if now, found := caughtUp[p.TopicPartition]; found {
			cluster.Partitions[i] = now
		}
	}
}

// readMinInSync returns min.insync.replicas of the topics that lack a replica or a rack, as far as the user may read it.
func readMinInSync(ctx context.Context, c *admin.Client, cluster *admin.Cluster) map[string]int {
	layout := layoutOf(cluster.Brokers)
	lacking := slices.DeleteFunc(slices.Clone(cluster.Partitions), func(p admin.Placement) bool {
		_, crowded := layout.crowdedRack(p.Replicas)
		complete := len(p.InSync) >= len(p.Replicas) && crowded == 0
		return complete || !c.Rights.OnTopic(ctx, kadm.OpDescribeConfigs, p.Topic)
	})
	limits, _ := describeMinInSync(ctx, c, lacking) // the partitions are reported as under-replicated anyway
	return limits
}

func (f *healthFacts) judge() *Report {
	h := &Report{
		Healthy: true, ClusterID: f.cluster.ID, Controller: model.NoLeader, Voters: []int32{}, Brokers: f.cluster.Brokers,
		Partitions: len(f.cluster.Partitions), Moving: len(f.moving), Placements: f.cluster.Partitions, moves: f.moving,
		Offline: []string{}, UnderMinISR: []string{}, UnderReplicated: []string{}, Unknown: []string{}, Findings: []Finding{},
		SingleCopy: singleCopyTopics(f.cluster),
	}
	h.checkQuorum(f.quorum, f.quorumErr, f.runningControllers)
	h.checkBrokers(f.runningBrokers)
	h.checkPartitions(f)
	h.checkRacks(f)
	h.checkDisks(f.dirs, f.dirsErr)
	for _, p := range f.problems {
		h.add(p)
	}
	lists.SortStableFunc(h.Findings, causesFirst)
	h.putAddressesFirst()
	return h
}

func singleCopyTopics(cluster *admin.Cluster) []string {
	topics := []string{}
	if len(cluster.Brokers) < 3 {
		return topics
	}
	for _, p := range cluster.Partitions {
		if len(p.Replicas) == 1 {
			topics = append(topics, p.Topic)
		}
	}
	lists.Sort(topics)
	return slices.Compact(topics)
}

// putAddressesFirst handles a cluster that has answered at its bootstrap address, but at no address that it advertises. Every other
// check then fails for that reason alone, and would look like a lost quorum.
func (h *Report) putAddressesFirst() {
	if slices.ContainsFunc(h.Brokers, func(b admin.Broker) bool { return b.State == admin.BrokerUp }) {
		return
	}
	var addresses, others []Finding
	for _, f := range h.Findings {
		if f.Code == "broker-unreachable" {
			addresses = append(addresses, f)
		} else {
			others = append(others, f)
		}
	}
	copy(h.Findings, append(addresses, others...))
}

func (h *Report) report(code model.FindingCode, severity, check, format string, a ...any) {
	h.add(Finding{Code: code, Severity: severity, Check: check, Message: fmt.Sprintf(format, a...)})
}

// add completes a finding from the catalog.
func (h *Report) add(f Finding) {
	f.Remedy = findings.Remedy(f.Code)
	h.Findings = append(h.Findings, f)
	h.Healthy = h.Healthy && f.Severity != SeverityError
}

func (h *Report) reportUnchecked(code model.FindingCode, check string, err error) {
	if shards, _ := admin.FailedShards(err); len(shards) > 0 {
		err = shards[0].Err
	}
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		h.report("check-not-permitted", SeverityWarning, check, "not checked: that needs the permission to describe the cluster")
	case errors.Is(err, admin.ErrNoController):
		h.report(code, SeverityError, check, "%v", err)
	default:
		h.report(code, SeverityError, check, "the %s could not be checked: %s", check, netcause.Of(err))
	}
}

func (h *Report) checkQuorum(q *admin.Quorum, err error, running []int32) {
	if err != nil {
		h.reportUnchecked("quorum-unavailable", "quorum", err)
		return
	}
	h.Controller, h.Quorum = q.Leader, q
	for _, v := range q.Voters {
		h.Voters = append(h.Voters, v.ID)
		if !v.Responsive() {
			advice := q.SilentVoterAdvice(v.ID)
			hasNewDisk := slices.ContainsFunc(q.Standbys(), func(m admin.QuorumMember) bool { return m.ID == v.ID })
			if slices.Contains(running, v.ID) && !hasNewDisk {
				advice = "it is running, so " + runningAdvice
			}
			h.report("voter-down", SeverityError, "quorum", "voter %d does not answer the active controller; %s", v.ID, advice)
		}
	}
	if risk := q.Risk(); risk != "" {
		h.report("quorum-not-redundant", SeverityWarning, "quorum", "%s", risk)
	}
}

func (h *Report) checkBrokers(running []int32) {
	for _, b := range h.Brokers {
		runs := slices.Contains(running, b.ID)
		switch {
		case b.State == admin.BrokerUnreachable && runs:
			advice := "check the network and its advertised.listeners"
			if !b.Demoted && h.Quorum != nil {
				advice += fmt.Sprintf(", and if other clients cannot reach it either, run kbroker broker demote %d", b.ID)
			}
			h.report("broker-unreachable", SeverityError, "brokers", "broker %d does not answer at %s, although it is running; %s", b.ID, b.Address, advice)
		case b.State == admin.BrokerUnreachable:
			h.report("broker-unreachable", SeverityError, "brokers",
				"broker %d does not answer at %s; it is down, or its advertised.listeners is wrong", b.ID, b.Address)
		case b.State == admin.BrokerFenced && runs:
			h.report("broker-down", SeverityError, "brokers",
				"broker %d is running, but is fenced; %s; if consumers are stuck on it, stop it", b.ID, runningAdvice)
		case b.State == admin.BrokerFenced:
			h.report("broker-down", SeverityError, "brokers",
				"broker %d is down, still starting or cut off; %s%s", b.ID, admin.SilentNodeAdvice, h.removalAdvice(b))
		case b.State == admin.BrokerUnregistered:
			h.report("broker-removed-with-replicas", SeverityError, "brokers", "broker %d was removed but still has replicas; run kbroker broker %s", b.ID,
				h.drainAdvice(b.ID))
		}
		if b.Demoted {
			h.report("broker-demoted", SeverityWarning, "brokers",
				"broker %d is demoted and leads only where no other broker can; kbroker broker undemote %d ends that", b.ID, b.ID)
		}
		if b.Cordoned && b.State != admin.BrokerUp { // checkDisks names the directories of the others
			h.report("broker-cordoned", SeverityWarning, "brokers",
				"broker %d is cordoned and takes no new replicas; kbroker broker uncordon %d opens it", b.ID, b.ID)
		}
	}
}

func (h *Report) checkPartitions(f *healthFacts) {
	adding := map[model.TopicPartition][]int32{}
	for _, m := range f.moving {
		if !m.Queued {
			adding[m.Key()] = m.Adding
		}
	}
	for _, p := range f.cluster.Partitions {
		if p.Leader >= 0 && len(admin.SilentAmong(p.InSync, f.cluster.Broker)) > 0 {
			h.Unknown = append(h.Unknown, p.String())
		}
		switch {
		case p.Leader < 0:
			h.Offline = append(h.Offline, p.String())
		case len(p.InSync) < len(p.Replicas)-len(adding[p.TopicPartition]):
			h.UnderReplicated = append(h.UnderReplicated, p.String())
			if len(p.InSync) < f.minISR[p.Topic] {
				h.UnderMinISR = append(h.UnderMinISR, p.String())
			}
		}
	}
	reportPartitions := func(code model.FindingCode, what string, names []string) {
		if len(names) > 0 {
			h.report(code, SeverityError, "partitions", "%d %s: %s", len(names), what, admin.AbridgePartitions(names))
		}
	}
	reportPartitions("partitions-offline", "without a leader", h.Offline)
	reportPartitions("partitions-under-min-isr", "below min.insync.replicas, where writes with acks=all fail", h.UnderMinISR)
	reportPartitions("partitions-under-replicated", "under-replicated", h.UnderReplicated)
}

// A volume is low on space below lowDiskPercent, and full when it has no room for a large batch. kbroker reports no usable
// bytes for a directory that it counts as full.
const (
	lowDiskPercent = 10
	fullDiskBytes  = 1 << 20
)

func (h *Report) checkDisks(dirs []admin.LogDir, err error) {
	if err != nil {
		h.reportUnchecked("disks-not-checked", "disks", err)
	}
	for _, d := range dirs {
		if d.Cordoned { // mutant: hide-cordon
			h.report("broker-cordoned", SeverityWarning, "disks", "%s of broker %d takes no new replicas; kbroker broker uncordon %d opens it",
				d.Path, d.Broker, d.Broker)
		}
		switch {
		case d.Error != "":
			h.report("log-dir-offline", SeverityError, "disks", "%s of broker %d is offline; the broker's log has the cause", d.Path, d.Broker)
		case d.TotalBytes <= 0 || d.UsableBytes < 0:
		case d.UsableBytes < fullDiskBytes:
			h.report("disk-full", SeverityError, "disks", "%s of broker %d is full and takes no records; lower retention.ms or retention.bytes, "+
				"delete records or topics, or move partitions; a mirrored topic takes its retention from its source", d.Path, d.Broker)
		case d.UsableBytes < d.TotalBytes/100*lowDiskPercent:
			h.report("disk-space-low", SeverityWarning, "disks", "%s of broker %d has %.0f%% free", d.Path, d.Broker,
				100*float64(d.UsableBytes)/float64(d.TotalBytes))
		}
	}
}
