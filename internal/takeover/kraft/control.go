package kraft

import "github.com/kbroker/kbroker/internal/base/model"

// controlTypes has the control records by the type number in their key. Each carries its version in its first field, whatever
// metadata.version is.
var controlTypes = map[uint32]*recordType{
	2: describe[LeaderChange](0),
	3: describe[SnapshotHeader](),
	4: describe[SnapshotFooter](),
	5: describe[KRaftVersion](),
	6: describe[Voters](),
}

// LeaderChange is the first record of every leader epoch.
type LeaderChange struct {
	Version                int16
	LeaderID               int32
	Voters, GrantingVoters []VoterKey
}

// VoterKey identifies a voter in a LeaderChange.
type VoterKey struct {
	ID        int32
	Directory model.UUID `since:"1"`
}

// SnapshotHeader is the first record of a snapshot. It has the time of the last record that the snapshot covers, in milliseconds.
type SnapshotHeader struct {
	Version       int16
	LastTimestamp int64
}

// SnapshotFooter is the last record of a complete snapshot.
type SnapshotFooter struct{ Version int16 }

// KRaftVersion finalizes kraft.version. A static quorum has no such record.
type KRaftVersion struct{ Version, Level int16 }

// Voters lists all voters of a dynamic quorum.
type Voters struct {
	Version int16
	Voters  []Voter
}

// Voter is a member of a dynamic quorum.
type Voter struct {
	ID int32
	// Directory is the directory.id beside the voter's log.
	Directory model.UUID
	Endpoints []VoterEndpoint
	// Supported has the levels of kraft.version that the voter can run at.
	Supported struct{ Min, Max int16 }
}

// VoterEndpoint is a listener of a voter.
type VoterEndpoint = model.KRaftEndpoint
