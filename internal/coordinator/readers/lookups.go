package readers

import (
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
)

// A consumer that resumes at its group's offset looks like any other client to the partition's leader. But it may continue the
// first read of another member, and a real miss would be reported twice. So the coordinator that gave it the offset claims it.

const (
	// claimTime is how long a coordinator has for that, before the report about the client counts.
	claimTime = 3 * time.Second
	// maxLookups bounds each of the two generations of lookups.
	maxLookups = 25_000
)

// lookups remembers which offsets below compacted tombstones the clients were given. Its lock is a leaf.
type lookups struct {
	mu            sync.Mutex
	recent, older map[lookup]bool
}

type lookup struct {
	reading.Key
	offset int64
}

func (l *lookups) add(x lookup) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.recent == nil || len(l.recent) >= maxLookups {
		l.recent, l.older = map[lookup]bool{}, l.recent
	}
	l.recent[x] = true
}

func (l *lookups) has(x lookup) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.recent[x] || l.older[x]
}

// OffsetsFetched reports the answer to an OffsetFetch. s may be nil.
func (s *Service) OffsetsFetched(who reading.Reader, topics []kmsg.OffsetFetchResponseGroupTopic) {
	if s == nil {
		return
	}
	img := s.o.Image()
	for _, answer := range topics {
		t := img.Topic(answer.Topic)
		if t == nil {
			continue
		}
		removals := img.Removals(t.ID)
		for _, p := range answer.Partitions {
			if r := removals.Of(p.Partition); r != nil && p.Offset > 0 && p.Offset < r.CompactedBelow() {
				who.Name = strings.Clone(who.Name) // it may be the beginning of a much longer id
				s.lookups.add(lookup{reading.Key{PartitionID: model.PartitionID{Topic: t.ID, Partition: p.Partition}, Reader: who}, p.Offset})
			}
		}
	}
}

// claim ends the report about a client that has resumed at an offset from this broker's coordinators.
func (s *Service) claim(n reading.Note) {
	if n.Miss.Grade != reading.None && n.Miss.Grade <= reading.Skipped && s.lookups.has(lookup{n.Key, n.Miss.Offset}) {
		s.clients.Outbox.Put(reading.Note{Key: n.Key, AcknowledgedMs: n.Miss.AtMs})
	}
}
