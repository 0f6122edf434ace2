package kafkatools

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/printable"
)

func groupsTool() tool {
	return tool{report: reportGroups, reportSyntax: reportUsage,
		command: command{"kafka-consumer-groups", "Show consumer groups and move their offsets.", []option{
			bootstrapServer, commandConfig,
			{"list", flag, "print the names of groups"},
			{"describe", flag, "print offsets and lag, members or state"},
			{"delete", flag, "remove groups that have no members"},
			{"reset-offsets", flag, "reset the offsets of groups that have no members"},
			{"delete-offsets", flag, "remove a group's offsets of some topics"},
			{"validate-regex", text, "check a pattern for subscriptions (RE2)"},
			{"group", repeated, "a group"},
			{"all-groups", flag, "every consumer group"},
			{"topic", repeated, "a topic, or some of its partitions as in orders:0,1"},
			{"all-topics", flag, "every topic for which the group has offsets"},
			{"offsets", flag, "describe offsets and lag (default)"},
			{"members", flag, "describe the members"},
			{"state", optional, "show the state; with --list, a value selects states"},
			{"type", optional, "list the type; a value selects classic or consumer"},
			{"verbose", flag, "describe epochs and assignments too"},
			{"to-earliest", flag, "reset to the start"},
			{"to-latest", flag, "reset to the end"},
			{"to-current", flag, "reset to the committed offset"},
			{"to-offset", long, "reset to this offset"},
			{"shift-by", long, "reset by this many offsets, backwards if negative"},
			{"to-datetime", text, "reset to a time such as 2026-01-31T08:00:00.000, in UTC unless it has a zone"},
			{"by-duration", text, "reset to a time this long ago, such as PT1H30M"},
			{"from-file", text, "reset to the offsets in a file made by --export"},
			{"dry-run", flag, "only print the new offsets (default)"},
			{"execute", flag, "commit the new offsets"},
			{"export", flag, "print the new offsets as CSV"},
			{"timeout", integer, "milliseconds that a request may take (default 30000)"},
		}, runGroups}}
}

// reportGroups gives exit code 0 for all but a wrong argument, as Kafka's tool does. Scripts that run under "set -e" delete and
// describe groups that may not exist.
func reportGroups(s *session, e *exception) int {
	if e.class == illegalArgument || strings.HasPrefix(e.class, "joptsimple.") {
		reportUsage(s, e)
		return 1
	}
	e = e.awaited()
	kind := strings.TrimSuffix(strings.TrimPrefix(s.tool.name, "kafka-"), "-groups")
	s.printf("\nError: Executing %s group command failed due to %s", kind, e.message)
	s.errorf("%s", e.trace())
	return 0
}

func checkGroupsOptions(s *session) error {
	actions := []string{"list", "describe", "delete", "reset-offsets", "delete-offsets", "validate-regex"}
	if err := s.oneAction(actions...); err != nil || s.has("validate-regex") {
		return err
	}
	if s.has("reset-offsets") && len(s.among("dry-run", "execute")) == 0 {
		s.errorf("WARN: No action will be performed as the --execute option is missing. In version 5.0, this command will require either " +
			"--dry-run or --execute to be specified. You should add the --dry-run option explicitly if you are scripting this command and " +
			"want to keep the current default behavior without prompting.")
	}
	switch action := s.among(actions...)[0]; {
	case action == "delete-offsets" && (len(s.values("group")) != 1 || !s.has("topic")):
		return usagef("Option [delete-offsets] takes the following options: [topic], [group]")
	case action == "delete" && len(s.among("group", "all-groups")) != 1:
		return usagef("Option [delete] takes one of these options: [group], [all-groups]")
	case action != "list" && len(s.among("group", "all-groups")) != 1:
		return usagef("Option [%s] takes one of these options: [all-groups], [group]", action)
	case action == "describe" && len(s.among("members", "offsets", "state")) > 1:
		return usagef("Option [describe] takes at most one of these options: [members], [offsets], [state]")
	case action == "describe" && s.value("state") != "":
		return usagef("Option [describe] does not take a value for [state]")
	case action == "reset-offsets":
		return checkResetOptions(s)
	}
	return cmp.Or(s.exclude("topic", "delete", "list", "describe"), s.exclude("group", "list"),
		s.exclude("dry-run", "delete", "delete-offsets"))
}

func runGroups(s *session) error {
	if err := checkGroupsOptions(s); err != nil {
		return err
	}
	if pattern := s.value("validate-regex"); s.has("validate-regex") {
		verdict := "valid"
		if _, err := regexp.Compile(pattern); err != nil {
			verdict = "invalid: " + err.Error()
		}
		s.printf("The regular expression `%s` is %s.", pattern, verdict)
		return nil
	}
	s.timeout = millis(int(max(1, s.longOr("timeout", 30000))))
	if s.has("list") {
		return listGroups(s)
	}
	if err := s.connect("describeConsumerGroups(api=FIND_COORDINATOR)"); err != nil {
		return err
	}
	groups := sortedSet(s.values("group"))
	if s.has("all-groups") {
		all, err := consumerGroups(s, nil, nil)
		if err != nil {
			return err
		}
		groups = mapped(all, func(g admin.GroupSummary) string { return g.Group })
	}
	switch {
	case s.has("describe"):
		return describeGroups(s, groups)
	case s.has("delete"):
		deleteGroups(s, groups, consumerGroup, nil)
		return nil
	case s.has("delete-offsets"):
		return deleteOffsets(s, groups[0])
	}
	return resetOffsets(s, groups, consumerGroup)
}

