package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// DemoteBrokerRequest makes a broker lead only where no other one can.
type DemoteBrokerRequest struct {
	version
	BrokerID int32
	// Demoted is false to end a demotion.
	Demoted bool
}

// DemoteBrokerResponse is sent once the change is committed.
type DemoteBrokerResponse struct {
	version
	ErrorCode    int16
	ErrorMessage *string
	// Leaders counts the partitions that the broker leads afterwards.
	Leaders int32
}

// Key implements kmsg.Request.
func (*DemoteBrokerRequest) Key() int16 { return KeyDemoteBroker }

// Key implements kmsg.Response.
func (*DemoteBrokerResponse) Key() int16 { return KeyDemoteBroker }

// ResponseKind implements kmsg.Request.
func (*DemoteBrokerRequest) ResponseKind() kmsg.Response { return &DemoteBrokerResponse{} }

// RequestKind implements kmsg.Response.
func (*DemoteBrokerResponse) RequestKind() kmsg.Request { return &DemoteBrokerRequest{} }

func (m *DemoteBrokerRequest) layout(c *flex.Codec) {
	c.Int32(&m.BrokerID)
	c.Bool(&m.Demoted)
	c.End()
}

// AppendTo implements kmsg.Request.
func (m *DemoteBrokerRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *DemoteBrokerRequest) ReadFrom(src []byte) error {
	return readWhole("DemoteBroker request", src, m.layout)
}

func (m *DemoteBrokerResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	c.NullableString(&m.ErrorMessage)
	c.Int32(&m.Leaders)
	c.End()
}

// AppendTo implements kmsg.Response.
func (m *DemoteBrokerResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *DemoteBrokerResponse) ReadFrom(src []byte) error {
	return readWhole("DemoteBroker response", src, m.layout)
}
