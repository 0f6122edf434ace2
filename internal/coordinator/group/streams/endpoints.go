package streams

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

type (
	endpointPartitions = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint
	activePartitions   = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition
	standbyPartitions  = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition
)

// addEndpoints tells a member that joins or is out of date which endpoint serves which partitions. Applications route
// interactive queries by it. As in Kafka, the member's own entry comes last.
func (g *group) addEndpoints(h *Heartbeat, self *member, resp *kmsg.StreamsGroupHeartbeatResponse) {
	if resp.EndpointInformationEpoch = g.endpointEpoch; h.req.EndpointInformationEpoch != g.endpointEpoch {
		resp.PartitionsByUserEndpoint = []endpointPartitions{}
	} else if h.Epoch != modern.JoinEpoch {
		return
	}
	var serving []*member
	for _, m := range g.Members {
		if m.Details.endpoint.set && m != self {
			serving = append(serving, m)
		}
	}
	if lists.SortFunc(serving, func(a, b *member) int { return strings.Compare(a.ID, b.ID) }); self.Details.endpoint.set {
		serving = append(serving, self)
	}
	for _, m := range serving {
		tasks, e := taskIDs(m.Assigned), m.Details.endpoint
		entry := endpointPartitions{UserEndpoint: kmsg.Endpoint{Host: e.host, Port: e.port}, ActivePartitions: g.inputPartitions(tasks[active])}
		for _, t := range g.inputPartitions(tasks[standby]) {
			entry.StandbyPartitions = append(entry.StandbyPartitions, standbyPartitions(t))
		}
		resp.PartitionsByUserEndpoint = append(resp.PartitionsByUserEndpoint, entry)
	}
}

// inputPartitions returns the partitions that tasks read. An input topic may have fewer partitions than there are tasks.
func (g *group) inputPartitions(tasks []kmsg.TaskIDs) (out []activePartitions) {
	p := g.plan()
	for _, ids := range tasks {
		for _, topic := range p.inputs[ids.SubtopologyID] {
			if n, _ := slices.BinarySearch(ids.Partitions, p.partitions[topic]); n > 0 {
				out = append(out, activePartitions{Topic: topic, Partitions: ids.Partitions[:n]})
			}
		}
	}
	return out
}
