package kraft

import (
	"fmt"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/record"
)

// Position is the end of a prefix of the metadata log. It also names a snapshot.
type Position = model.KRaftPosition

// State is the result of replaying a prefix of KRaft's log: the image, and what the image has no place for. It is for one
// goroutine, but its images may be shared. After an error it must be dropped.
type State struct {
	image *metadata.Image
	// read is the end of what was read. settled is the same, or the beginning of an open transaction.
	read, settled Position
	inTransaction bool
	held          []located

	// KRaft removes an ACL by id, and it may hold one ACL under several ids.
	acls      map[model.UUID]*AccessControlEntry
	aclCopies map[metadata.ACL]int
	// unfiltered has the partitions whose ELR names a broker that is no replica.
	unfiltered map[model.PartitionID]eligible

	controllers map[int32]*RegisterController
	voters      []Voter
	electorate  []int32
	zkMigration int8
}

// located is a record with its offset.
type located struct {
	record Record
	offset int64
}

// NewState returns the state before the first record. KRaft's log does not name its cluster, so the caller does.
func NewState(clusterID string) *State {
	b := metadata.NewBuilder(metadata.Empty())
	b.SetUnderKRaft()
	_ = b.Apply(&metadata.ClusterRecord{ClusterID: clusterID}) // an empty id leaves the image without one
	img, _ := b.Build()
	return &State{
		image: img, acls: map[model.UUID]*AccessControlEntry{}, aclCopies: map[metadata.ACL]int{}, controllers: map[int32]*RegisterController{},
		unfiltered: map[model.PartitionID]eligible{},
	}
}

// Image returns the newest image. Its offset does not move with batches that change nothing.
func (s *State) Image() *metadata.Image { return s.image }

// Position returns the end of what was read, where the next Fetch begins.
func (s *State) Position() Position { return s.read }

// Applied returns the end of what the image reflects. It is before Position only while a metadata transaction is open.
func (s *State) Applied() Position { return s.settled }

// Voters returns the voters of a dynamic quorum, and nil for a static one. The slice must not be modified.
func (s *State) Voters() []Voter { return s.voters }

// Electorate returns the sorted ids of the voters at the last election. It is nil if no election followed the snapshot.
func (s *State) Electorate() []int32 { return s.electorate }

// Controllers returns the registered controllers by id. They include those that have stopped or do not vote.
func (s *State) Controllers() (controllers []RegisterController) {
	for _, id := range lists.SortedKeys(s.controllers) {
		controllers = append(controllers, *s.controllers[id])
	}
	return controllers
}

// Apply replays the next batch of the log. Records before Position are skipped, and a gap is an error. The delta is nil if the
// image stays the same. An error names the offset and wraps ErrUnknown, ErrMalformed or metadata.ErrMismatch.
func (s *State) Apply(b record.Batch) (*metadata.Delta, error) {
	if b.NextOffset() <= s.read.EndOffset {
		return nil, nil
	}
	if b.BaseOffset() > s.read.EndOffset || b.LeaderEpoch() < s.read.Epoch {
		return nil, fmt.Errorf("offset %d of epoch %d does not continue a log that ends before offset %d in epoch %d: %w",
			b.BaseOffset(), b.LeaderEpoch(), s.read.EndOffset, s.read.Epoch, metadata.ErrMismatch)
	}
	records, err := DecodeBatch(b)
	if err != nil {
		return nil, err
	}
	t := translator{State: s}
	for _, r := range records[s.read.EndOffset-b.BaseOffset():] {
		if err := t.step(located{r, s.read.EndOffset}); err != nil {
			return nil, err
		}
		s.read = Position{EndOffset: s.read.EndOffset + 1, Epoch: b.LeaderEpoch()}
		if !s.inTransaction {
			s.settled = s.read
		}
	}
	return t.finish()
}

// step translates a record, or holds it back until its transaction ends (kraft.K3). Control records belong to no transaction.
func (t *translator) step(l located) error {
	switch l.record.(type) {
	case *BeginTransaction:
		if t.inTransaction {
			return l.blame(fmt.Errorf("another transaction is open: %w", metadata.ErrMismatch))
		}
		t.inTransaction = true
	case *EndTransaction:
		return t.endTransaction(l, t.held)
	case *AbortTransaction:
		return t.endTransaction(l, nil)
	default:
		if !t.inTransaction || typeOf(l.record).control {
			return l.blame(t.translate(l.record))
		}
		t.held = append(t.held, l)
	}
	return nil
}

func (t *translator) endTransaction(end located, committed []located) error {
	if !t.inTransaction {
		return end.blame(fmt.Errorf("no transaction is open: %w", metadata.ErrMismatch))
	}
	t.inTransaction, t.held = false, nil
	for _, l := range committed {
		if err := t.step(l); err != nil {
			return err
		}
	}
	return nil
}

// blame adds the record's offset and name to an error. Nil stays nil.
func (l located) blame(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("offset %d: %s: %w", l.offset, typeOf(l.record).name, err)
}
