package kafkatools

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/server/hostname"
)

var dryRun = option{"dry-run", flag, "print what would be done, and change nothing"}

func quorumTool() tool {
	return tool{
		helpSucceeds: true,
		command: command{name: "kafka-metadata-quorum", about: "Show and change the voters of the controller quorum.",
			options: []option{bootstrapServer, bootstrapController, commandConfig}},
		subcommands: []command{
			{"describe", "Print the state of the quorum.", []option{
				{"status", flag, "a summary"},
				{"replication", flag, "a row for each node"},
				{"human-readable", flag, "with --replication, ages in place of timestamps"},
			}, describeQuorum},
			{"add-controller", "Add the controller whose configuration is the file of --command-config to the voters.",
				[]option{dryRun}, addController},
			{"remove-controller", "Remove a controller from the voters.", []option{
				{"controller-id|i", integer, "its node id"},
				{"controller-directory-id|d", text, "its directory id, as describe prints it"},
				{"unregister", flag, "remove its registration too"},
				dryRun,
			}, removeController},
		},
	}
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
	q, err := s.admin.DescribeQuorum(s.deadline())
	if err != nil {
		return err
	}
	leader := cmp.Or(q.Voter(q.Leader), &admin.QuorumMember{ID: q.Leader})
	if s.has("status") {
		printQuorumStatus(s, q, leader, cluster.ClusterID)
	} else {
		printReplication(s, q, leader)
	}
	return nil
}

func printQuorumStatus(s *session, q *admin.Quorum, leader *admin.QuorumMember, clusterID string) {
	slowest := *leader
	for _, v := range q.Voters {
		if v.End < slowest.End {
			slowest = v
		}
	}
	lagMillis := int64(-1)
	if !slowest.LastCaughtUp.IsZero() {
		lagMillis = leader.LastCaughtUp.Millis() - slowest.LastCaughtUp.Millis()
	}
	line := func(label string, value any) { s.printf("%-24s%v", label+":", value) }
	line("ClusterId", clusterID)
	line("LeaderId", q.Leader)
	line("LeaderEpoch", q.Epoch)
	line("HighWatermark", q.HighWatermark)
	line("MaxFollowerLag", leader.End-slowest.End)
	line("MaxFollowerLagTimeMs", lagMillis)
	line("CurrentVoters", "["+strings.Join(mapped(q.Voters, formatQuorumMember), ", ")+"]")
	line("CurrentObservers", "["+strings.Join(mapped(q.Observers, formatQuorumMember), ", ")+"]")
}

func formatQuorumMember(m admin.QuorumMember) string {
	fields := fmt.Sprintf(`"id": %d`, m.ID)
	if !m.DirectoryID.IsZero() {
		fields += fmt.Sprintf(`, "directoryId": "%s"`, m.DirectoryID)
	}
	if len(m.Endpoints) > 0 {
		fields += `, "endpoints": [` + strings.Join(mapped(m.Endpoints, strconv.Quote), ", ") + "]"
	}
	return "{" + fields + "}"
}

func printReplication(s *session, q *admin.Quorum, leader *admin.QuorumMember) {
	when := func(t admin.Time) any {
		if t.IsZero() || !s.has("human-readable") {
			return t.Millis()
		}
		return fmt.Sprintf("%d ms ago", max(0, time.Since(t.Time).Milliseconds()))
	}
	followers := filter(q.Voters, func(m admin.QuorumMember) bool { return m.ID != q.Leader })
	s.tabTable("NodeId DirectoryId LogEndOffset Lag LastFetchTimestamp LastCaughtUpTimestamp Status",
		mapped(slices.Concat([]admin.QuorumMember{*leader}, followers, q.Observers), func(m admin.QuorumMember) []any {
			return []any{m.ID, m.DirectoryID, m.End, leader.End - m.End, when(m.LastFetch), when(m.LastCaughtUp), capitalized(m.Role)}
		}))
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
	cfg = hostname.Choose(s.ctx, hostname.Options{Config: cfg, FS: s.env.FS}).Apply(cfg)
	var endpoints []kmsg.AddRaftVoterRequestListener
	for _, l := range cfg.Node.ControllerEndpoints() {
		endpoints = append(endpoints, kmsg.AddRaftVoterRequestListener{Name: l.Name, Host: l.Host, Port: uint16(l.Port)})
	}
	added := "DRY RUN of adding"
	if !s.has("dry-run") {
		added = "Added"
		if err := s.connect("addRaftVoter"); err != nil {
			return err
		}
		if err := s.admin.AddVoterAt(s.change(), cfg.Node.ID, meta.DirectoryID, endpoints); err != nil {
			return err
		}
	}
	s.printf("%s controller %d with directory id %s and endpoints: %s", added,
		cfg.Node.ID, meta.DirectoryID, joined(cfg.Node.ControllerEndpoints(), ", "))
	return nil
}

func removeController(s *session) error {
	if err := s.require("controller-id", "controller-directory-id"); err != nil {
		return err
	}
	id, dry := s.integer("controller-id"), s.has("dry-run")
	removed, unregistered := "DRY RUN of removing", "DRY RUN of unregistering"
	directory, err := model.ParseUUID(s.value("controller-directory-id"))
	switch {
	case id < 0:
		return tersef("Invalid negative --controller-id: %d", id)
	case err != nil:
		return tersef("Failed to parse --controller-directory-id: %v", err)
	case !dry:
		removed, unregistered = "Removed", "Unregistered"
		if err := removeVoter(s, id, directory); err != nil {
			return err
		}
	}
	s.printf("%s KRaft controller %d with directory id %s", removed, id, directory)
	if s.has("unregister") && !dry {
		err = unregisterController(s, id)
	}
	if s.has("unregister") && err == nil {
		s.printf("%s KRaft controller %d", unregistered, id)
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
	return s.admin.RemoveVoterAt(s.change(), id, directory)
}
