package kafkatools

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

var dryRun = option{"dry-run", flag, "print what would be done, and change nothing"}

func quorumTool() tool {
	return tool{
		helpSucceeds: true,
		command:      command{name: "kafka-metadata-quorum", about: "Show and change the controllers that vote.", options: []option{bootstrapServer, bootstrapController, commandConfig}},
		subcommands: []command{
			{"describe", "Print the state of the quorum.", []option{
				{"status", flag, "a summary"},
				{"replication", flag, "a row for each node"},
				{"human-readable", flag, "with --replication, ages in place of timestamps"},
			}, describeQuorum},
			{"add-controller", "Give a vote to the controller whose configuration is the file of --command-config.", []option{dryRun}, addController},
			{"remove-controller", "Take a controller's vote away.", []option{
				{"controller-id|i", integer, "its node id"},
				{"controller-directory-id|d", text, "its directory id, as describe prints it"},
				{"unregister", flag, "remove its registration too"},
				dryRun,
			}, removeController},
		},
	}
}

type replicaState = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// quorumState is the answer to DescribeQuorum, with its members sorted by id.
type quorumState struct {
	kmsg.DescribeQuorumResponseTopicPartition
	leader    replicaState
	endpoints map[int32][]string
}

func (s *session) quorum(ctx context.Context) (*quorumState, error) {
	topic := kmsg.DescribeQuorumRequestTopic{Topic: model.ClusterMetadataTopic, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}
	resp, err := (&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{topic}}).RequestWith(ctx, s.target)
	if err != nil {
		return nil, err
	}
	if resp.ErrorCode != 0 || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, refusal(cmp.Or(resp.ErrorCode, kerr.UnknownServerError.Code), resp.ErrorMessage)
	}
	q := &quorumState{DescribeQuorumResponseTopicPartition: resp.Topics[0].Partitions[0], endpoints: map[int32][]string{}}
	for _, members := range [][]replicaState{q.Observers, q.CurrentVoters} {
		slices.SortStableFunc(members, func(a, b replicaState) int { return cmp.Compare(a.ReplicaID, b.ReplicaID) })
		if i := slices.IndexFunc(members, func(m replicaState) bool { return m.ReplicaID == q.LeaderID }); i >= 0 {
			q.leader = members[i]
		}
	}
	for _, n := range resp.Nodes {
		for _, l := range n.Listeners {
			q.endpoints[n.NodeID] = append(q.endpoints[n.NodeID], compactJSON(l.Name+"://"+net.JoinHostPort(l.Host, fmt.Sprint(l.Port))))
		}
	}
	return q, refusal(q.ErrorCode, q.ErrorMessage)
}

func describeQuorum(s *session) error {
	switch {
	case s.has("status") && s.has("replication"):
		return tersef("Only one of --status or --replication should be specified with describe sub-command")
	case !s.has("status") && !s.has("replication"):
		return tersef("One of --status or --replication must be specified with describe sub-command")
	case s.has("status") && s.has("human-readable"):
		return tersef("The option --human-readable is only supported along with --replication")
	}
	cluster, err := s.connectAndDescribe()
	if err != nil {
		return err
	}
	q, err := s.quorum(s.deadline())
	if err == nil && s.has("status") {
		q.printStatus(s, cluster.ClusterID)
	} else if err == nil {
		q.printReplication(s)
	}
	return err
}

func (q *quorumState) printStatus(s *session, clusterID string) {
	slowest := q.leader
	for _, v := range q.CurrentVoters {
		if v.LogEndOffset < slowest.LogEndOffset {
			slowest = v
		}
	}
	line := func(label string, value any) { s.printf("%-24s%v", label+":", value) }
	line("ClusterId", clusterID)
	line("LeaderId", q.LeaderID)
	line("LeaderEpoch", q.LeaderEpoch)
	line("HighWatermark", q.HighWatermark)
	line("MaxFollowerLag", q.leader.LogEndOffset-slowest.LogEndOffset)
	line("MaxFollowerLagTimeMs", choose(slowest.LastCaughtUpTimestamp < 0, -1, q.leader.LastCaughtUpTimestamp-slowest.LastCaughtUpTimestamp))
	line("CurrentVoters", "["+strings.Join(mapped(q.CurrentVoters, q.formatMember), ", ")+"]")
	line("CurrentObservers", "["+strings.Join(mapped(q.Observers, q.formatMember), ", ")+"]")
}

