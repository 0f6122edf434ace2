package erasedlist

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/erasedapi"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// Log is a partition that this broker leads, in one leader epoch.
type Log interface {
	LeaderEpoch() int32
	// Offsets fails once the epoch is over.
	Offsets() (partition.Offsets, error)
	// EpochAt returns the leader epoch of the batch at an offset, or -1 if that is not on record.
	EpochAt(offset int64) int32
}

// Service is safe for concurrent use. All fields but Audit are required.
type Service struct {
	Config func() *config.Config
	// Image returns the node's newest metadata, so no replica here has erased a record that they do not list.
	Image func() *metadata.Image
	// AwaitImage returns once the broker has applied the metadata up to an offset.
	AwaitImage func(ctx context.Context, offset int64) error
	Leader     func(topic model.UUID, index int32) (Log, error)
	// CheckCopies fails unless the copies of a partition allow an erasure from an offset on. Only Handlers needs it.
	CheckCopies func(ctx context.Context, topic erasedapi.Topic, index int32, from int64) error
	// Controller sends a request in the broker's own name.
	Controller func(context.Context, kmsg.Request) (kmsg.Response, error)
	Audit      *auditlog.Log
}

// Handlers returns the operations of the ErasedRecords request.
func (s *Service) Handlers() operation.Handlers {
	h := operation.Handlers{}
	operation.Handle(h, erasedapi.Erase, operation.NoPermission, s.eraseAndAudit)
	operation.Handle(h, erasedapi.Count, operation.NoPermission, s.count)
	operation.Handle(h, erasedapi.List, operation.NoPermission, s.list)
	return h
}

func (s *Service) eraseAndAudit(ctx context.Context, who operation.Caller, e erasedapi.Erasure) (struct{}, error) {
	change, err := s.check(ctx, who, e)
	refused := err != nil
	if !refused {
		err = s.send(ctx, change)
	} else if errors.Is(err, kerr.OffsetNotAvailable) {
		return struct{}{}, err // The client polls until a transaction or a comparison has ended, and nothing has changed yet.
	}
	for _, details := range e.AuditDetails(refused) {
		s.Audit.RecordTopicChange(who.Caller, "EraseRecords", e.Name, details, protocol.CodeOf(err), protocol.MessageOf(err))
	}
	return struct{}{}, err
}

// check returns what the controller is to be asked.
func (s *Service) check(ctx context.Context, who operation.Caller, e erasedapi.Erasure) (*erasedapi.Change, error) {
	if err := e.Authorize(who.May); err != nil {
		return nil, err
	}
	img := s.Image()
	if err := img.RequireRecordErasure(); err != nil { // Apache Kafka's controller would close the connection.
		return nil, fmt.Errorf("%w: %w", err, kerr.PolicyViolation)
	}
	change := &erasedapi.Change{Erasure: e, User: who.Caller}
	ranges, err := e.ValidRanges()
	if err != nil || len(ranges) == 0 {
		return change, err
	}
	t, err := e.Find(img)
	if err != nil {
		return nil, err
	}
	log, err := s.Leader(t.ID, e.Partition)
	if err != nil {
		return nil, err
	}
	change.ID, change.LeaderEpoch = t.ID, log.LeaderEpoch()
	if err := checkRanges(log, ranges); err != nil {
		return nil, err
	}
	unlisted := t.Erased(e.Partition).Unlisted(ranges)
	if len(unlisted) == 0 { // The response to the first attempt may have been lost.
		return change, nil
	}
	if err := s.CheckCopies(ctx, change.Topic, e.Partition, unlisted[0].First); err != nil {
		// If the topic allows no erasure at all, the user should learn that before making its copies equal.
		change.Ranges = nil
		return nil, cmp.Or(s.send(ctx, change), err)
	}
	return change, nil
}

// checkRanges demands that the log has the ranges below its last stable offset, or else a request could erase records that are yet to
// be written. It accepts what the log start has passed since the client's search, because the first segment may still hold that.
func checkRanges(log Log, ranges []erased.Range) error {
	offsets, err := log.Offsets()
	switch last := ranges[len(ranges)-1].Last; {
	case err != nil:
		return err
	case last >= offsets.LogEnd:
		return fmt.Errorf("there is no offset %d, because the log ends at %d; search for the records again: %w",
			last, offsets.LogEnd, kerr.OffsetOutOfRange)
	case last >= offsets.LastStable:
		return fmt.Errorf("the records from offset %d on wait for an open transaction or for the followers; try again later: %w",
			offsets.LastStable, kerr.OffsetNotAvailable)
	}
	for _, r := range ranges {
		// Epochs never fall, so the ends speak for the whole range. Below the log start they are not on record.
		for _, offset := range []int64{min(max(r.First, offsets.LogStart), r.Last), r.Last} {
			epoch := log.EpochAt(offset)
			if plausible := epoch == model.NoEpoch && r.Epoch <= log.LeaderEpoch(); epoch != r.Epoch && !plausible {
				return fmt.Errorf("offset %d was not written in leader epoch %d, so it is another record; search for the records again: %w",
					offset, r.Epoch, kerr.OffsetOutOfRange)
			}
		}
	}
	return nil
}

// Drop has the entries below an offset replaced by a floor. The caller has found, in this leader epoch, that the log starts there
// or later and that no copy has a record below it.
func (s *Service) Drop(ctx context.Context, t *metadata.Topic, index, leaderEpoch int32, below int64) error {
	e := erasedapi.Erasure{Topic: erasedapi.Topic{Name: t.Name, ID: t.ID}, Partition: index}
	return s.send(ctx, &erasedapi.Change{Erasure: e, LeaderEpoch: leaderEpoch, DropBelow: below})
}

// send returns once this broker has applied the change, so that it serves none of the records afterwards.
func (s *Service) send(ctx context.Context, change *erasedapi.Change) error {
	arguments, err := json.Marshal(change)
	if err != nil {
		return err
	}
	req := &private.AlterErasedRequest{}
	req.Operation, req.Arguments = string(erasedapi.ApplyChange), arguments
	answer, err := s.Controller(ctx, req)
	if err != nil {
		return err
	}
	resp := answer.(*private.AlterErasedResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return fmt.Errorf("%s: %w", *cmp.Or(resp.ErrorMessage, new("the controller has refused")), err)
	}
	if len(resp.Result) == 0 {
		return nil
	}
	var offset int64
	if err := json.Unmarshal(resp.Result, &offset); err != nil {
		return err
	}
	return s.AwaitImage(ctx, offset)
}
