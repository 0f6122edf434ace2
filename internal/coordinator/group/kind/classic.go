package kind

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator"
)

// This file holds the parts of the classic protocol that other kinds need, to convert groups and to host classic members.

const (
	// ConsumerProtocolType is the protocol type of groups whose member metadata are topic subscriptions.
	ConsumerProtocolType = "consumer"
	// ClassicRecordType is the type of the record that stores a classic group.
	ClassicRecordType int16 = 2
	// MemberIDRequiredVersion is the first version of JoinGroup in which a new member must join again with its id (KIP-394).
	MemberIDRequiredVersion = 4
)

// Protocol is an assignment strategy that a member supports, with the member's input to it.
type Protocol struct {
	Name     string
	Metadata []byte
}

// Protocols lists a member's protocols, the preferred one first. Names are unique.
type Protocols []Protocol

// ProtocolsOf returns the protocols of a request, without repeated names. It copies the metadata, which would keep the whole
// request in memory.
func ProtocolsOf(req *kmsg.JoinGroupRequest) Protocols {
	out := make(Protocols, 0, len(req.Protocols))
	seen := make(map[string]struct{}, len(req.Protocols))
	for _, p := range req.Protocols {
		if _, again := seen[p.Name]; !again {
			seen[p.Name] = struct{}{}
			out = append(out, Protocol{strings.Clone(p.Name), bytes.Clone(p.Metadata)})
		}
	}
	return out
}

// Metadata returns the metadata of the named protocol, or nil.
func (ps Protocols) Metadata(name string) []byte {
	for _, p := range ps {
		if p.Name == name {
			return p.Metadata
		}
	}
	return nil
}

// Equal compares names, metadata and order.
func (ps Protocols) Equal(other Protocols) bool {
	return slices.EqualFunc(ps, other, func(a, b Protocol) bool { return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata) })
}

// ClassicGroup is a snapshot of a classic group.
type ClassicGroup struct {
	ID, ProtocolType string
	// Protocol is nil until a generation has members.
	Protocol   *string
	Generation int32
	Leader     string
	// SinceMs is the Unix time of the last change of state, or NoTimestamp.
	SinceMs int64
	Members []ClassicMember
	// Deadlines is for a Conversion. It is not stored.
	Deadlines map[string]time.Time
}

// ClassicMember is a member of a ClassicGroup.
type ClassicMember struct {
	ID, ClientID, ClientHost string
	InstanceID               *string
	RebalanceMs, SessionMs   int32
	Protocols                Protocols
	Assignment               []byte
}

// Record encodes the group. A group with members must have a protocol.
func (g *ClassicGroup) Record(versions ValueVersions) coordinator.Record {
	v := kmsg.GroupMetadataValue{Version: max(versions.Group, g.lowestVersion()), ProtocolType: g.ProtocolType, Generation: g.Generation,
		Protocol: g.Protocol, CurrentStateTimestamp: g.SinceMs}
	if g.Leader != "" {
		v.Leader = &g.Leader
	}
	for _, m := range g.Members {
		v.Members = append(v.Members, kmsg.GroupMetadataValueMember{
			MemberID: m.ID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost,
			RebalanceTimeoutMillis: m.RebalanceMs, SessionTimeoutMillis: m.SessionMs,
			Subscription: m.Protocols.Metadata(*g.Protocol), Assignment: m.Assignment,
		})
	}
	return coordinator.Record{Key: ClassicTombstone(g.ID).Key, Value: v.AppendTo(nil)}
}

// ClassicTombstone returns the record that deletes a classic group.
func ClassicTombstone(id string) coordinator.Record {
	key := kmsg.GroupMetadataKey{Version: ClassicRecordType, Group: id}
	return coordinator.Record{Key: key.AppendTo(nil)}
}

// JoinError returns the response to a JoinGroup that failed.
func JoinError(err *kerr.Error, memberID string) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	r.ErrorCode, r.Generation, r.MemberID = err.Code, -1, memberID
	return r
}

// SyncError returns the response to a SyncGroup that failed.
func SyncError(err *kerr.Error) *kmsg.SyncGroupResponse {
	r := kmsg.NewPtrSyncGroupResponse()
	r.ErrorCode, r.MemberAssignment = err.Code, []byte{}
	return r
}
