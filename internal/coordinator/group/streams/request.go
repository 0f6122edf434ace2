package streams

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// Heartbeat is a valid StreamsGroupHeartbeat request.
type Heartbeat struct {
	modern.Heartbeat
	req *kmsg.StreamsGroupHeartbeatRequest
	// topology is set exactly when the member joins.
	topology *topology
	// owned is nil if the request does not list the member's tasks.
	owned []replica
}

// NewHeartbeat validates and prepares a request, and keeps parts of it. It needs no shard. Errors wrap a *kerr.Error.
func NewHeartbeat(caller identity.Caller, req *kmsg.StreamsGroupHeartbeatRequest) (*Heartbeat, error) {
	h := &Heartbeat{req: req, topology: (*topology)(req.Topology), Heartbeat: modern.Heartbeat{Caller: caller, Group: req.Group,
		MemberID: req.MemberID, Epoch: req.MemberEpoch, InstanceID: req.InstanceID, Rack: req.RackID, RebalanceMs: req.RebalanceTimeoutMillis}}
	switch err, joins := cmp.Or(h.Validate(), h.checkSubtopologyIDs(), h.readTasks()), h.Epoch == modern.JoinEpoch; {
	case err != nil:
		return nil, err
	case joins && h.topology == nil:
		return nil, coordinator.Refuse(kerr.InvalidRequest, "Topology must be non-null when (re-)joining.")
	case joins && h.topology.entries() > maxTopologyEntries:
		return nil, invalidTopology("The topology has more than %d subtopologies, topics, topic configs and copartition entries "+
			"together. Split the application.", maxTopologyEntries)
	case joins:
		h.topology.sort()
		return h, h.topology.validate()
	case h.topology != nil:
		return nil, coordinator.Refuse(kerr.InvalidRequest, "Topology can only be provided when (re-)joining.")
	}
	return h, nil
}

// maxSubtopologyID is the length in bytes of the longest id. A request names an id once, but the shard hashes it for each task.
// Kafka Streams uses small numbers.
const maxSubtopologyID = 255

func (h *Heartbeat) checkSubtopologyIDs() error {
	longest := 0
	for _, s := range modern.Or(h.topology, topology{}).Subtopologies {
		longest = max(longest, len(s.SubtopologyID))
	}
	for _, ids := range slices.Concat(h.req.ActiveTasks, h.req.StandbyTasks, h.req.WarmupTasks) {
		longest = max(longest, len(ids.SubtopologyID))
	}
	for _, o := range slices.Concat(h.req.TaskOffsets, h.req.TaskEndOffsets) {
		longest = max(longest, len(o.SubtopologyID))
	}
	if longest > maxSubtopologyID {
		return coordinator.Refuse(kerr.InvalidRequest, "SubtopologyId can't be longer than %d bytes.", maxSubtopologyID)
	}
	return nil
}

func (h *Heartbeat) readTasks() error {
	if h.req.ActiveTasks != nil {
		h.owned = []replica{}
	}
	for r, list := range [roles][]kmsg.TaskIDs{h.req.ActiveTasks, h.req.StandbyTasks, h.req.WarmupTasks} {
		switch {
		case h.Epoch == modern.JoinEpoch && (list == nil || len(list) > 0):
			return coordinator.Refuse(kerr.InvalidRequest, "%sTasks must be empty when (re-)joining.", [roles]string{"Active", "Standby", "Warmup"}[r])
		case (list == nil) != (h.owned == nil):
			return coordinator.Refuse(kerr.InvalidRequest, "If one task-type is non-null, all must be non-null.")
		}
		for _, ids := range list {
			if len(h.owned)+len(ids.Partitions) > int(roles)*maxTasks {
				return coordinator.Refuse(kerr.InvalidRequest, "The request lists more tasks than a group can have.")
			}
			for _, partition := range ids.Partitions {
				h.owned = append(h.owned, role(r).of(ids.SubtopologyID, partition))
			}
		}
	}
	return nil
}

// update puts the request's values into a member's details.
func (h *Heartbeat) update(d *details) {
	d.process = modern.Or(h.req.ProcessID, d.process)
	if h.topology != nil {
		d.topologyEpoch = h.topology.Epoch
	}
	if e := h.req.UserEndpoint; e != nil {
		d.endpoint = endpoint{true, e.Host, e.Port}
	}
	if h.req.ClientTags != nil {
		tags := make([]pair, len(h.req.ClientTags))
		for i, tag := range h.req.ClientTags {
			tags[i] = pair(tag)
		}
		d.tags = newPairs(tags)
	}
}
