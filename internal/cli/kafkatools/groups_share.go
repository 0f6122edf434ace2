package kafkatools

import (
	"cmp"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
)

func shareGroupsTool() tool {
	own := map[string]option{ // the empty ones do not exist for share groups
		"type": {}, "validate-regex": {}, "shift-by": {}, "by-duration": {},
		"all-groups": {"all-groups", flag, "every share group"},
		"dry-run":    {"dry-run", flag, "only print the new offsets; a reset needs this or --execute"},
		"topic":      {"topic", repeated, "a topic; for a reset also some of its partitions, as in orders:0,1"},
	}
	options := mapped(groupsTool().options, func(o option) option {
		if replaced, ok := own[o.names]; ok {
			return replaced
		}
		return o
	})
	return tool{report: reportGroups, reportSyntax: reportUsage, command: command{
		"kafka-share-groups", "Show share groups and reset their offsets.", lists.Without(options, []option{{}}), runShareGroups,
	}}
}

func checkShareGroupsOptions(s *session) error {
	if err := s.oneAction("list", "describe", "delete", "reset-offsets", "delete-offsets"); err != nil {
		return err
	}
	switch groups := s.among("group", "all-groups"); {
	case s.has("describe") && len(groups) != 1:
		return usagef("Option [describe] takes one of these options: [all-groups], [group]")
	case s.has("describe") && len(s.among("members", "offsets", "state")) > 1:
		return usagef("Option [describe] takes at most one of these options: [members], [offsets], [state]")
	case s.has("describe") && s.value("state") != "":
		return usagef("Option [describe] does not take a value for [state]")
	case s.has("delete") && len(groups) == 0:
		return usagef("Option [delete] takes the options [group] or [all-groups].")
	case s.has("delete") && len(groups) == 2:
		return usagef("Option [delete] takes either [group] or [all-groups], not both.")
	case s.has("delete-offsets") && (len(s.values("group")) != 1 || len(groups) != 1 || !s.has("topic")):
		return usagef("Option [delete-offsets] takes the following options: [group], [topic]")
	case s.has("reset-offsets") && (len(s.values("group")) != 1 || len(groups) != 1):
		return usagef("Option [reset-offsets] takes the option: [group]")
	case s.has("reset-offsets") && len(s.among("dry-run", "execute")) == 0:
		return usagef("Option [reset-offsets] takes the option: [execute] or [dry-run]")
	case s.has("reset-offsets"):
		return checkResetOptions(s)
	}
	return cmp.Or(s.exclude("topic", "delete", "list", "describe"), s.exclude("group", "list"),
		s.exclude("dry-run", "delete", "delete-offsets"))
}

func runShareGroups(s *session) error {
	states, badState := parseChoices(s.value("state"), "state", "Dead", "Empty", "Stable")
	if err := cmp.Or(checkShareGroupsOptions(s), badState); err != nil {
		return err
	}
	s.timeout = millis(int(max(1, s.longOr("timeout", 30000))))
	if err := s.connect("describeShareGroups(api=FIND_COORDINATOR)"); err != nil {
		return err
	}
	groups := sortedSet(s.values("group"))
	if s.has("list") || s.has("all-groups") {
		all, err := s.admin.Groups(s.deadline(), states, []string{admin.ShareGroup})
		if err != nil {
			return err
		}
		if s.has("list") {
			printShareGroups(s, all)
			return nil
		}
		groups = mapped(all, func(g admin.GroupSummary) string { return g.Group })
	}
	switch {
	case s.has("describe"):
		return describeShareGroups(s, groups)
	case s.has("delete"):
		return deleteShareGroups(s, groups)
	case s.has("delete-offsets"):
		deleteShareOffsets(s, groups[0])
		return nil
	}
	return resetOffsets(s, groups, admin.ShareGroup)
}

func printShareGroups(s *session, groups []admin.GroupSummary) {
	if s.has("state") {
		s.table([]column{{"GROUP", 15, false}, {"STATE", 0, false}}, mapped(groups, func(g admin.GroupSummary) []any {
			return []any{g.Group, g.State}
		}))
		return
	}
	for _, g := range groups {
		s.printf("%s", g.Group)
	}
}

