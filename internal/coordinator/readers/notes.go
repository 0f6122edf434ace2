package readers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// maxNotes and maxNoteBytes bound one request, and so the size of an entry in the metadata log.
const (
	maxNotes     = 1000
	maxNoteBytes = 256 << 10
)

// writeNotes sends notes to the controller. With an error it returns those that may not have arrived.
func (s *Service) writeNotes(ctx context.Context, notes []reading.Note) (unsent, dropped []reading.Note, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for len(notes) > 0 {
		n := 0
		for size := 0; n < min(len(notes), maxNotes) && size < maxNoteBytes; n++ {
			size += len(notes[n].Name)
		}
		answer, err := s.o.Controller(ctx, &private.NoteReadersRequest{Notes: notes[:n]})
		if err != nil {
			return notes, dropped, err
		}
		resp, ok := answer.(*private.NoteReadersResponse)
		if !ok {
			return notes, dropped, fmt.Errorf("the answer is a %T", answer)
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return notes, dropped, err
		}
		for _, i := range resp.Dropped {
			if i >= 0 && int(i) < n {
				dropped = append(dropped, notes[i])
			}
		}
		notes = notes[n:]
	}
	return nil, dropped, nil
}

// flushNotes writes the notes that are due, and reports whether others wait. Those that fail wake Run again.
func (s *Service) flushNotes(ctx context.Context) (more bool) {
	nowMs := time.Now().UnixMilli()
	due, more, overflowed := s.clients.Outbox.Take(nowMs)
	unsent, dropped, err := s.writeNotes(ctx, due)
	if slices.ContainsFunc(dropped, func(n reading.Note) bool { return n.Miss.Grade == reading.Dormant }) {
		s.droppedDormantMs.Store(nowMs)
	}
	dropped = slices.DeleteFunc(dropped, func(n reading.Note) bool { return n.Miss.Grade < reading.Skipped })
	if overflowed || len(dropped) > 0 {
		s.droppedMs.Store(nowMs)
	}
	for _, n := range dropped {
		s.logSkip(s.o.Image(), n)
	}
	if err != nil {
		s.o.Logger.Debug("notes about readers were not stored", zap.Int("count", len(unsent)), zap.Error(err))
		for _, n := range unsent {
			s.clients.Outbox.Put(n)
		}
		s.loops.Sleep(ctx, minRetry, nil)
	}
	return more
}

// saveStopsTimeout is short, because the controllers may be stopping too.
const saveStopsTimeout = 500 * time.Millisecond

// SaveStops stores how far the clients have read before the broker stops. Maintenance often stops them only seconds earlier.
func (s *Service) SaveStops(ctx context.Context) {
	if !s.o.Image().Policy().Permits {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, saveStopsTimeout)
	defer cancel()
	if unsent, _, err := s.writeNotes(ctx, s.clients.UnnotedStops()); err != nil {
		s.o.Logger.Debug("the positions of readers were not stored", zap.Int("count", len(unsent)), zap.Error(err))
	}
}

// notesChanged lets the coordinators claim clients, and has the leader log the others.
func (s *Service) notesChanged(d *metadata.Delta) {
	now := time.Now()
	for _, k := range d.ReaderNotes {
		old, n := d.Old.ReaderNote(k), d.New.ReaderNote(k)
		if s.claim(n); !n.IsClient() || !s.reports(d.New, n, now.UnixMilli()) {
			continue
		}
		if n.Read.Stage == reading.Refused && old.Read.Stage != reading.Refused {
			s.missLog.Warn("a client has resumed below removed tombstones and is told to start over", clientFields(d.New, n)...)
		}
		if n.Miss != old.Miss && n.Miss.Grade >= reading.Skipped {
			s.add(func(w *news) { w.skips = append(w.skips, skip{k, now.Add(claimTime)}) })
		}
	}
}

// skip is a report about a client that is logged unless a coordinator claims it in time.
type skip struct {
	key reading.Key
	due time.Time
}

// logSkips returns the reports that are not due yet.
func (s *Service) logSkips(skips []skip) []skip {
	for img := s.o.Image(); len(skips) > 0 && !time.Now().Before(skips[0].due); skips = skips[1:] {
		s.logSkip(img, img.ReaderNote(skips[0].key))
	}
	return skips
}

func (s *Service) logSkip(img *metadata.Image, n reading.Note) {
	if n.IsClient() && n.Miss.Grade >= reading.Skipped && img.TopicByID(n.Topic) != nil {
		s.missLog.Warn("a client has resumed below removed tombstones, so its local state may have deleted keys; "+
			"kbroker compaction describe gives the remedy", append(clientFields(img, n), zap.Int64("offset", n.Miss.Offset))...)
	}
}

func clientFields(img *metadata.Image, n reading.Note) []zap.Field {
	return []zap.Field{zap.String("client_id", n.Name), zap.String("host", n.Host), zap.String("topic", img.TopicByID(n.Topic).Name),
		zap.Int32("partition", n.Partition)}
}

// Acknowledge ends the selected reports among those that Describe lists for a topic, and counts them. It leaves the groups'
// offsets alone, so they can go on. A later miss is reported again.
func (s *Service) Acknowledge(ctx context.Context, topic string, selected func(*private.Reader) bool) (int, error) {
	img := s.o.Image()
	if err := img.Policy().RequireOwnControllers("Acknowledgements"); err != nil {
		return 0, fmt.Errorf("%w: %w", err, kerr.UnsupportedVersion)
	}
	t := img.Topic(topic)
	if t == nil {
		return 0, kerr.UnknownTopicOrPartition
	}
	found, incomplete := s.Describe(ctx, &private.DescribeReadersRequest{TopicIDs: [][16]byte{t.ID}, Clients: true})
	var notes []reading.Note
	for _, r := range found {
		if ms := max(r.MissedMs, r.RefusedMs); ms != 0 && selected(&r) {
			id := model.PartitionID{Topic: t.ID, Partition: r.Partition}
			notes = append(notes, reading.Note{Key: reading.Key{PartitionID: id, Reader: r.Who()}, AcknowledgedMs: ms})
		}
	}
	unsent, dropped, err := s.writeNotes(ctx, notes)
	if err == nil && len(dropped) > 0 {
		err = fmt.Errorf("the metadata have no room for %d acknowledgements; acknowledge the groups whose offsets have expired first; "+
			"if that makes no room, follow the remedy that kbroker group describe gives: %w", len(dropped), kerr.PolicyViolation)
	}
	if err == nil && len(notes) > 0 {
		s.awaitAcknowledgement(ctx, notes[len(notes)-1])
		s.droppedMs.Store(0)
	}
	return len(notes) - len(unsent) - len(dropped), cmp.Or(err, incomplete)
}

// awaitAcknowledgement gives this broker a moment to apply a note, so that the caller's next request sees it.
func (s *Service) awaitAcknowledgement(ctx context.Context, n reading.Note) {
	for range claimTime / linger {
		if s.o.Image().ReaderNote(n.Key).AcknowledgedMs >= n.AcknowledgedMs || !s.loops.Sleep(ctx, linger, nil) {
			return
		}
	}
}