func (q *quorumState) formatMember(m replicaState) string {
	fields := fmt.Sprintf(`"id": %d`, m.ReplicaID)
	if id := model.UUID(m.ReplicaDirectoryID); !id.IsZero() {
		fields += fmt.Sprintf(`, "directoryId": "%s"`, id)
	}
	if endpoints := q.endpoints[m.ReplicaID]; len(endpoints) > 0 {
		fields += `, "endpoints": [` + strings.Join(endpoints, ", ") + "]"
	}
	return "{" + fields + "}"
}

func (q *quorumState) printReplication(s *session) {
	when := func(ms int64) any {
		return choose[any](ms >= 0 && s.has("human-readable"), fmt.Sprintf("%d ms ago", max(0, time.Now().UnixMilli()-ms)), ms)
	}
	rows := func(status string, members ...replicaState) [][]any {
		return mapped(members, func(m replicaState) []any {
			return []any{
				m.ReplicaID, model.UUID(m.ReplicaDirectoryID), m.LogEndOffset, q.leader.LogEndOffset - m.LogEndOffset,
				when(m.LastFetchTimestamp), when(m.LastCaughtUpTimestamp), status,
			}
		})
	}
	followers := filter(q.CurrentVoters, func(m replicaState) bool { return m.ReplicaID != q.LeaderID })
	s.tabTable("NodeId DirectoryId LogEndOffset Lag LastFetchTimestamp LastCaughtUpTimestamp Status",
		slices.Concat(rows("Leader", q.leader), rows("Follower", followers...), rows("Observer", q.Observers...)))
}

func addController(s *session) error {
	if !s.has("command-config") {
		return tersef("You must supply the configuration file of the controller you are adding when using add-controller.")
	}
	cfg, err := s.loadNodeConfig(s.value("command-config"))
	if err != nil {
		return err
	}
	meta, found, err := logdir.ReadMeta(s.env.FS, cfg.Node.MetadataLogDir)
	switch {
	case !cfg.Node.Controller:
		return tersef("process.roles did not contain 'controller' in configuration file. Is this a valid controller configuration file?")
	case !found:
		return cmp.Or(err, tersef("Unable to read meta.properties from %s", cfg.Node.MetadataLogDir))
	}
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = cfg.Node.ID, meta.DirectoryID
	for _, l := range cfg.Node.ControllerEndpoints() {
		req.Listeners = append(req.Listeners, kmsg.AddRaftVoterRequestListener{Name: l.Name, Host: l.Host, Port: uint16(l.Port)})
	}
	if !s.has("dry-run") {
		if err := s.connect("addRaftVoter"); err != nil {
			return err
		}
		resp, err := req.RequestWith(s.change(), s.target)
		if err != nil {
			return err
		}
		if err := refusal(resp.ErrorCode, resp.ErrorMessage); err != nil {
			return err
		}
	}
	s.printf("%s controller %d with directory id %s and endpoints: %s", choose(s.has("dry-run"), "DRY RUN of adding", "Added"),
		cfg.Node.ID, meta.DirectoryID, joined(cfg.Node.ControllerEndpoints(), ", "))
	return nil
}

func removeController(s *session) error {
	if err := s.require("controller-id", "controller-directory-id"); err != nil {
		return err
	}
	id, dry := s.integer("controller-id"), s.has("dry-run")
	directory, err := model.ParseUUID(s.value("controller-directory-id"))
	switch {
	case id < 0:
		return tersef("Invalid negative --controller-id: %d", id)
	case err != nil:
		return tersef("Failed to parse --controller-directory-id: %v", err)
	case !dry:
		if err := removeVoter(s, id, directory); err != nil {
			return err
		}
	}
	s.printf("%s KRaft controller %d with directory id %s", choose(dry, "DRY RUN of removing", "Removed"), id, directory)
	if s.has("unregister") && !dry {
		err = unregisterController(s, id)
	}
	if s.has("unregister") && err == nil {
		s.printf("%s KRaft controller %d", choose(dry, "DRY RUN of unregistering", "Unregistered"), id)
	}
	return err
}

func removeVoter(s *session, id int32, directory model.UUID) error {
	err := s.connect("removeRaftVoter")
	if err == nil && s.has("unregister") {
		err = checkUnregisterController(s)
	}
	if err != nil {
		return err
	}
	resp, err := (&kmsg.RemoveRaftVoterRequest{VoterID: id, VoterDirectoryID: directory}).RequestWith(s.change(), s.target)
	if err != nil {
		return err
	}
	return refusal(resp.ErrorCode, resp.ErrorMessage)
}
