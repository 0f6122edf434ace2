package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/model"
)

// RecoveryStage is how far a controller has come in a recovery.
type RecoveryStage int8

// The stages of a controller.
const (
	// RecoveryEmpty is a controller without metadata that takes part in no recovery.
	RecoveryEmpty RecoveryStage = iota
	// RecoveryRunning is a controller with metadata that takes part in no recovery, or has completed one.
	RecoveryRunning
	// RecoveryWaiting is a controller on which `kbroker recover` was run, and that waits for the others.
	RecoveryWaiting
	// RecoveryCollecting is the waiting controller with the newest metadata. It takes the reports of all nodes.
	RecoveryCollecting
)

// RecoveryNode says who a node is and which metadata it has.
type RecoveryNode struct {
	NodeID int32
	// Process is random and changes with every start.
	Process model.UUID
	// ClusterID is the cluster that the node's directories come from. Ancestors and History are those of its metadata.
	ClusterID string
	Ancestors []string
	History   uint64
	// Offset and Epoch are the position of its metadata, both -1 for none.
	Offset int64
	Epoch  int32
}

// RecoveryLog is the log of a partition on a broker's disk.
type RecoveryLog struct {
	Topic     string
	TopicID   model.UUID
	Partition int32
	// Incarnation is 0 if the broker has lost the number.
	Incarnation int64
	Directory   model.UUID
	// TierID is zero unless a part of the log is in tiered storage. It travels in tag 0.
	TierID model.UUID
	// CompactedBelow is how far the log is compacted, or 0 if that is not known. It travels in tag 1.
	CompactedBelow int64
}

// RecoveryRequest asks a controller how far it has come in a recovery.
type RecoveryRequest struct {
	version
	// From has no ClusterID if the sender takes part in no recovery.
	From RecoveryNode
	// Reports is set if Directories and Logs are filled in. They are empty for a node that is no broker.
	Reports     bool
	Directories []model.UUID
	Logs        []RecoveryLog
}

// RecoveryResponse answers RecoveryRequest.
type RecoveryResponse struct {
	version
	ErrorCode int16
	Stage     RecoveryStage
	// Node describes the controller. If it runs a recovered cluster, the position is the one that the recovery began with.
	Node RecoveryNode
	// Reported is set by a collecting controller that has the sender's report.
	Reported bool
	// Registered is set by a running controller if a broker with the sender's id has registered since the recovery.
	Registered bool
}

const smallestRecoveryLog = 1 + 16 + 4 + 8 + 16 + 1

// Key implements kmsg.Request.
func (*RecoveryRequest) Key() int16 { return KeyRecovery }

// Key implements kmsg.Response.
func (*RecoveryResponse) Key() int16 { return KeyRecovery }

// ResponseKind implements kmsg.Request.
func (*RecoveryRequest) ResponseKind() kmsg.Response { return &RecoveryResponse{} }

// RequestKind implements kmsg.Response.
func (*RecoveryResponse) RequestKind() kmsg.Request { return &RecoveryRequest{} }

func (n *RecoveryNode) layout(c *flex.Codec) {
	c.Int32(&n.NodeID)
	c.UUID(&n.Process)
	c.String(&n.ClusterID)
	array(c, &n.Ancestors, 2, (*flex.Codec).String) // no id is empty
	c.Uint64(&n.History)
	c.Int64(&n.Offset)
	c.Int32(&n.Epoch)
	c.End()
}

func (m *RecoveryRequest) layout(c *flex.Codec) {
	m.From.layout(c)
	c.Bool(&m.Reports)
	array(c, &m.Directories, uuidSize, (*flex.Codec).UUID)
	array(c, &m.Logs, smallestRecoveryLog, func(c *flex.Codec, l *RecoveryLog) {
		c.String(&l.Topic)
		c.UUID(&l.TopicID)
		c.Int32(&l.Partition)
		c.Int64(&l.Incarnation)
		c.UUID(&l.Directory)
		c.End(flex.Tag{Present: !l.TierID.IsZero(), Layout: func(c *flex.Codec) { c.UUID(&l.TierID) }},
			flex.Tag{Present: l.CompactedBelow > 0, Layout: func(c *flex.Codec) { c.Int64(&l.CompactedBelow) }})
	})
	c.End()
}

// AppendTo implements kmsg.Request.
func (m *RecoveryRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *RecoveryRequest) ReadFrom(src []byte) error {
	return readWhole("Recovery request", src, m.layout)
}

func (m *RecoveryResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	c.Int8((*int8)(&m.Stage))
	m.Node.layout(c)
	c.Bool(&m.Reported)
	c.Bool(&m.Registered)
	c.End()
}

// AppendTo implements kmsg.Response.
func (m *RecoveryResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *RecoveryResponse) ReadFrom(src []byte) error {
	return readWhole("Recovery response", src, m.layout)
}
