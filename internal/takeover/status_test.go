package takeover

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/health"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// healthy returns three combined nodes of Apache Kafka 4.0 with one topic. Node 1 is the active controller.
func healthy() *Survey {
	all := []int32{1, 2, 3}
	s := &Survey{
		health: &health.Report{
			ClusterID: "c", Controller: 1, Voters: all, Quorum: &admin.Quorum{Leader: 1}, Partitions: 1, Offline: []string{}, UnderReplicated: []string{},
			Placements: []admin.Placement{{TopicPartition: model.TopicPartition{Topic: "t"}, Leader: 1, Replicas: all, InSync: all}},
		},
		handover: &admin.Handover{Phase: admin.PhaseKafka}, software: map[int32]admin.Software{},
		static: map[int32]map[string]string{}, dynamic: map[metadata.ConfigResource]map[string]string{}, minISR: map[string]int{"t": 2},
	}
	finalized := map[string]int16{"metadata.version": 21}
	for _, id := range all {
		s.health.Brokers = append(s.health.Brokers, admin.Broker{ID: id, State: admin.BrokerUp, Replicas: 1})
		s.health.Quorum.Voters = append(s.health.Quorum.Voters, admin.QuorumMember{ID: id})
		s.software[id] = admin.Software{Kafka: true, Supported: map[string]int16{"metadata.version": 25}, Finalized: finalized}
		s.static[id] = map[string]string{"node.id": fmt.Sprint(id)}
	}
	return s
}

func (s *Survey) replace(ids ...int32) *Survey {
	for _, id := range ids {
		s.software[id] = admin.Software{Supported: map[string]int16{"kbroker.version": 1}, Finalized: s.software[id].Finalized}
	}
	return s
}

// handOver replaces all brokers and gives the controllers their states.
func (s *Survey) handOver(phase, states string) *Survey {
	s.replace(1, 2, 3).handover.Phase = phase
	for i, state := range strings.Fields(states) {
		s.handover.Controllers = append(s.handover.Controllers, admin.HandoverController{ID: int32(i + 1), State: state})
	}
	return s
}

func (s *Survey) find(severity, check, message string) {
	s.health.Findings = append(s.health.Findings, health.Finding{Severity: severity, Check: check, Message: message})
	if check == "quorum" {
		s.health.Quorum = nil
	}
}

func TestStatusNamesTheNextStep(t *testing.T) {
	for _, c := range []struct {
		name, want string
		change     func(*Survey)
	}{
		{"the active controller is spared", "kafka split 2", func(*Survey) {}},
		{"the smallest broker is first", "kafka split 3", func(s *Survey) { s.health.Brokers[2].Replicas = 0 }},
		{"separate controllers", "kafka replace-broker 1", func(s *Survey) { s.health.Voters, s.health.Controller = []int32{9}, 9 }},
		{"the last broker", "brokers split 1", func(s *Survey) { s.replace(2, 3) }},
		{"a warning", "kafka split 2", func(s *Survey) { s.find("warning", "disks", "low") }},
		{"a replica is behind", "brokers wait -1 behind", func(s *Survey) { s.replace(2).find("error", "partitions", "behind") }},
		{"the last Kafka broker is down", "brokers wait -1 down", func(s *Survey) { delete(s.replace(2, 3).software, 1); s.find("error", "brokers", "down") }},
		{"a voter has just stopped", "kafka wait -1 controller 3 does not", func(s *Survey) { s.health.Quorum.Voters[2].SilentMillis = 3000 }},
		{"a voter catches up", "kafka wait -1 controller 3 does not", func(s *Survey) { s.health.Quorum.Voters[2].Lag = 5000 }},
		{"a half was not started", "brokers wait -1 controller 2 does not", func(s *Survey) { s.handOver("kafka", "kafka down kafka") }},
		{"the quorum is hidden", "kafka wait -1 quorum: not checked", func(s *Survey) { s.find("warning", "quorum", "not checked") }},
		{"a question is open", "kafka wait -1 open", func(s *Survey) { s.unknown = []string{"open"} }},
		{"a reassignment", "kafka wait -1 replicas are being", func(s *Survey) { s.health.Moving = 1 }},
		{"all brokers", "brokers approve -1", func(s *Survey) { s.replace(1, 2, 3) }},
		{"the handover is refused", "brokers wait -1 no", func(s *Survey) { s.replace(1, 2, 3).handover.Obstacle = "no" }},
		{"one controller waits", "controllers replace-controller 1", func(s *Survey) {
			s.handOver("approved", "kafka waiting sealed kafka kafka").health.Quorum.Voters[1].SilentMillis = -1
		}},
		{"a controller is down", "controllers wait -1 start kbroker on controller 2", func(s *Survey) { s.handOver("approved", "kafka down kafka") }},
		{"a majority waits", "controllers wait -1 wait for", func(s *Survey) { s.handOver("approved", "kafka waiting waiting") }},
		{"half of an even quorum", "controllers replace-controller 2", func(s *Survey) { s.handOver("approved", "waiting kafka").find("error", "quorum", "none") }},
		{"the last controller", "controllers replace-controller 3", func(s *Survey) {
			s.handOver("moved", "kbroker kbroker kafka").health.Quorum.Voters[2].SilentMillis = -1
		}},
		{"done", "done none -1", func(s *Survey) { s.handOver("done", "kbroker kbroker kbroker") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := healthy()
			c.change(s)
			st := s.Status()
			require.Regexp(t, "^"+c.want, fmt.Sprintln(st.Phase, st.Next.Action, st.Next.Node, strings.Join(st.WaitingFor, "|")))
			require.Equal(t, st.Next.Action != ActionWait, st.Ready)
			encoded, err := json.Marshal([]any{st, s.Check(nil)})
			require.NoError(t, err)
			require.NotContains(t, string(encoded), "null")
		})
	}
}
