package kafkatools

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
)

// consumerGroup is the type of group that kafka-consumer-groups handles. It stands for classic groups too.
const consumerGroup = "consumer"

// groupState fails with GROUP_ID_NOT_FOUND for a missing group and for one of another type.
func groupState(s *session, name, groupType string) (*admin.Group, error) {
	g, err := s.admin.GroupState(s.deadline(), name)
	if groupType == admin.ShareGroup && errors.Is(err, admin.ErrNoGroup) { // All share groups seem to be missing while they are turned off.
		if _, _, refusal := s.admin.ShareOffsets(s.deadline(), name); errors.Is(refusal, kerr.UnsupportedVersion) {
			return nil, refusal
		}
	}
	switch {
	case errors.Is(err, admin.ErrNoGroup):
		return nil, explained(kerr.GroupIDNotFound, "Group "+name+" not found.")
	case err == nil && strings.Replace(g.Type, "classic", consumerGroup, 1) != groupType:
		return nil, explained(kerr.GroupIDNotFound, "Group "+name+" is not a "+groupType+" group.")
	}
	return g, err
}

func describeGroups(s *session, groups []string) error {
	for _, name := range groups {
		g, err := groupState(s, name, consumerGroup)
		if s.has("all-groups") && errors.Is(err, kerr.GroupIDNotFound) { // it was deleted after the listing
			continue
		}
		if err != nil {
			return err
		}
		if g.State == "Empty" {
			s.errorf("\nConsumer group '%s' has no active members.", name)
		} else if g.State != "Stable" {
			s.errorf("\nWarning: Consumer group '%s' is rebalancing.", name)
		}
		switch {
		case s.has("members"):
			printMembers(s, g)
		case s.has("state"):
			err = printGroupState(s, g)
		default:
			err = printGroupOffsets(s, g)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func committedOffsets(s *session, group string) (map[topicPartition]kadm.Offset, error) {
	fetched, err := admin.FetchCommitted(s.deadline(), s.admin.Kadm, group)
	committed := map[topicPartition]kadm.Offset{}
	fetched.Each(func(o kadm.OffsetResponse) {
		if o.Err == nil && o.At >= 0 {
			committed[partitionOf(o.Topic, o.Partition)] = o.Offset
		}
	})
	return committed, err
}

func printGroupOffsets(s *session, g *admin.Group) error {
	committed, err := committedOffsets(s, g.Group)
	if err != nil {
		return err
	}
	owners := map[topicPartition]admin.GroupMember{}
	for tp := range committed {
		owners[tp] = admin.GroupMember{Member: "-", Host: "-", Client: "-"}
	}
	for _, m := range g.Members {
		for _, tp := range flatten(m.Assigned) {
			owners[tp] = m
		}
	}
	partitions := sortedPartitions(owners)
	if len(partitions) == 0 {
		return nil
	}
	ends, _ := s.listOffsets(partitions, admin.LatestTimestamp, false) // a partition without a leader shows dashes
	rows := mapped(partitions, func(tp topicPartition) []any {
		offset, hasOffset := committed[tp]
		end, hasEnd := ends[tp]
		m := owners[tp]
		return []any{
			g.Group, tp.Topic, tp.Partition, known(hasOffset && offset.LeaderEpoch >= 0, offset.LeaderEpoch), known(hasOffset, offset.At),
			known(hasEnd, end), known(hasOffset && hasEnd, end-offset.At), m.Member, m.Host, m.Client,
		}
	})
	s.printf("")
	s.table([]column{
		{"GROUP", 15, false}, {"TOPIC", 15, false}, {"PARTITION", 10, false}, {"LEADER-EPOCH", 15, !s.has("verbose")},
		{"CURRENT-OFFSET", 15, false},
		{"LOG-END-OFFSET", 15, false}, {"LAG", 15, false}, {"CONSUMER-ID", 15, false}, {"HOST", 15, false}, {"CLIENT-ID", 0, false},
	}, rows)
	return nil
}

// known returns a cell, or a dash if its value is not known.
func known(ok bool, cell any) any {
	if !ok {
		return "-"
	}
	return cell
}

func formatAssignment(byTopic map[string][]int32) string {
	topics := mapped(lists.SortedKeys(byTopic), func(topic string) string {
		return topic + ":" + joined(sortedSet(byTopic[topic]), ",")
	})
	return cmp.Or(strings.Join(topics, ";"), "-")
}

func printMembers(s *session, g *admin.Group) {
	target := known(g.Type == consumerGroup, g.AssignmentEpoch)
	brief, countWidth := true, 16
	if s.has("verbose") {
		brief, countWidth = false, 15
	}
	static := slices.ContainsFunc(g.Members, func(m admin.GroupMember) bool { return m.Instance != "" })
	migrating := slices.ContainsFunc(g.Members, func(m admin.GroupMember) bool { return m.Protocol != g.Members[0].Protocol })
	s.printf("")
	s.table([]column{
		{"GROUP", 15, false}, {"CONSUMER-ID", 15, false}, {"GROUP-INSTANCE-ID", 17, !static}, {"HOST", 15, false},
		{"CLIENT-ID", 15, false},
		{"#PARTITIONS", countWidth, false}, {"CURRENT-EPOCH", 15, brief}, {"CURRENT-ASSIGNMENT", 20, brief},
		{"TARGET-EPOCH", 15, brief},
		{"TARGET-ASSIGNMENT", 20, brief}, {"UPGRADED", 0, brief || !migrating},
	}, mapped(g.Members, func(m admin.GroupMember) []any {
		return []any{
			g.Group, m.Member, m.Instance, m.Host, m.Client, len(flatten(m.Assigned)), known(g.Type == "consumer", m.Epoch),
			formatAssignment(m.Assigned), target, formatAssignment(m.Target), m.Protocol == "consumer",
		}
	}))
}

func printGroupState(s *session, g *admin.Group) error {
	coordinator, err := coordinatorCell(s, g)
	if err != nil {
		return err
	}
	target, brief := known(g.Type == consumerGroup, g.AssignmentEpoch), !s.has("verbose")
	s.printf("")
	s.table([]column{
		{"GROUP", 15, false}, {"COORDINATOR (ID)", 25, false}, {"ASSIGNMENT-STRATEGY", 20, false}, {"STATE", 20, false},
		{"GROUP-EPOCH", 15, brief}, {"TARGET-ASSIGNMENT-EPOCH", 25, brief}, {"#MEMBERS", 0, false},
	}, [][]any{{g.Group, coordinator, cmp.Or(g.Assignor, "-"), g.State, known(g.Type == "consumer", g.Epoch), target,
		len(g.Members)}})
	return nil
}

func coordinatorCell(s *session, g *admin.Group) (string, error) {
	found := s.admin.GroupCoordinators(s.deadline(), g.Group)[g.Group]
	return fmt.Sprintf("%s:%d  (%d)", found.Host, found.Port, found.NodeID), found.Err
}
