package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"

	"github.com/kbroker/kbroker/internal/admin/balancer"
	"github.com/kbroker/kbroker/internal/base/charset"
	"github.com/kbroker/kbroker/internal/cli/command"
)

var assignmentPattern = regexp.MustCompile(`^([\w.-]+):([^=/\\]*)=(.*)$`)

// readAssignments reads the arguments of reassign start: assignments, files, or - for stdin.
func readAssignments(texts []string, stdin io.Reader) (moves []balancer.Move, err error) {
	for _, text := range texts {
		var more []balancer.Move
		switch match := assignmentPattern.FindStringSubmatch(text); {
		case match != nil:
			more, err = parseAssignment(match[1], match[2], match[3])
		case text == "-":
			text = "standard input"
			more, err = decodePlan(stdin)
		default:
			more, err = readPlan(text)
		}
		if err != nil {
			return nil, command.Usagef("%s: %v", text, err)
		}
		moves = append(moves, more...)
	}
	return moves, nil
}

func parseAssignment(topic, partitions, brokers string) (moves []balancer.Move, err error) {
	numbers, err := parseIDs("partition", partitions)
	if err != nil {
		return nil, err
	}
	to, err := parseIDs("broker id", brokers)
	for _, p := range numbers {
		moves = append(moves, balancer.Move{Topic: topic, Partition: p, To: to})
	}
	return moves, err
}

func readPlan(path string) ([]balancer.Move, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("%w; want a plan file, or an assignment such as orders:0=2,3,4", errors.Unwrap(err))
	}
	defer func() { _ = f.Close() }() // it was only read
	return decodePlan(f)
}

// decodePlan reads the JSON of kafka-reassign-partitions. It accepts a byte order mark and UTF-16, which PowerShell writes.
func decodePlan(r io.Reader) (moves []balancer.Move, err error) {
	const form = `want one JSON object such as {"partitions":[{"topic":"orders","partition":0,"replicas":[2,3,4]}]}`
	var plan struct {
		Partitions []struct {
			Topic     string
			Partition *int32
			Replicas  []int32
			LogDirs   []string `json:"log_dirs"`
		}
	}
	text, _ := charset.NewReader(r)
	decoder := json.NewDecoder(text)
	err = decoder.Decode(&plan)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		err = fmt.Errorf("unexpected %s at byte %d", mismatch.Value, mismatch.Offset)
	}
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, fmt.Errorf("%w; %s", err, form)
	case plan.Partitions == nil, decoder.More():
		return nil, errors.New(form)
	}
	for i, p := range plan.Partitions {
		switch {
		case p.Topic == "" || p.Partition == nil || len(p.Replicas) == 0:
			return nil, fmt.Errorf("entry %d lacks its topic, partition or replicas", i+1)
		case slices.ContainsFunc(p.LogDirs, func(dir string) bool { return dir != "any" }):
			return nil, fmt.Errorf("entry %d names log directories; remove log_dirs, and run kbroker logdir move afterwards", i+1)
		}
		moves = append(moves, balancer.Move{Topic: p.Topic, Partition: *p.Partition, To: p.Replicas})
	}
	return moves, nil
}
