package handover

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/protocol/private"
)

// Voters returns the ids and addresses of KRaft's voters: the logged ones of a dynamic quorum, or else the configured ones.
func Voters(node *config.Node, logged []kraft.Voter) (voters []private.HandoverController) {
	add := func(id int32, host string, port int) {
		voters = append(voters, private.HandoverController{ID: id, Address: net.JoinHostPort(host, strconv.Itoa(port))})
	}
	if len(logged) == 0 {
		for _, v := range node.Voters {
			add(v.ID, v.Host, int(v.Port))
		}
	}
	for _, v := range logged {
		var dialled kraft.VoterEndpoint
		for i, e := range v.Endpoints {
			if i == 0 || e.Name == node.ControllerListeners[0] {
				dialled = e
			}
		}
		add(v.ID, dialled.Host, int(dialled.Port))
	}
	return voters
}

func sortedIDs(voters []private.HandoverController) (ids []int32) {
	for _, v := range voters {
		ids = append(ids, v.ID)
	}
	lists.Sort(ids)
	return ids
}

// electorate returns Status.Voters. It refuses other static voters than Apache Kafka ran with, because their majority would not
// stop KRaft (handover.H1).
func electorate(node *config.Node, directory model.UUID, log *kraft.State, state quorumState) ([]int32, error) {
	ids := sortedIDs(Voters(node, log.Voters()))
	if len(log.Voters()) > 0 {
		if !slices.ContainsFunc(log.Voters(), func(v kraft.Voter) bool { return v.ID == node.ID && v.Directory == directory }) {
			return nil, nil
		}
		return ids, nil
	}
	var used []int32
	for _, v := range state.Voters {
		used = append(used, v.ID)
	}
	if lists.Sort(used); used == nil {
		used = log.Electorate()
	}
	if used != nil && !slices.Equal(used, ids) || !slices.Contains(ids, node.ID) {
		return nil, fmt.Errorf("controller.quorum.voters names the nodes %v, but Apache Kafka ran with %v: use the configuration of its controller", ids, used)
	}
	return ids, nil
}
