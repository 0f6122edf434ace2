package group

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
	"github.com/kbroker/kbroker/internal/coordinator/group/share"
	"github.com/kbroker/kbroker/protocol"
)

// checkEnabled refuses a type of group that is switched off. A feature can be raised only when all nodes support it, so an
// older node never becomes the coordinator of such a group.
func (c *Coordinator) checkEnabled(groupType, feature string) error {
	if c.opts.Image().Feature(feature) < 1 {
		return coordinator.Refuse(kerr.UnsupportedVersion, "The %s protocol needs the feature %s at level 1: raise it with `kbroker feature upgrade`.", groupType, feature)
	}
	if groupType != share.Type && !slices.Contains(c.opts.Config().Groups.Protocols, groupType) { // Kafka ignores the list for share groups.
		return coordinator.Refuse(kerr.UnsupportedVersion, "The %s protocol is not in the broker's group.coordinator.rebalance.protocols.", groupType)
	}
	return nil
}

// heartbeatError returns the code and the message of a failed heartbeat. As in Kafka, two codes have no message. Most clients
// would replace that of UNSUPPORTED_VERSION with their own text, so the remedy goes to the log.
func (c *Coordinator) heartbeatError(group string, err error) (int16, *string) {
	code, message := coordinator.ErrorOf(err), protocol.MessageOf(err)
	switch code {
	case kerr.UnsupportedVersion:
		c.limitedLog.Warn("a client asks for a group protocol that is switched off", zap.String("group", group), zap.Stringp("reason", message))
		return code.Code, nil
	case kerr.NotCoordinator:
		return code.Code, nil
	}
	return code.Code, message
}

// routeHeartbeat checks that a heartbeat may go to the groups of a kind. Only a join may create a group or convert a classic
// one. It returns the classic group to convert, or nil.
func (s *shard) routeHeartbeat(h *modern.Heartbeat, groups kind.Groups, groupType string) (*kind.ClassicGroup, error) {
	if groups.Find(h.Group) != nil {
		return nil, nil
	}
	switch exists := s.find(h.Group) != nil; {
	case !exists && h.Epoch > 0:
		return nil, coordinator.Refuse(kerr.GroupIDNotFound, "%s group %s not found.", strings.ToUpper(groupType[:1])+groupType[1:], h.Group)
	case h.Epoch != modern.JoinEpoch || exists && s.classic.Find(h.Group) == nil:
		return nil, coordinator.Refuse(kerr.GroupIDNotFound, "%s", *s.notFoundMessage(h.Group, groupType))
	}
	if err := s.checkRoomFor(h.Group); err != nil {
		return nil, err
	}
	return s.classic.Snapshot(h.Group), nil
}

// describeModern describes groups of one modern kind. It shows the newest state, committed or not.
func describeModern[T any](ctx context.Context, c *Coordinator, groups []string, groupType, feature string,
	describe func(*shard, string) (T, bool), failed func(id string, code int16, message *string) T) (out []T) {
	enabled := c.checkEnabled(groupType, feature) == nil
	var valid []string
	for _, id := range groups {
		switch {
		case !enabled:
			out = append(out, failed(id, kerr.UnsupportedVersion.Code, nil))
		case id == "":
			out = append(out, failed(id, kerr.InvalidGroupID.Code, nil))
		default:
			valid = append(valid, id)
		}
	}
	return append(out, peekGroups(ctx, c, valid, func(s *shard, id string) T {
		if entry, ok := describe(s, id); ok {
			return entry
		}
		return failed(id, kerr.GroupIDNotFound.Code, s.notFoundMessage(id, groupType))
	}, func(id string, code int16) T { return failed(id, code, nil) })...)
}