// consumerGroups leaves out share groups, streams groups and the groups of other protocols, such as Connect's.
func consumerGroups(s *session, states, types []string) ([]admin.GroupSummary, error) {
	all, err := s.admin.Groups(s.deadline(), states, nil)
	return filter(all, func(g admin.GroupSummary) bool {
		return (g.Protocol == "" || g.Protocol == "consumer") && (len(types) == 0 || slices.Contains(types, capitalized(g.Type)))
	}), err
}

// parseChoices returns the items of a list in the spelling of the valid ones.
func parseChoices(list, what string, valid ...string) ([]string, error) {
	items := splitList(list, ",")
	for n, item := range items {
		i := slices.IndexFunc(valid, func(v string) bool { return strings.EqualFold(v, item) })
		if i < 0 {
			return nil, usagef("Invalid %s list '%s'. Valid %ss are: %s", what, list, strings.TrimSuffix(what, "s"),
				strings.Join(valid, ", "))
		}
		items[n] = valid[i]
	}
	return items, nil
}

func listGroups(s *session) error {
	states, badState := parseChoices(s.value("state"), "state", "Assigning", "PreparingRebalance", "Dead", "Reconciling",
		"Empty", "CompletingRebalance", "Stable")
	types, badType := parseChoices(s.value("type"), "types", "Classic", "Consumer")
	if err := cmp.Or(badState, badType); err != nil {
		return err
	}
	if err := s.connect("findAllBrokers"); err != nil {
		if asException(err).origin != fromCluster {
			return err
		}
		cause := throw(kafkaException, "Failed to find brokers to send ListGroups").from(fromCluster).causedBy(err).awaited()
		return throw(runtimeException, "%v", cause).causedBy(cause)
	}
	groups, err := consumerGroups(s, states, types)
	if err != nil {
		return err
	}
	if !s.has("state") && !s.has("type") {
		for _, g := range groups {
			s.printf("%s", g.Group)
		}
		return nil
	}
	width := 15
	for _, g := range groups {
		width = max(width, len(g.Group))
	}
	s.table([]column{{"GROUP", width + 10, false}, {"TYPE", 20, !s.has("type")}, {"STATE", 20, !s.has("state")}},
		mapped(groups, func(g admin.GroupSummary) []any { return []any{g.Group, capitalized(g.Type), g.State} }))
	return nil
}

// deleteGroups reports the groups that the caller has refused as failures, and does not delete them.
func deleteGroups(s *session, groups []string, groupType string, refused admin.Outcomes) {
	results, err := s.admin.TryDeleteGroups(s.deadline(), lists.Without(groups, lists.SortedKeys(refused))...)
	var deleted, failures []string
	for _, name := range groups {
		if result, ok := results[name]; ok && result.Err == nil {
			deleted = append(deleted, "'"+name+"'")
		} else {
			reason := explained(cmp.Or[error](refused[name], result.Err, err, kerr.UnknownServerError), result.ErrMessage)
			failures = append(failures, fmt.Sprintf("* Group '%s' could not be deleted due to: %v", name, reason))
		}
	}
	if len(failures) == 0 {
		s.printf("Deletion of requested %s groups (%s) was successful.", groupType, strings.Join(deleted, ", "))
		return
	}
	s.printf("\nError: Deletion of some %s groups failed:\n%s", groupType, joinLines(failures, "\n"))
	if len(deleted) > 0 {
		s.printf("\nThese %s groups were deleted successfully: %s", groupType, strings.Join(deleted, ", "))
	}
}

// namedPartitions resolves the values of --topic. All topics and partitions must exist.
func namedPartitions(s *session) ([]topicPartition, error) {
	named := map[topicPartition][]int32{}
	for _, value := range s.values("topic") {
		topic, list, hasList := strings.Cut(value, ":")
		numbers, err := parseIDs(list, ",")
		if err != nil || hasList && len(numbers) == 0 {
			return nil, illegalf("Invalid partition '%s' specified in topic arg '%s'", list, value)
		}
		all, err := s.replicasOf(topic)
		if err != nil {
			return nil, asException(err).from(fromTool)
		}
		if !hasList {
			maps.Copy(named, all)
		}
		for _, n := range numbers {
			tp := partitionOf(topic, n)
			if named[tp] = all[tp]; all[tp] == nil {
				return nil, throw(classOf(kerr.UnknownTopicOrPartition), `The partitions "%s" do not exist`, tp)
			}
		}
	}
	return sortedPartitions(named), nil
}

func deleteOffsets(s *session, group string) error {
	partitions, err := namedPartitions(s)
	if err != nil {
		return err
	}
	results, refused := s.admin.DeleteCommitted(s.deadline(), group, admin.SetOf(partitions))
	summary := printable.Sprintf("Request succeeded for deleting offsets from group %s.", group)
	var rows [][]any
	for _, tp := range partitions {
		status := "Successful"
		if err := cmp.Or(refused, results[tp.Topic][tp.Partition]); err != nil {
			status = "Error: " + asException(err).Error()
			summary = "\nError: Encountered some partition-level error, see the follow-up details."
		}
		rows = append(rows, []any{tp.Topic, tp.Partition, status})
	}
	if refused != nil {
		summary = "\nError: " + asException(refused).message
	}
	s.printf("%s\n", lines(summary))
	s.table([]column{{"TOPIC", 15, false}, {"PARTITION", 10, false}, {"STATUS", 15, false}}, rows)
	return nil
}
