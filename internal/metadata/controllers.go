package metadata

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

// Controller is a member of a dynamic metadata quorum (KIP-853). It is immutable (metadata.M1). Raft's own membership determines
// the voters, and changes with the same log entry.
type Controller struct {
	Member model.MemberID
	// Directory is the id of the directory that holds the member's metadata log.
	Directory model.UUID
	// Listeners are the endpoints of controllers, the preferred one first. A node that is the whole quorum may have none.
	Listeners []Listener
	// Voter is false for a controller that only follows the log.
	Voter bool
}

// Listener returns the controller's listener of that name, or else its first. It reports false if there is none. A node must
// dial the listener for which it is configured: the others may have another security protocol.
func (c *Controller) Listener(name string) (Listener, bool) {
	if len(c.Listeners) == 0 {
		return Listener{}, false
	}
	return c.Listeners[max(0, slices.IndexFunc(c.Listeners, func(l Listener) bool { return l.Name == name }))], true
}

// Address returns host:port of Listener(name), or an empty string.
func (c *Controller) Address(name string) string {
	l, ok := c.Listener(name)
	if !ok {
		return ""
	}
	return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
}

// Equal reports whether two controllers are the same in everything.
func (c *Controller) Equal(o *Controller) bool {
	return c.Member == o.Member && c.Directory == o.Directory && c.Voter == o.Voter && slices.Equal(c.Listeners, o.Listeners)
}

// ControllerRecord adds a member of the quorum, or replaces its entry.
type ControllerRecord struct{ Controller Controller }

// RemoveControllerRecord removes a member of the quorum.
type RemoveControllerRecord struct{ Member model.MemberID }

func (*ControllerRecord) kind() recordKind       { return kindController }
func (*RemoveControllerRecord) kind() recordKind { return kindRemoveController }

func (r *ControllerRecord) code(c *coder) {
	m := &r.Controller
	c.member(&m.Member)
	c.uuid(&m.Directory)
	list(c, &m.Listeners, smallestListener, c.listener)
	c.boolean(&m.Voter)
}

func (r *RemoveControllerRecord) code(c *coder) { c.member(&r.Member) }

func (c *coder) member(v *model.MemberID) {
	u := uint64(*v)
	if c.uvarint(&u); c.reading {
		*v = model.MemberID(u)
	}
}

// Controllers returns the members of a dynamic quorum by node id, those that vote first among the logs of one node. It is
// empty for a static quorum. The slice must not be modified (metadata.M1).
func (img *Image) Controllers() []*Controller { return img.controllers }

// Controller returns a member of a dynamic quorum, nil when there is none of that id.
func (img *Image) Controller(id model.MemberID) *Controller {
	for _, c := range img.controllers {
		if c.Member == id {
			return c
		}
	}
	return nil
}

func compareControllers(a, b *Controller) int {
	if c := cmp.Compare(a.Member.Node(), b.Member.Node()); c != 0 || a.Voter == b.Voter {
		return cmp.Or(c, cmp.Compare(a.Member, b.Member))
	}
	if a.Voter {
		return -1
	}
	return 1
}

func (b *Builder) controller(r *ControllerRecord) error {
	m := r.Controller
	if m.Member.Node() < 0 {
		return mismatch("member %d of the quorum", m.Member)
	}
	for _, c := range b.next.controllers {
		if m.Voter && c.Voter && c.Member != m.Member && c.Member.Node() == m.Member.Node() {
			return mismatch("controller %d votes with two logs", m.Member.Node())
		}
	}
	b.dropController(m.Member)
	b.next.controllers = append(b.next.controllers, &m)
	lists.SortFunc(b.next.controllers, compareControllers)
	return nil
}

func (b *Builder) removeController(r *RemoveControllerRecord) error {
	if b.next.Controller(r.Member) == nil {
		return mismatch("controller %d is removed with a log that is not known", r.Member.Node())
	}
	b.dropController(r.Member)
	return nil
}

// dropController also makes the list this batch's own.
func (b *Builder) dropController(id model.MemberID) {
	b.controllers = true
	b.next.controllers = slices.DeleteFunc(slices.Clone(b.next.controllers), func(c *Controller) bool { return c.Member == id })
}
