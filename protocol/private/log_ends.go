package private

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

const (
	// logEndsTag, of a BrokerHeartbeat request (key 63), holds LogEnds. logEndQueriesTag, of its response, holds LogEndQueries.
	// Nodes that do not know the tags skip them, so they need no feature level.
	logEndsTag       = 0x6b66
	logEndQueriesTag = 0x6b67
	// doubtfulEndsTag, of the request, holds the indexes of the LogEnds with InDoubt, and unfinishedEndsTag those with Unfinished.
	doubtfulEndsTag   = 0x6b6b
	unfinishedEndsTag = 0x6b6c

	// MaxLogEnds bounds the queries of one response and the answers of one request.
	MaxLogEnds = 5000
	// MaxLogEndEpochs bounds LogEnd.Epochs.
	MaxLogEndEpochs = 8
)

// LogEndQuery asks a broker where its replica of a partition ends.
type LogEndQuery struct {
	Topic     model.UUID
	Partition int32
	// PartitionEpoch is the state of the partition that the broker must have applied before it answers.
	PartitionEpoch int32
}

// LogEnd answers a LogEndQuery.
type LogEnd struct {
	Topic     model.UUID
	Partition int32
	// LeaderEpoch and PartitionEpoch identify the state of the partition that the broker had applied.
	LeaderEpoch, PartitionEpoch int32
	// Incarnation is the replica's.
	Incarnation int64
	// Offset is the log end offset.
	Offset, HighWatermark int64
	// Epochs are the leader epochs of the last records, the newest first.
	Epochs []EpochStart
	// InDoubt is set if a damaged journal may have held later records.
	InDoubt bool
	// Unfinished is set if the log was copied from one that is compacted in favor of records beyond Offset.
	Unfinished bool
}

// EpochStart is the offset of the first record of a leader epoch.
type EpochStart struct {
	Epoch  int32
	Offset int64
}

// SetLogEndQueries adds queries to the response to a heartbeat.
func SetLogEndQueries(r *kmsg.BrokerHeartbeatResponse, queries []LogEndQuery) {
	if len(queries) == 0 {
		return
	}
	var b []byte
	for _, q := range queries {
		b = kbin.AppendUuid(b, q.Topic)
		b = kbin.AppendInt32(b, q.Partition)
		b = kbin.AppendInt32(b, q.PartitionEpoch)
	}
	r.UnknownTags.Set(logEndQueriesTag, b)
}

// LogEndQueries returns what SetLogEndQueries has added, or nil if that is malformed.
func LogEndQueries(resp *kmsg.BrokerHeartbeatResponse) (queries []LogEndQuery) {
	r := tagReader(&resp.UnknownTags, logEndQueriesTag)
	for len(r.Src) > 0 && len(queries) < MaxLogEnds {
		queries = append(queries, LogEndQuery{Topic: r.Uuid(), Partition: r.Int32(), PartitionEpoch: r.Int32()})
	}
	if !r.Ok() {
		return nil
	}
	return queries
}

// SetLogEnds adds answers to a heartbeat.
func SetLogEnds(r *kmsg.BrokerHeartbeatRequest, ends []LogEnd) {
	if len(ends) == 0 {
		return
	}
	var b, doubtful, unfinished []byte
	for i, e := range ends {
		if e.InDoubt {
			doubtful = kbin.AppendUint16(doubtful, uint16(i))
		}
		if e.Unfinished {
			unfinished = kbin.AppendUint16(unfinished, uint16(i))
		}
		b = kbin.AppendUuid(b, e.Topic)
		b = kbin.AppendInt32(b, e.Partition)
		b = kbin.AppendInt32(b, e.LeaderEpoch)
		b = kbin.AppendInt32(b, e.PartitionEpoch)
		b = kbin.AppendInt64(b, e.Incarnation)
		b = kbin.AppendInt64(b, e.Offset)
		b = kbin.AppendInt64(b, e.HighWatermark)
		b = append(b, byte(len(e.Epochs)))
		for _, s := range e.Epochs {
			b = kbin.AppendInt64(kbin.AppendInt32(b, s.Epoch), s.Offset)
		}
	}
	r.UnknownTags.Set(logEndsTag, b)
	if doubtful != nil {
		r.UnknownTags.Set(doubtfulEndsTag, doubtful)
	}
	if unfinished != nil {
		r.UnknownTags.Set(unfinishedEndsTag, unfinished)
	}
}

// LogEnds returns what SetLogEnds has added, or nil if that is malformed.
func LogEnds(req *kmsg.BrokerHeartbeatRequest) (ends []LogEnd) {
	r := tagReader(&req.UnknownTags, logEndsTag)
	for len(r.Src) > 0 && len(ends) < MaxLogEnds {
		e := LogEnd{
			Topic: r.Uuid(), Partition: r.Int32(), LeaderEpoch: r.Int32(), PartitionEpoch: r.Int32(),
			Incarnation: r.Int64(), Offset: r.Int64(), HighWatermark: r.Int64(),
		}
		epochs := r.Int8()
		if epochs < 0 || epochs > MaxLogEndEpochs {
			return nil
		}
		for range epochs {
			e.Epochs = append(e.Epochs, EpochStart{Epoch: r.Int32(), Offset: r.Int64()})
		}
		ends = append(ends, e)
	}
	if !r.Ok() {
		return nil
	}
	mark := func(tag uint32, set func(*LogEnd)) {
		for r := tagReader(&req.UnknownTags, tag); len(r.Src) >= 2; {
			if i := int(r.Uint16()); i < len(ends) {
				set(&ends[i])
			}
		}
	}
	mark(doubtfulEndsTag, func(e *LogEnd) { e.InDoubt = true })
	mark(unfinishedEndsTag, func(e *LogEnd) { e.Unfinished = true })
	return ends
}
