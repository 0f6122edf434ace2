package kafkatools

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/printable"
)

func allGroupsTool() tool {
	return tool{
		command: command{"kafka-groups", "List the groups of all types.", []option{
			bootstrapServer, commandConfig,
			{"list", flag, "the only action; required"},
			{"group-type", text, "list only groups of this type: classic, consumer, share or streams"},
			{"protocol", text, "list only groups of this protocol type, such as consumer or connect"},
			{"consumer", flag, "list only consumer groups, including classic ones"},
			{"share", flag, "list only share groups"},
			{"streams", flag, "list only streams groups"},
		}, listAllGroups},
		runsBare: true, reportSyntax: reportUsage,
		report: func(s *session, e *exception) int {
			s.printf("Error while executing groups command : %s", e.message)
			s.logf("ERROR", "%v", e)
			return 1
		},
	}
}

func checkAllGroupsOptions(s *session) error {
	switch types := []string{"classic", "consumer", "share", "streams"}; {
	case !s.has("bootstrap-server"):
		return usagef("Missing required option(s) [bootstrap-server]")
	case !s.has("list"):
		return usagef("Command must include exactly one action: --list.")
	case s.has("group-type") && !slices.Contains(types, strings.ToLower(s.value("group-type"))):
		return illegalf("--group-type must be a valid group type.")
	}
	return cmp.Or(
		s.exclude("consumer", "group-type", "protocol", "share", "streams"),
		s.exclude("share", "group-type", "protocol", "streams"),
		s.exclude("streams", "group-type", "protocol"),
	)
}

func listAllGroups(s *session) error {
	if err := checkAllGroupsOptions(s); err != nil {
		return err
	}
	if err := s.connect("findAllBrokers"); err != nil {
		return err
	}
	groups, err := s.admin.Groups(s.deadline(), nil, append(s.among("share", "streams"), s.values("group-type")...))
	if err != nil {
		return err
	}
	groups = filter(groups, func(g admin.GroupSummary) bool {
		isConsumer := g.Protocol == "" || g.Protocol == "consumer"
		return g.Protocol == s.valueOr("protocol", g.Protocol) && (isConsumer || !s.has("consumer"))
	})
	rows := mapped(groups, func(g admin.GroupSummary) []any {
		return []any{printable.Escape(g.Group), capitalized(g.Type), printable.Escape(g.Protocol)}
	})
	widths := []int{20, 20, 20}
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(fmt.Sprint(cell)))
		}
	}
	format := fmt.Sprintf("%%-%ds %%-%ds %%-%ds", widths[0], widths[1], widths[2])
	s.printf(format, "GROUP", "TYPE", "PROTOCOL")
	for _, row := range rows {
		s.printf(format+" ", row...) // only the rows end in a blank
	}
	return nil
}
