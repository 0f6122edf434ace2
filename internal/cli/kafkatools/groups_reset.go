package kafkatools

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
)

func checkResetOptions(s *session) error {
	scenarios := []string{"from-file", "to-datetime", "by-duration", "to-latest", "to-current", "to-earliest", "to-offset",
		"shift-by"}
	scenarios = filter(scenarios, func(name string) bool {
		return slices.ContainsFunc(s.tool.options, func(o option) bool { return o.names == name })
	})
	given := s.among(scenarios...)
	switch {
	case s.has("dry-run") && s.has("execute"):
		return usagef("Option [reset-offsets] only accepts one of [execute] and [dry-run]")
	case len(s.among("all-topics", "topic", "from-file")) == 0:
		return usagef("One of the reset scopes should be defined: --all-topics, --topic.")
	case len(given) == 0:
		return usagef("Option '[reset-offsets]' requires one of the following scenarios: [[%s]]", strings.Join(scenarios, "], ["))
	}
	return s.exclude(given[0], given[1:]...)
}

// resetOffsets plans for all groups before it commits for any, so a wrong argument changes nothing. groupType is the type of a
// group that does not exist yet.
func resetOffsets(s *session, groups []string, groupType string) error {
	file, err := readResetFile(s)
	if err != nil {
		return err
	}
	plans := map[string][]admin.OffsetMove{}
	var rows [][]any
	for _, group := range groups {
		g, err := groupState(s, group, groupType)
		switch {
		case err != nil && !errors.Is(err, kerr.GroupIDNotFound):
			return err
		case err == nil && g.State != "Empty" && groupType == admin.ShareGroup:
			return illegalf("Share group '%s' is not empty.", group)
		case err == nil && g.State != "Empty":
			s.printf("\nError: Assignments can only be reset if the group '%s' is inactive, but the current state is %s.", group, g.State)
			continue
		case s.has("from-file") && file[group] == nil:
			s.printf("\nError: No reset plan for group %s found", group)
			continue
		}
		if plans[group], err = planReset(s, group, groupType, file[group]); err != nil {
			return err
		}
		for _, m := range plans[group] {
			rows = append(rows, []any{group, m.Topic, m.Partition, m.To})
		}
	}
	for _, group := range groups {
		if !s.has("execute") {
			break
		}
		if err := s.admin.ResetOffsets(s.deadline(), &admin.Group{Group: group, Type: groupType}, plans[group]); err != nil {
			if errors.As(err, new(*admin.Refusal)) { // It has the broker's message.
				return err
			}
			return cmp.Or(errors.Unwrap(err), err) // Kafka's tools do not name the group
		}
	}
	return printReset(s, rows)
}

func printReset(s *session, rows [][]any) error {
	if !s.has("export") {
		s.printf("")
		s.table([]column{{"GROUP", 15, false}, {"TOPIC", 15, false}, {"PARTITION", 10, false}, {"NEW-OFFSET", 0, false}}, rows)
		return nil
	}
	firstColumn := 0
	if len(s.values("group")) == 1 {
		firstColumn = 1
	}
	var b strings.Builder
	err := csv.NewWriter(&b).WriteAll(mapped(rows, func(row []any) []string {
		return mapped(row[firstColumn:], func(cell any) string { return fmt.Sprint(cell) })
	}))
	s.printf("%s", lines(b.String()))
	return err
}

// readResetFile returns the offsets of --from-file by group. Rows may omit the group if the command names only one.
func readResetFile(s *session) (map[string]map[topicPartition]int64, error) {
	plans := map[string]map[topicPartition]int64{}
	if !s.has("from-file") {
		return plans, nil
	}
	content, err := readText(s.value("from-file"))
	if err != nil {
		return nil, err
	}
	rows, err := csv.NewReader(strings.NewReader(strings.TrimSpace(content))).ReadAll()
	if err != nil {
		return nil, illegalf("%s: %v", s.value("from-file"), err)
	}
	for i, row := range rows {
		malformed := illegalf("Row %d of %s is not GROUP,TOPIC,PARTITION,OFFSET", i+1, s.value("from-file"))
		if len(row) == 3 {
			row = append(s.values("group"), row...)
		}
		if len(row) != 4 {
			return nil, malformed
		}
		partition, badPartition := strconv.ParseInt(strings.TrimSpace(row[2]), 10, 32)
		offset, badOffset := strconv.ParseInt(strings.TrimSpace(row[3]), 10, 64)
		if badPartition != nil || badOffset != nil {
			return nil, malformed
		}
		if plans[row[0]] == nil {
			plans[row[0]] = map[topicPartition]int64{}
		}
		plans[row[0]][partitionOf(strings.TrimSpace(row[1]), int32(partition))] = offset
	}
	return plans, nil
}

// resetRule reads the scenario of the command line.
func resetRule(s *session, file map[topicPartition]int64) (admin.Reset, error) {
	r := admin.Reset{Offset: s.long("to-offset"), Shift: s.long("shift-by"), Offsets: file}
	for name, kind := range map[string]admin.ResetKind{
		"to-earliest": admin.ResetToEarliest, "to-latest": admin.ResetToLatest, "to-current": admin.ResetToCurrent,
		"to-offset": admin.ResetToOffset, "from-file": admin.ResetToOffsets, "shift-by": admin.ResetByShift,
		"by-duration": admin.ResetToTime, "to-datetime": admin.ResetToTime,
	} {
		if s.has(name) {
			r.Kind = kind
		}
	}
	switch {
	case s.has("by-duration"):
		at, err := millisAgo(s.value("by-duration"))
		r.Time = time.UnixMilli(at)
		return r, err
	case !s.has("to-datetime"):
		return r, nil
	}
	for _, zone := range []string{"", "Z07:00", "Z0700", "Z07"} {
		if at, err := time.Parse("2006-01-02T15:04:05"+zone, s.value("to-datetime")); err == nil {
			r.Time = at
			return r, nil
		}
	}
	return r, throw("java.text.ParseException", "Unparseable date: %q is not of the form 2026-01-31T08:00:00.000",
		s.value("to-datetime"))
}

func planReset(s *session, group, groupType string, file map[topicPartition]int64) ([]admin.OffsetMove, error) {
	committed, err := s.admin.GroupOffsets(s.deadline(), group, groupType)
	if err != nil {
		return nil, err
	}
	committed.DeleteFunc(func(o kadm.OffsetResponse) bool { return o.Err != nil || o.At < 0 })
	in := committed.Partitions()
	if s.has("from-file") {
		in = admin.SetOf(sortedPartitions(file))
	} else if !s.has("all-topics") {
		named, err := namedPartitions(s)
		if err != nil {
			return nil, err
		}
		in = admin.SetOf(named)
	}
	rule, err := resetRule(s, file)
	if err != nil {
		return nil, err
	}
	moves, err := s.admin.PlanReset(s.deadline(), in, committed, rule)
	if failed, ok := errors.AsType[*admin.PartitionError](err); ok && errors.Is(err, admin.ErrNothingToShift) {
		return nil, illegalf("Cannot shift offset for partition %s since there is no current offset", failed.TopicPartition)
	}
	return moves, err
}
