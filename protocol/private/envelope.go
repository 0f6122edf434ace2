package private

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/identity"
)

// kbroker extends Kafka's Envelope (key 58) with tagged fields, which Kafka skips.
const (
	// brokerTag, of the request, holds the id of the broker that the client is connected to.
	brokerTag = 0x6b62
	// groupsTag, of the request, holds the client's groups.
	groupsTag = 0x6b63
	// offsetTag, of the response, holds a metadata offset at which the effect of the request is visible.
	offsetTag = 0x6b62
)

// Seal puts a request, with its header, into an envelope.
func Seal(request []byte, from identity.Caller) *kmsg.EnvelopeRequest {
	e := kmsg.NewPtrEnvelopeRequest()
	e.RequestData, e.RequestPrincipal = request, flex.Append(nil, func(c *flex.Codec) { principalLayout(c, &from) })
	if a, err := netip.ParseAddr(from.Host); err == nil {
		e.ClientHostAddress = a.Unmap().AsSlice()
	}
	e.UnknownTags.Set(brokerTag, binary.BigEndian.AppendUint32(nil, uint32(from.Broker)))
	if names := from.Groups.Names(); len(names) > 0 {
		e.UnknownTags.Set(groupsTag, flex.Append(nil, groupsLayout(&names)))
	}
	return e
}

// CallerOf returns the sender of the request in an envelope. Listener and ClientID stay empty: the envelope has neither.
func CallerOf(e *kmsg.EnvelopeRequest) (identity.Caller, error) {
	o := identity.Caller{Broker: -1}
	if err := readWhole("principal in an Envelope", e.RequestPrincipal, func(c *flex.Codec) { principalLayout(c, &o) }); err != nil {
		return o, err
	}
	if a, ok := netip.AddrFromSlice(e.ClientHostAddress); ok {
		o.Host = a.String()
	}
	var groups []string
	var err error
	e.UnknownTags.Each(func(tag uint32, v []byte) {
		switch {
		case tag == brokerTag && len(v) == 4:
			o.Broker = int32(binary.BigEndian.Uint32(v))
		case tag == groupsTag:
			err = readWhole("groups in an Envelope", v, groupsLayout(&groups))
		}
	})
	if err == nil {
		o.Groups, err = identity.NewGroups(groups)
	}
	return o, err
}

// groupsLayout stops at the limit of a set, because an empty name takes one byte here and sixteen in memory.
func groupsLayout(names *[]string) func(*flex.Codec) {
	return func(c *flex.Codec) {
		flex.Array(c, names, func(c *flex.Codec, name *string) {
			if len(*names) > identity.MaxGroups {
				c.Fail(fmt.Errorf("more than %d groups", identity.MaxGroups))
			}
			c.String(name)
		})
	}
}

// SetOffset adds to an answer the metadata offset at which the request's effect is visible.
func SetOffset(e *kmsg.EnvelopeResponse, offset int64) {
	e.UnknownTags.Set(offsetTag, binary.BigEndian.AppendUint64(nil, uint64(offset)))
}

// Offset returns the offset that SetOffset added, or -1.
func Offset(e *kmsg.EnvelopeResponse) int64 {
	offset := int64(-1)
	e.UnknownTags.Each(func(tag uint32, v []byte) {
		if tag == offsetTag && len(v) == 8 {
			offset = int64(binary.BigEndian.Uint64(v))
		}
	})
	return offset
}

// principalVersion begins a principal in the format of Kafka's DefaultKafkaPrincipalBuilder. Type, name and the flag for a
// delegation token follow.
const principalVersion = 0

var errPrincipal = errors.New("unknown version")

func principalLayout(c *flex.Codec, caller *identity.Caller) {
	v := int16(principalVersion)
	if c.Int16(&v); v != principalVersion {
		c.Fail(fmt.Errorf("%w %d", errPrincipal, v))
		return
	}
	c.String(&caller.Principal.Type)
	c.String(&caller.Principal.Name)
	c.Bool(&caller.ByToken)
	c.End()
}
