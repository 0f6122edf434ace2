package records

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/discard"
)

// usualRetention is the brokers' default. It is assumed for a topic whose configs cannot be read.
const usualRetention = 7 * 24 * time.Hour

// expiryGuard refuses the records that a topic's retention has already passed. The broker would acknowledge them, and delete them
// within minutes. One goroutine uses it.
type expiryGuard struct {
	w *topicWriter
	// configs is read for the first record that brings its own timestamp, so that ordinary lines cost no request.
	configs func() (map[string]string, error)
	// maxAge is the result of retentionOf, once known is set.
	maxAge int64
	known  bool
}

func newExpiryGuard(ctx context.Context, w *topicWriter) *expiryGuard {
	return &expiryGuard{w: w, configs: sync.OnceValues(func() (map[string]string, error) { return w.retentionConfigs(ctx) })}
}

func (g *expiryGuard) check(rec *kgo.Record) error {
	if rec.Timestamp.IsZero() || g.w.flags.allowExpiry {
		return nil
	}
	configs, unreadable := g.configs()
	if !g.known {
		g.maxAge, g.known = retentionOf(configs), true
	}
	age := time.Since(rec.Timestamp)
	if unreadable != nil && age > usualRetention {
		return fmt.Errorf("a record from %s may be deleted at once, because the usual retention is a week; give --allow-expiry if topic %s "+
			"keeps it longer; its configs cannot be read: %w", rec.Timestamp.UTC().Format(time.RFC3339), g.w.topic, unreadable)
	}
	if age.Milliseconds() <= g.maxAge || configs[timestampTypeKey] == logAppendTime {
		return nil
	}
	return fmt.Errorf("a record from %s may be deleted at once, because topic %s has %s; keep such records with "+
		"'kbroker topic alter %[2]s -c retention.ms=-1', or give --allow-expiry",
		rec.Timestamp.UTC().Format(time.RFC3339), g.w.topic, discard.Describe(discard.RetentionTimeKey, configs))
}

// checkAll reads a source to its end. It leaves input that cannot be parsed to the run that writes the records.
func (g *expiryGuard) checkAll(ctx context.Context, source recordSource) error {
	for ctx.Err() == nil {
		var rec kgo.Record
		if source.read(&rec) != nil || checkTimestamp(rec.Timestamp) != nil {
			break
		}
		if err := g.check(&rec); err != nil {
			return source.locate(err)
		}
	}
	return ctx.Err()
}

// retentionOf returns the age in milliseconds beyond which a topic deletes a record.
func retentionOf(configs map[string]string) int64 {
	if !discard.Deletes(configs) {
		return discard.NoLimit
	}
	return discard.LimitOf(configs[discard.RetentionTimeKey])
}

// retentionConfigs lets the broker create a missing topic, as the first record would, because only then are its defaults known.
func (w *topicWriter) retentionConfigs(ctx context.Context) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, w.r.Timeout)
	defer cancel()
	if len(w.existing) == 0 {
		create := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &w.topic}}, AllowAutoTopicCreation: true}
		if _, err := create.RequestWith(ctx, w.cl); err != nil {
			return nil, err
		}
	}
	// Brokers learn of a new topic one by one.
	for retries := 10; ; retries-- {
		entries, err := admin.New(w.cl).Config(ctx, kmsg.ConfigResourceTypeTopic, w.topic, discard.PolicyKey, discard.RetentionTimeKey, timestampTypeKey)
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || retries == 0 || admin.Sleep(ctx, watchdogPeriod) != nil {
			return admin.ConfigValues(entries), err
		}
	}
}
