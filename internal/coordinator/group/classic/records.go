package classic

import (
	"bytes"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

const (
	newestValueVersion int16 = 4
	noRebalanceTimeout int32 = -1
)

// Owns implements kind.Groups.
func (*Groups) Owns(recordType int16) bool { return recordType == kind.ClassicRecordType }

// Check implements kind.Groups.
func (*Groups) Check(r coordinator.Record) error {
	err := coordinator.CheckKey(r.Key, 1, 0)
	if err == nil && r.Value != nil {
		_, err = decodeGroup("", r.Value)
	}
	return err
}

// Replay implements kind.Groups. A record holds the whole group, so it replaces what was there.
func (s *Groups) Replay(at coordinator.Position, r coordinator.Record) (string, error) {
	var k kmsg.GroupMetadataKey
	if err := k.ReadFrom(r.Key); err != nil {
		return "", fmt.Errorf("%w: group key of %d bytes: %w", coordinator.ErrRecord, len(r.Key), err)
	}
	s.Drop(k.Group)
	if r.Value == nil {
		return k.Group, nil
	}
	g, err := decodeGroup(k.Group, r.Value)
	if err != nil {
		return "", err
	}
	g.replayedEnd = at.Offset + 1
	s.addGroup(g)
	if now := s.env.WriteTime; !now.IsZero() { // Another kind has just converted the group.
		s.activate(now, g)
	}
	return k.Group, nil
}

// Snapshot returns a group's present state, or nil. Its byte slices must not be modified.
func (s *Groups) Snapshot(id string) *kind.ClassicGroup {
	g := s.Table[id]
	if g == nil {
		return nil
	}
	out := g.snapshot()
	for _, m := range g.members {
		if m.session.Armed() && m.join == nil && m.sync == nil { // The answer to a parked request starts a new session.
			if out.Deadlines == nil {
				out.Deadlines = make(map[string]time.Time, len(g.members))
			}
			out.Deadlines[m.id] = m.session.Deadline()
		}
	}
	return out
}

func (g *group) snapshot() *kind.ClassicGroup {
	out := &kind.ClassicGroup{ID: g.id, ProtocolType: g.protocolType, Protocol: g.protocol, Generation: g.generation,
		Leader: g.leader, SinceMs: g.sinceMs}
	if g.converted {
		out.Leader = ""
	}
	for _, m := range g.members {
		out.Members = append(out.Members, kind.ClassicMember{ID: m.id, InstanceID: m.instance, ClientID: m.clientID, ClientHost: m.clientHost,
			RebalanceMs: m.rebalanceMs, SessionMs: m.sessionMs, Protocols: m.protocols, Assignment: m.assignment})
	}
	return out
}

// persist writes a snapshot of g. The record is not replayed: the group has that state already, or gets it in then.
// then does not run if the group was dropped in the meantime.
func (s *Groups) persist(g *group, snapshot *kind.ClassicGroup, then func(time.Time, error) coordinator.Result) coordinator.Result {
	return coordinator.Result{Records: []coordinator.Record{snapshot.Record(s.env.ValueVersions())}, SkipReplay: true, Then: func(now time.Time, err error) coordinator.Result {
		if s.Table[g.id] != g {
			return coordinator.ReadOnly()
		}
		return then(now, err)
	}}
}

// decodeGroup builds a group from a record value. Its members have no sessions yet.
func decodeGroup(id string, b []byte) (*group, error) {
	var v kmsg.GroupMetadataValue
	if err := coordinator.ReadValue(b, newestValueVersion, v.ReadFrom); err != nil {
		return nil, fmt.Errorf("value of group %q: %w", id, err)
	}
	g := newGroup(id, kind.NoTimestamp)
	if v.Version >= 2 {
		g.sinceMs = v.CurrentStateTimestamp
	}
	g.protocolType, g.protocol, g.generation = v.ProtocolType, v.Protocol, v.Generation
	for i := range v.Members {
		m, err := decodeMember(&v, &v.Members[i])
		if err != nil {
			return nil, fmt.Errorf("value of group %q: %w", id, err)
		}
		if g.byID[m.id] != nil || m.instance != nil && g.static[*m.instance] != "" {
			return nil, fmt.Errorf("value of group %q: %w: member %q is there twice", id, coordinator.ErrRecord, m.id)
		}
		g.insert(m)
		g.assignmentBytes += len(m.assignment)
	}
	if len(g.members) > 0 {
		g.state = Stable
	}
	if v.Leader != nil && g.byID[*v.Leader] != nil {
		g.leader = *v.Leader // Otherwise the first member leads.
	}
	g.converted = len(g.members) > 0 && v.Leader == nil
	g.subscribed = g.subscriptions()
	return g, nil
}

func decodeMember(v *kmsg.GroupMetadataValue, vm *kmsg.GroupMetadataValueMember) (*member, error) {
	if v.Protocol == nil || v.ProtocolType == "" || vm.MemberID == "" {
		return nil, fmt.Errorf("%w: member %q without protocol or id", coordinator.ErrRecord, vm.MemberID)
	}
	m := &member{id: vm.MemberID, instance: vm.InstanceID, clientID: vm.ClientID, clientHost: vm.ClientHost,
		rebalanceMs: vm.RebalanceTimeoutMillis, sessionMs: vm.SessionTimeoutMillis,
		// The value's bytes belong to the reader of the log.
		protocols:  kind.Protocols{{Name: *v.Protocol, Metadata: bytes.Clone(vm.Subscription)}},
		assignment: bytes.Clone(vm.Assignment)}
	if v.Version < 1 || m.rebalanceMs == noRebalanceTimeout {
		m.rebalanceMs = m.sessionMs
	}
	return m, nil
}
