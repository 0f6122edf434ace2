package main

import (
	"context"
	"slices"

	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/protocol/record"
)

// replica is what one replica serves to consumers that fetch only from it.
type replica struct {
	// log is everything that it holds, in order, as a person would write it down: "k=v", "delete k", "COMMIT", "ABORT".
	log []string
	// committed and uncommitted are the values by key that consumers of either isolation level end up with.
	committed, uncommitted values
	// lastCommitted and lastUncommitted are the offsets of the last records that such consumers get, -1 when they get none.
	lastCommitted, lastUncommitted int64
	// aborted holds the first offsets of the transactions that it lists as aborted.
	aborted []int64
	audit.Bounds
}

// The entries of replica.log that are not records.
const (
	commitMarker = "COMMIT"
	abortMarker  = "ABORT"
)

// held returns which of these lines stand in the replica's log.
func (r *replica) held(lines []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(l string) bool { return !slices.Contains(r.log, l) })
}

// reader decodes a record of a topic. ours is false for records that no scenario uses.
type reader func(key, value []byte) (k, v string, ours bool)

// maxBatch bounds a decompressed batch; scenarios write small ones.
const maxBatch = 4 << 20

// readReplica reads partition 0 of a topic from one broker, whether it leads or not.
func (c *cluster) readReplica(ctx context.Context, node int32, topic string, read reader) (r *replica, err error) {
	r = &replica{committed: values{}, uncommitted: values{}, lastCommitted: -1, lastUncommitted: -1}
	d := record.NewDecoder(maxBatch)
	defer d.Release()
	from := audit.Replica{Client: c.client, Topic: topic, Broker: node, Uncommitted: true}
	_, _, err = from.Read(ctx, 0, func(e audit.Entry) error {
		if e.Marker != audit.NoMarker {
			r.log = append(r.log, map[audit.Marker]string{audit.Commit: commitMarker, audit.Abort: abortMarker}[e.Marker])
		}
		return eachRecord(e, d, func(rec *record.Record) {
			r.lastUncommitted = rec.Offset
			if line, ours := r.uncommitted.add(rec.Key, rec.Value, read); ours {
				r.log = append(r.log, line)
			}
		})
	})
	if err != nil {
		return nil, err
	}
	from.Uncommitted = false
	var next int64
	next, r.Bounds, err = from.Read(ctx, 0, func(e audit.Entry) error {
		if e.Marker == audit.Abort {
			r.aborted = append(r.aborted, e.First)
		}
		return eachRecord(e, d, func(rec *record.Record) {
			r.lastCommitted = rec.Offset
			r.committed.add(rec.Key, rec.Value, read)
		})
	})
	if next < r.LastStable { // the log has grown during the read, and the values are those of its earlier end
		r.LastStable, r.HighWatermark = next, next
	}
	return r, err
}

// eachRecord visits the records of a batch that a consumer gets.
func eachRecord(e audit.Entry, d *record.Decoder, visit func(*record.Record)) error {
	if e.IsControl() || e.Aborted {
		return nil
	}
	for rec, err := range e.Records(d) {
		if err != nil {
			return err
		}
		visit(&rec)
	}
	return nil
}
