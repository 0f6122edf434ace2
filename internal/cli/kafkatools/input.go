package kafkatools

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/security/auth/javaregex"
)

// splitList returns the trimmed items that are not empty.
func splitList(list, separator string) []string {
	return lists.Without(mapped(strings.Split(list, separator), strings.TrimSpace), []string{""})
}

// parseIDs parses a list of broker or partition numbers.
func parseIDs(list, separator string) ([]int32, error) {
	var ids []int32
	for _, item := range splitList(list, separator) {
		id, err := strconv.ParseUint(item, 10, 31)
		if err != nil {
			return nil, throw("java.lang.NumberFormatException", "For input string: %q", item)
		}
		ids = append(ids, int32(id))
	}
	return ids, nil
}

// topicPattern returns the expression that Kafka's tools make of a topic option: commas separate alternatives, and blanks and
// surrounding quotes are dropped.
func topicPattern(value string) string {
	return strings.Trim(strings.NewReplacer(",", "|", " ", "").Replace(strings.TrimSpace(value)), `"'`)
}

// matchTopics returns the topics whose whole names match a topic option.
func matchTopics(value string, topics []string) (matching []string, err error) {
	pattern, err := javaregex.Compile(topicPattern(value))
	if err != nil {
		return nil, throw(runtimeException, "%s is an invalid regex.", topicPattern(value))
	}
	for _, topic := range topics {
		if ok, err := pattern.Matches(topic); err != nil {
			return nil, err
		} else if ok {
			matching = append(matching, topic)
		}
	}
	return matching, nil
}

// readText reads a file in any encoding that configuration files may have.
func readText(path string) (string, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return "", throw("java.io.IOException", "Unable to read file %s", path).causedBy(err)
	}
	return config.DecodeText(content)
}

// partitionsFile is the JSON document that the tools for reassignment, election and deletion share.
type partitionsFile struct {
	Version    int              `json:"version"`
	Partitions []partitionEntry `json:"partitions"`
	Topics     []partitionEntry `json:"topics,omitempty"`
}

// partitionEntry has pointers where a missing field must not be read as 0.
type partitionEntry struct {
	Topic     string   `json:"topic"`
	Partition *int32   `json:"partition"`
	Offset    *int64   `json:"offset,omitempty"`
	Replicas  []int32  `json:"replicas"`
	LogDirs   []string `json:"log_dirs"`
}

func (e partitionEntry) key() topicPartition { return partitionOf(e.Topic, *e.Partition) }

// readPartitionsFile returns the document with its partitions complete, distinct and sorted.
func readPartitionsFile(path string) (*partitionsFile, error) {
	content, err := readText(path)
	if err != nil {
		return nil, err
	}
	f := &partitionsFile{Version: 1}
	switch err := json.Unmarshal([]byte(content), f); {
	case errors.As(err, new(*json.SyntaxError)):
		return nil, throw(operationFailed, "The input string is not a valid JSON")
	case err != nil:
		return nil, throw(operationFailed, "%s: %v", path, err)
	case f.Version != 1:
		return nil, throw(operationFailed, "Not supported version field value %d", f.Version)
	case slices.ContainsFunc(f.Partitions, func(e partitionEntry) bool { return e.Topic == "" || e.Partition == nil }):
		return nil, throw(operationFailed, `%s: each partition needs the fields "topic" and "partition"`, path)
	}
	if twice := duplicates(mapped(f.Partitions, partitionEntry.key)); len(twice) > 0 {
		return nil, throw(commandFailed, "%s contains duplicate topic partitions: %s", path, joined(twice, ","))
	}
	lists.SortFunc(f.Partitions, func(a, b partitionEntry) int { return a.key().Compare(b.key()) })
	return f, nil
}

func millis(n int) time.Duration { return time.Duration(n) * time.Millisecond }

// millisAgo returns the Unix time in milliseconds that lies an ISO 8601 duration (PnDTnHnMnS) back, and at least 0.
func millisAgo(duration string) (int64, error) {
	parts := regexp.MustCompile(`(?i)^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d*)?)S)?)?$`).FindStringSubmatch(duration)
	if parts == nil || strings.Join(parts[1:], "") == "" {
		return 0, throw("java.time.format.DateTimeParseException",
			"Text cannot be parsed to a Duration: %s is not of the form PnDTnHnMnS", duration)
	}
	at := float64(time.Now().UnixMilli())
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		n, _ := strconv.ParseFloat(parts[i+1], 64) // an absent part is 0
		at -= n * float64(unit.Milliseconds())
	}
	return int64(max(0, at)), nil
}

// maxLineBytes lies above the largest request that a broker takes by default.
const maxLineBytes = 256 << 20

// inputLines scans standard input until it ends or the session is cancelled. A read cannot be interrupted, so a goroutine
// does it.
func (s *session) inputLines() *bufio.Scanner {
	r, w := io.Pipe()
	go func() {
		_, err := io.Copy(w, s.env.In)
		w.CloseWithError(err)
	}()
	ctx, cancel := context.WithCancel(s.ctx)
	context.AfterFunc(ctx, func() { r.CloseWithError(ctx.Err()) })
	s.cleanups = append(s.cleanups, cancel)
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 64<<10), maxLineBytes)
	lines.Split(javaLines())
	return lines
}

// javaLines ends a line at LF, CR or CR LF. It searches each byte once, however many reads a line takes.
func javaLines() bufio.SplitFunc {
	searched := 0
	return func(data []byte, atEOF bool) (int, []byte, error) {
		found := bytes.IndexAny(data[searched:], "\r\n")
		end := searched + found
		if found < 0 {
			end = len(data)
		}
		if len(data) == 0 || !atEOF && (found < 0 || string(data[end:]) == "\r") {
			searched = end
			return 0, nil, nil
		}
		searched = 0
		if bytes.HasPrefix(data[end:], []byte("\r\n")) {
			return end + 2, data[:end], nil
		}
		return min(len(data), end+1), data[:end], nil
	}
}
