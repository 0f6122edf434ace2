package seglog

import (
	"fmt"
	"strings"

	"github.com/kbroker/kbroker/partition/segment"
)

// The suffix makes Apache Kafka and the releases that do not know the file remove it before they change the log.
const (
	summaryPrefix = "summary-"
	summaryFormat = summaryPrefix + "%d-%d-%d-%d-%d" + segment.DeletedSuffix
)

// Summary repeats the offsets of the manifest in the name of an empty file, so that they outlive the loss of the manifest. A name
// changes atomically and needs no sync of its own.
type Summary struct {
	Start, End, GapsBelow int64
	// Listed is the number of segments that the manifest lists, and ListedEnd the end of the last one.
	Listed, ListedEnd int64
}

// FileName returns the name of the file that holds the summary.
func (s Summary) FileName() string {
	return fmt.Sprintf(summaryFormat, s.Start, s.End, s.GapsBelow, s.Listed, s.ListedEnd)
}

// ParseSummary returns the summary in a file name, and whether it has one.
func ParseSummary(name string) (Summary, bool) {
	if !strings.HasPrefix(name, summaryPrefix) {
		return Summary{}, false
	}
	var s Summary
	_, err := fmt.Sscanf(name, summaryFormat, &s.Start, &s.End, &s.GapsBelow, &s.Listed, &s.ListedEnd)
	return s, err == nil && s.FileName() == name
}
