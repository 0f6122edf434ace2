package mirrorapi

import (
	"fmt"
	"strings"

	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
)

// The operations of the Mirror request that describe mirrors. They do not contact the source.
const (
	List     operation.Name[struct{}, []Summary]    = "list"
	Describe operation.Name[Selection, Description] = "describe"
	// Mirrored returns the mirror of each mirrored topic that the caller may describe. It needs no permission on the cluster.
	Mirrored operation.Name[struct{}, map[string]string] = "mirrored"
)

// Unknown stands for an offset, a lag or a time that is not known.
const Unknown = -1

// Summary is the state of a mirror as a whole.
type Summary struct {
	Name            string `json:"name"`
	Source          string `json:"source"`
	SourceClusterID string `json:"sourceClusterId"`
	Paused          bool   `json:"paused"`
	// SourceError is why the source cannot be read now.
	SourceError string `json:"sourceError,omitempty"`
	// These count the topics in each state.
	Following int `json:"following"`
	Stopped   int `json:"stopped"`
	Promoted  int `json:"promoted"`
}

// Description is the state of a mirror.
type Description struct {
	Summary
	// Properties have metadata.HiddenValue in place of secrets.
	Properties map[string]string `json:"properties"`
	Sync       Sync              `json:"sync"`
	Topics     []Topic           `json:"topics"`
	// HiddenTopics counts those that the caller may not describe.
	HiddenTopics int `json:"hiddenTopics,omitempty"`
}

// Sync describes the copying of topics, configs and group offsets.
type Sync struct {
	Broker int32 `json:"broker"`
	// AgeSeconds is the time since the source was last read, and OffsetsAgeSeconds since it had the copied group offsets.
	AgeSeconds        int64 `json:"ageSeconds"`
	OffsetsAgeSeconds int64 `json:"offsetsAgeSeconds"`
	Groups            int   `json:"groups"`
	// Error is why the source cannot be read.
	Error string `json:"error,omitempty"`
	// Skipped has the reason for each selected topic that is missing here, or lacks partitions or configs.
	Skipped map[string]string `json:"skipped,omitempty"`
	Link    *Link             `json:"link,omitempty"`
	Notes   []string          `json:"notes,omitempty"`
}

// Link describes the way to the source.
type Link struct {
	RoundTripMs float64 `json:"roundTripMs"`
	// SendBufferBytes is the source's socket.send.buffer.bytes, or -1 if that is left to the system. Assumed is set if the
	// mirror may not read it, and takes Kafka's default.
	SendBufferBytes int64 `json:"sendBufferBytes"`
	Assumed         bool  `json:"assumed"`
	// BytesPerSecond is about the most that one partition can be copied at. 0 is no limit.
	BytesPerSecond int64 `json:"bytesPerSecond"`
}

// Topic describes one topic of a mirror.
type Topic struct {
	Name   string               `json:"name"`
	State  metadata.MirrorState `json:"state"`
	Reason metadata.StopReason  `json:"reason,omitempty"`
	Detail string               `json:"detail,omitempty"`
	// LagRecords is the sum over the partitions, and LagSeconds the maximum. Each is Unknown if any partition's is.
	LagRecords int64       `json:"lagRecords"`
	LagSeconds int64       `json:"lagSeconds"`
	Partitions []Partition `json:"partitions"`
}

// Partition is what a leader knows about its log.
type Partition struct {
	Partition   int32 `json:"partition"`
	Leader      int32 `json:"leader"`
	LeaderEpoch int32 `json:"leaderEpoch"`
	// Start is the log start and End the high watermark. Unsettled means uncommitted records or an open transaction.
	Start     int64 `json:"start"`
	End       int64 `json:"end"`
	Unsettled bool  `json:"unsettled,omitempty"`
	// SourceEnd is the last known high watermark of the source. LagRecords counts the offsets up to it.
	SourceEnd  int64 `json:"sourceEnd"`
	LagRecords int64 `json:"lagRecords"`
	// LagSeconds is the time since the log last had everything that the source had.
	LagSeconds int64 `json:"lagSeconds"`
	// Checked is set while the log is known to continue the source's.
	Checked bool `json:"checked"`
	// Incomplete is set while the log ends below its fill end, so that a key may have an older value or none.
	Incomplete bool `json:"incomplete,omitempty"`
	// LeftOutBelow is where start.from has made the copy begin. It is 0 once the source is known to have nothing below that.
	LeftOutBelow int64 `json:"leftOutBelow,omitempty"`
	// MirroredEnd is where the copied records of a promoted partition end.
	MirroredEnd int64     `json:"mirroredEnd,omitempty"`
	Progress    *Progress `json:"progress,omitempty"`
	Waiting     *Waiting  `json:"waiting,omitempty"`
}

// Progress describes a first copy or a fill. The figures are those of its present phase.
type Progress struct {
	FirstCopy bool `json:"firstCopy"`
	// Phase is "scouting", "comparing" or "copying".
	Phase       string `json:"phase"`
	Percent     int    `json:"percent"`
	SecondsLeft int64  `json:"secondsLeft"`
}

// CauseTransaction is the cause of a wait for an open transaction in the source.
const CauseTransaction = "transaction"

// Waiting says what holds a partition up.
type Waiting struct {
	// Cause is a follow.Cause.
	Cause   string `json:"cause"`
	Detail  string `json:"detail"`
	Seconds int64  `json:"seconds"`
}

// Some joins the first few names of a list for a message.
func Some(names []string) string { return some(names, 5, ", ") }

// SomeLines puts the first few sentences of a list on indented lines.
func SomeLines(sentences []string) string { return "\n  " + some(sentences, 20, "\n  ") }

func some(items []string, most int, separator string) string {
	if len(items) <= most {
		return strings.Join(items, separator)
	}
	return fmt.Sprintf("%s%sand %d more", strings.Join(items[:most], separator), separator, len(items)-most)
}
