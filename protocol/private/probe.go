package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ProbeRequest asks a node for a sign of life. The node delays its answer, so the sender is always reading from the connection and
// notices its end at once.
type ProbeRequest struct {
	version
	WaitMillis int32
	// WantTime asks for the time on the node. It is a tagged field.
	WantTime bool
}

// ProbeResponse answers ProbeRequest.
type ProbeResponse struct {
	version
	ErrorCode int16
	// NodeID is the answering node. Another node may have taken over the address of the one that was meant.
	NodeID int32
	// TimeMillis is the Unix time on the node if the request wants it, and otherwise 0. It is a tagged field.
	TimeMillis int64
}

// timeTag is the tag of WantTime and TimeMillis.
const timeTag = 0

// Key implements kmsg.Request.
func (*ProbeRequest) Key() int16 { return KeyProbe }

// Key implements kmsg.Response.
func (*ProbeResponse) Key() int16 { return KeyProbe }

// ResponseKind implements kmsg.Request.
func (*ProbeRequest) ResponseKind() kmsg.Response { return &ProbeResponse{} }

// RequestKind implements kmsg.Response.
func (*ProbeResponse) RequestKind() kmsg.Request { return &ProbeRequest{} }

// AppendTo implements kmsg.Request.
func (m *ProbeRequest) AppendTo(b []byte) []byte {
	b = kbin.AppendInt32(b, m.WaitMillis)
	if !m.WantTime {
		return noTags(b)
	}
	return kbin.AppendBool(append(b, 1, timeTag, 1), true) // one tag of 1 byte
}

// ReadFrom implements kmsg.Request.
func (m *ProbeRequest) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.WaitMillis = r.Int32()
	m.WantTime = r.peekTag(timeTag).Bool()
	return r.end("Probe request")
}

// AppendTo implements kmsg.Response.
func (m *ProbeResponse) AppendTo(b []byte) []byte {
	b = kbin.AppendInt32(kbin.AppendInt16(b, m.ErrorCode), m.NodeID)
	if m.TimeMillis == 0 {
		return noTags(b)
	}
	return kbin.AppendInt64(append(b, 1, timeTag, 8), m.TimeMillis) // one tag of 8 bytes
}

// ReadFrom implements kmsg.Response.
func (m *ProbeResponse) ReadFrom(src []byte) error {
	r := reader{kbin.Reader{Src: src}}
	m.ErrorCode, m.NodeID = r.Int16(), r.Int32()
	m.TimeMillis = r.peekTag(timeTag).Int64()
	return r.end("Probe response")
}

// Suspicion is a watcher's report that a node no longer answers its probes.
type Suspicion struct {
	Node int32
	// Epoch is the broker epoch of the suspect, or the quorum's epoch if it is watched as the quorum's leader.
	Epoch int64
	// Refused is set if the suspect's port refuses connections. Otherwise the suspect is silent.
	Refused bool
}

const (
	// suspicionsTag is the tagged field of BrokerHeartbeat (key 63) that lists the brokers that the sender suspects.
	suspicionsTag = 0x6b64
	// maxSuspicions bounds what is read of that list. It is far more than a broker watches.
	maxSuspicions = 32
)

// SetSuspicions adds the sender's suspicions to a heartbeat. An empty list adds nothing.
func SetSuspicions(r *kmsg.BrokerHeartbeatRequest, list []Suspicion) {
	var b []byte
	for _, s := range list {
		b = kbin.AppendBool(kbin.AppendInt64(kbin.AppendInt32(b, s.Node), s.Epoch), s.Refused)
	}
	if b != nil {
		r.UnknownTags.Set(suspicionsTag, b)
	}
}

// Suspicions returns what SetSuspicions has added. A damaged list counts as empty.
func Suspicions(req *kmsg.BrokerHeartbeatRequest) (list []Suspicion) {
	for r := tagReader(&req.UnknownTags, suspicionsTag); len(r.Src) > 0 && len(list) < maxSuspicions; {
		list = append(list, Suspicion{Node: r.Int32(), Epoch: r.Int64(), Refused: r.Bool()})
		if !r.Ok() {
			return nil
		}
	}
	return list
}
