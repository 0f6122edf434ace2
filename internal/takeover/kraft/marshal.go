package kraft

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"reflect"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// savedState is a State as Marshal writes it, after a CRC-32 and a version byte.
type savedState struct {
	Position    Position
	ImageOffset int64
	ImageEpoch  int32
	// Image is one batch of internal/metadata.
	Image       []byte
	ACLs        []AccessControlEntry
	Unfiltered  []eligible
	Controllers []RegisterController
	Voters      []Voter
	Electorate  []int32
	ZKMigration int8
}

const savedVersion = 0

var savedSchema = describe[savedState]()

// Marshal returns the state at Applied, for Unmarshal. The bytes hold credentials. Unlike a snapshot they keep the ids of ACLs.
func (s *State) Marshal() []byte {
	saved := savedState{
		Position: s.settled, ImageOffset: s.image.Offset(), ImageEpoch: s.image.Epoch(), Image: metadata.AppendBatch(nil, slices.Collect(s.image.Records())),
		Controllers: s.Controllers(), Voters: s.voters, Electorate: s.electorate, ZKMigration: s.zkMigration,
		Unfiltered: lists.SortedFunc(maps.Values(s.unfiltered), func(a, b eligible) int {
			return cmp.Or(compareIDs(a.TopicID, b.TopicID), cmp.Compare(a.Index, b.Index))
		}),
	}
	for _, id := range lists.SortedFunc(maps.Keys(s.acls), compareIDs) {
		saved.ACLs = append(saved.ACLs, *s.acls[id])
	}
	data := savedSchema.encode([]byte{crc32.Size: savedVersion}, reflect.ValueOf(&saved).Elem(), savedVersion)
	binary.BigEndian.PutUint32(data, crc32.ChecksumIEEE(data[crc32.Size:]))
	return data
}

// Unmarshal reads what Marshal returned. Its error wraps ErrMalformed if the bytes are damaged.
func Unmarshal(data []byte) (*State, error) {
	if len(data) <= crc32.Size || binary.BigEndian.Uint32(data) != crc32.ChecksumIEEE(data[crc32.Size:]) {
		return nil, fmt.Errorf("the checksum of %d bytes is wrong: %w", len(data), ErrMalformed)
	}
	r, err := savedSchema.read(data[crc32.Size+1:], uint32(data[crc32.Size]))
	if err != nil {
		return nil, err
	}
	saved, s := r.(*savedState), NewState("")
	records, err := metadata.DecodeBatch(saved.Image)
	if err != nil {
		return nil, err
	}
	b := metadata.NewBuilder(s.image)
	if err := applyAll(b, records); err != nil {
		return nil, err
	}
	b.SetPosition(saved.ImageOffset, saved.ImageEpoch)
	s.image, _ = b.Build()
	s.read, s.settled, s.voters, s.electorate, s.zkMigration = saved.Position, saved.Position, saved.Voters, saved.Electorate, saved.ZKMigration
	for _, acl := range saved.ACLs {
		s.noteACL(&acl)
	}
	for _, e := range saved.Unfiltered {
		s.unfiltered[model.PartitionID{Topic: e.TopicID, Partition: e.Index}] = e
	}
	for _, c := range saved.Controllers {
		s.controllers[c.ControllerID] = &c
	}
	return s, nil
}
