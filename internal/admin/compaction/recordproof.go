package compaction

import (
	"context"
	"errors"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/copies"
)

// ErrNoRecordErasure means that the cluster cannot tell whether erased records are gone.
var ErrNoRecordErasure = errors.New("receipts for records need kbroker 0.8.0 or later on every broker and controller")

// ConfirmRecordErasure reports whether all records on a topic's list, and all below the searched ranges, have left every copy. It does
// not wait, so repeat it with AwaitCopies. The caller needs DESCRIBE on the cluster, and ALTER on the topic. For an
// empty query READ is enough, but the brokers then do not hasten the removal.
func ConfirmRecordErasure(ctx context.Context, c *admin.Client, topic string, q copies.RecordQuery) (Erasure, error) {
	run := &Run{Topic: topic, TopicID: q.TopicID}
	if _, err := metadataOf(ctx, c, run); err != nil {
		return Erasure{}, err
	}
	q.TopicID = run.TopicID
	all, err := askErasures(ctx, c, copies.Query{Topics: []string{topic}, Hurry: true, Records: &q})
	if errors.Is(err, ErrNoErasure) {
		err = ErrNoRecordErasure
	}
	if err != nil || len(all) == 0 {
		return unknownErasure(topic), err
	}
	return all[0], nil
}
