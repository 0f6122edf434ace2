package kafkatools

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func checkResetOptions(s *session) error {
	scenarios := []string{"from-file", "to-datetime", "by-duration", "to-latest", "to-current", "to-earliest", "to-offset", "shift-by"}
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

// resetOffsets plans for all groups before it commits for any, so a wrong argument changes nothing.
func resetOffsets(s *session, groups []string) error {
	file, err := readResetFile(s)
	if err != nil {
		return err
	}
	plans := map[string]kadm.Offsets{}
	var rows [][]any
	for _, group := range groups {
		g, err := consumerGroupState(s, group)
		switch {
		case err != nil && !errors.Is(err, kerr.GroupIDNotFound):
			return err
		case err == nil && g.State != "Empty":
			s.printf("\nError: Assignments can only be reset if the group '%s' is inactive, but the current state is %s.", group, g.State)
			continue
		case s.has("from-file") && file[group] == nil:
			s.printf("\nError: No reset plan for group %s found", group)
			continue
		}
		offsets, err := planReset(s, group, file[group])
		if err != nil {
			return err
		}
		var plan kadm.Offsets
		for _, tp := range sortedPartitions(offsets) {
			plan.AddOffset(tp.Topic, tp.Partition, offsets[tp], -1)
			rows = append(rows, []any{group, tp.Topic, tp.Partition, offsets[tp]})
		}
		plans[group] = plan
	}
	for _, group := range groups {
		if s.has("execute") && len(plans[group]) > 0 {
			if err := s.admin.Kadm.CommitAllOffsets(s.deadline(), group, plans[group]); err != nil {
				return err
			}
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
	firstColumn := choose(len(s.values("group")) == 1, 1, 0)
	var b strings.Builder
	err := csv.NewWriter(&b).WriteAll(mapped(rows, func(row []any) []string {
		return mapped(row[firstColumn:], func(cell any) string { return fmt.Sprint(cell) })
	}))
	s.printf("%s", b.String())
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

// resetTimestamp returns the timestamp that the scenario looks up. Scenarios that compute offsets get the end of the log.
func resetTimestamp(s *session) (int64, error) {
	switch {
	case s.has("by-duration"):
		return millisAgo(s.value("by-duration"))
	case !s.has("to-datetime"):
		return choose(s.has("to-earliest"), earliest, latest), nil
	}
	for _, zone := range []string{"", "Z07:00", "Z0700", "Z07"} {
		if at, err := time.Parse("2006-01-02T15:04:05"+zone, s.value("to-datetime")); err == nil {
			return max(0, at.UnixMilli()), nil
		}
	}
	return 0, throw("java.text.ParseException", "Unparseable date: %q is not of the form 2026-01-31T08:00:00.000", s.value("to-datetime"))
}

func planReset(s *session, group string, file map[topicPartition]int64) (map[topicPartition]int64, error) {
	committed, err := committedOffsets(s, group)
	if err != nil {
		return nil, err
	}
	partitions := sortedPartitions(committed)
	if s.has("from-file") {
		partitions = sortedPartitions(file)
	} else if !s.has("all-topics") {
		partitions, err = namedPartitions(s)
	}
	timestamp, badTime := resetTimestamp(s)
	if err := cmp.Or(err, badTime); err != nil {
		return nil, err
	}
	offsets, err := s.offsetsAt(partitions, timestamp, false)
	if err != nil || timestamp != latest {
		return offsets, err
	}
	starts, err := s.offsetsAt(partitions, earliest, false)
	if err != nil {
		return nil, err
	}
	for _, tp := range partitions {
		start, end := starts[tp], offsets[tp]
		switch current, ok := committed[tp]; {
		case s.has("to-current") && ok:
			offsets[tp] = current.At
		case s.has("to-offset"):
			offsets[tp] = min(max(s.long("to-offset"), start), end)
		case s.has("from-file"):
			offsets[tp] = min(max(file[tp], start), end)
		case s.has("shift-by") && !ok:
			return nil, illegalf("Cannot shift offset for partition %s since there is no current offset", tp)
		case s.has("shift-by"):
			offsets[tp] = current.At + min(max(s.long("shift-by"), start-current.At), end-current.At)
		}
	}
	return offsets, nil
}
