package node

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

var descCoordinatorPartitions = prometheus.NewDesc("kbroker_coordinator_partitions",
	"Partitions of a coordinator's topic that this broker leads, by state: active, loading or failed. "+
		"While any is not active, that coordinator's counts of groups, offsets and transactional ids have no series.",
	[]string{"topic", "state"}, nil)

var descGroupBytes = prometheus.NewDesc("kbroker_group_state_bytes",
	"Estimated memory of the groups and offsets that this broker coordinates (used), and group.coordinator.max.bytes (limit).",
	[]string{"kind"}, nil)

// coordinatorState tells whether one coordinator has loaded its partitions.
type coordinatorState struct {
	topic string
	// keeps names what clients lose while a partition is not loaded.
	keeps string
	stats func() coordinator.Stats
}

// coordinatorStates shows the loads of a broker's coordinators to Prometheus and to `kbroker health`.
type coordinatorStates struct {
	nodeID int32
	all    []coordinatorState
}

func (n *Node) watchCoordinators() {
	states := coordinatorStates{n.o.Config.Node.ID, []coordinatorState{
		{model.GroupMetadataTopic, "groups", func() coordinator.Stats { return n.groups.Stats().Runtime }},
		{model.TransactionStateTopic, "transactional ids", func() coordinator.Stats { return n.txns.Stats().Runtime }},
		{model.ShareGroupStateTopic, "share partitions", n.shareStates.Stats},
	}}
	n.o.Registry.MustRegister(states)
	n.problems.add(states.problems)
}

// Describe implements prometheus.Collector.
func (coordinatorStates) Describe(ch chan<- *prometheus.Desc) { ch <- descCoordinatorPartitions }

// Collect implements prometheus.Collector.
func (s coordinatorStates) Collect(ch chan<- prometheus.Metric) {
	for _, c := range s.all {
		stats := c.stats()
		for state, n := range map[string]int{"active": stats.Active, "loading": stats.Loading, "failed": stats.Failed} {
			ch <- prometheus.MustNewConstMetric(descCoordinatorPartitions, prometheus.GaugeValue, float64(n), c.topic, state)
		}
	}
}

func (s coordinatorStates) problems() (problems []model.Problem) {
	for _, c := range s.all {
		failures := c.stats().Failures
		if len(failures) == 0 {
			continue
		}
		which := model.TopicPartition{Topic: c.topic, Partition: failures[0].Partition}.String()
		if len(failures) > 1 {
			which += fmt.Sprintf(" and %d more of that topic", len(failures)-1)
		}
		problems = append(problems, model.Problem{Check: "coordinators", Message: fmt.Sprintf(
			"broker %d cannot load %s, so the %s stored there are not served: %.500v. It keeps trying. "+
				"If the record is of a newer version, run that release on this broker; "+
				"if this copy is damaged, stop the broker, so that another replica leads",
			s.nodeID, which, c.keeps, failures[0].Err)})
	}
	return problems
}
