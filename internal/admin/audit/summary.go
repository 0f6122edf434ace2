package audit

import (
	"unicode/utf8"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// Summary is the result of auditing several partitions. Its JSON field names are released.
type Summary struct {
	Partitions int   `json:"partitions"` // that were compared
	Records    int64 `json:"records"`    // of all replicas together
	// Differences are the findings. NotListed counts further differing keys beyond the limit per partition.
	Differences []Difference    `json:"differences"`
	NotListed   int             `json:"notListed,omitempty"`
	Unread      []UnreadReplica `json:"unread"`
	// Notes are differences that healthy replicas can have too.
	Notes []Difference `json:"notes,omitempty"`
	// SplitKeys lists the topics with keys in several partitions, and those that could not be checked for them.
	SplitKeys []*SplitKeys `json:"splitKeys,omitempty"`
}

// Difference is a Finding with its partition. A key that is not UTF-8 is in KeyBase64.
type Difference struct {
	Topic     string         `json:"topic"`
	Partition int32          `json:"partition"`
	Kind      Kind           `json:"kind"`
	Key       *string        `json:"key,omitempty"`
	KeyBase64 []byte         `json:"keyBase64,omitempty"`
	Producer  *int64         `json:"producerId,omitempty"`
	Replicas  []ReplicaState `json:"replicas"`
	Blame
}

// ReplicaState is the JSON form of a Standing.
type ReplicaState struct {
	Broker int32  `json:"broker"`
	Has    Has    `json:"has"`
	Offset *int64 `json:"offset,omitempty"`
}

// UnreadReplica is a replica that could not be compared.
type UnreadReplica struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Broker    int32  `json:"broker"`
	Reason    string `json:"reason"`
}

// NewSummary returns an empty summary whose lists encode as [].
func NewSummary() Summary { return Summary{Differences: []Difference{}, Unread: []UnreadReplica{}} }

// Add merges the report of one partition.
func (t *Summary) Add(p *Partition, rep *Report) {
	t.Records += rep.Records
	t.NotListed += rep.Uncounted
	if len(p.Replicas)-len(rep.Unread) > 1 {
		t.Partitions++
	}
	if rep.Split != nil {
		t.SplitKeys = append(t.SplitKeys, rep.Split)
	}
	for i := range rep.Findings {
		t.Differences = append(t.Differences, differenceOf(p, &rep.Findings[i]))
	}
	for i := range rep.Notes {
		t.Notes = append(t.Notes, differenceOf(p, &rep.Notes[i]))
	}
	for _, broker := range lists.SortedKeys(rep.Unread) {
		t.Unread = append(t.Unread, UnreadReplica{p.Topic, p.ID, broker, rep.Unread[broker].Error()})
	}
}

func differenceOf(p *Partition, f *Finding) Difference {
	d := Difference{Topic: p.Topic, Partition: p.ID, Kind: f.Kind, Blame: f.Blame}
	d.Key, d.KeyBase64 = textOrBytes(f.Key)
	if f.Producer >= 0 {
		d.Producer = &f.Producer
	}
	for _, s := range f.Replicas {
		one := ReplicaState{Broker: s.Broker, Has: s.Has}
		if s.Offset >= 0 {
			one.Offset = &s.Offset
		}
		d.Replicas = append(d.Replicas, one)
	}
	return d
}

func textOrBytes(key []byte) (*string, []byte) {
	if key != nil && utf8.Valid(key) {
		return new(string(key)), nil
	}
	return nil, key
}