func describeShareGroups(s *session, groups []string) error {
	for _, name := range groups {
		g, err := groupState(s, name, admin.ShareGroup)
		switch {
		case s.has("all-groups") && errors.Is(err, kerr.GroupIDNotFound): // it was deleted after the listing
			continue
		case err != nil:
		case s.has("members"):
			printShareMembers(s, g)
		case s.has("state"):
			err = printShareState(s, g)
		default:
			err = printShareOffsets(s, g)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func printShareOffsets(s *session, g *admin.Group) error {
	offsets, _, err := s.admin.ShareOffsets(s.deadline(), g.Group)
	if err != nil {
		return err
	}
	var rows [][]any
	for _, topic := range lists.SortedKeys(offsets) {
		for _, p := range lists.SortedKeys(offsets[topic]) {
			o := offsets[topic][p]
			if o.Err != nil {
				return o.Err
			}
			rows = append(rows, []any{g.Group, topic, p, known(o.LeaderEpoch >= 0, o.LeaderEpoch), numberOr(o.StartOffset, "-"),
				numberOr(o.Lag, "-")})
		}
	}
	if len(rows) == 0 {
		s.errorf("\nShare group '%s' has no offset information.", g.Group)
		return nil
	}
	s.printf("")
	s.table([]column{
		{"GROUP", 15, false}, {"TOPIC", 15, false}, {"PARTITION", 10, false}, {"LEADER-EPOCH", 13, !s.has("verbose")},
		{"START-OFFSET", 13, false}, {"LAG", 0, false},
	}, rows)
	return nil
}

func printShareMembers(s *session, g *admin.Group) {
	if len(g.Members) == 0 {
		s.errorf("\nShare group '%s' has no active members.", g.Group)
		return
	}
	lists.SortFunc(g.Members, func(a, b admin.GroupMember) int { return strings.Compare(a.Member, b.Member) })
	s.printf("")
	s.table([]column{
		{"GROUP", 15, false}, {"CONSUMER-ID", 15, false}, {"HOST", 15, false}, {"CLIENT-ID", 15, false}, {"#PARTITIONS", 12, false},
		{"MEMBER-EPOCH", 13, !s.has("verbose")}, {"ASSIGNMENT", 0, false},
	}, mapped(g.Members, func(m admin.GroupMember) []any {
		return []any{g.Group, m.Member, m.Host, m.Client, len(flatten(m.Assigned)), m.Epoch, formatAssignment(m.Assigned)}
	}))
}

func printShareState(s *session, g *admin.Group) error {
	coordinator, err := coordinatorCell(s, g)
	if err != nil {
		return err
	}
	if len(g.Members) == 0 {
		s.errorf("\nShare group '%s' has no active members.", g.Group)
	}
	brief := !s.has("verbose")
	s.printf("")
	s.table([]column{
		{"GROUP", 15, false}, {"COORDINATOR (ID)", 25, false}, {"STATE", 15, false}, {"GROUP-EPOCH", 12, brief},
		{"ASSIGNMENT-EPOCH", 17, brief}, {"#MEMBERS", 0, false},
	}, [][]any{{g.Group, coordinator, g.State, g.Epoch, g.AssignmentEpoch, len(g.Members)}})
	return nil
}

// deleteShareGroups checks the type of each group first, because DeleteGroups would also delete a consumer group.
func deleteShareGroups(s *session, groups []string) error {
	refused := admin.Outcomes{}
	for _, name := range groups {
		switch g, err := groupState(s, name, admin.ShareGroup); {
		case errors.Is(err, kerr.GroupIDNotFound):
			refused[name] = throw(classOf(kerr.GroupIDNotFound), "Group '%s' is not a share group.", name)
		case err != nil:
			return err
		case g.State != "Empty":
			refused[name] = throw(classOf(kerr.NonEmptyGroup), "Share group '%s' is not EMPTY.", name)
		}
	}
	deleteGroups(s, groups, admin.ShareGroup, refused)
	return nil
}

func deleteShareOffsets(s *session, group string) {
	topics := sortedSet(s.values("topic"))
	outcomes, err := s.admin.DeleteShareOffsets(s.deadline(), group, topics...)
	if err != nil {
		s.printf("\nError: %s", asException(err).message)
	}
	s.printf("")
	s.table([]column{{"TOPIC", 15, false}, {"STATUS", 0, false}}, mapped(topics, func(topic string) []any {
		if err := cmp.Or(err, outcomes[topic]); err != nil {
			return []any{topic, "Error: " + asException(err).message}
		}
		return []any{topic, "Successful"}
	}))
}
