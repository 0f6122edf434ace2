package records

import (
	"errors"
	"fmt"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/cli/command"
)

func (r *transfer) produceError(topic string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("topic %s does not exist and was not created automatically (%w); kbroker topic create %s "+
			"creates it, or says why the cluster refuses it", topic, admin.Code(kerr.UnknownTopicOrPartition), topic)
	case errors.Is(err, kerr.InvalidRecord):
		return fmt.Errorf("topic %s refuses a record (%w); one that is compacted takes only records with a key: --key-separator; "+
			"one that validates schema ids takes only those of its subjects: --value-schema, --key-schema", topic, admin.Code(kerr.InvalidRecord))
	case errors.Is(err, kerr.PolicyViolation):
		return fmt.Errorf("topic %s refuses writes (%w); if a restore is the cause, kbroker health shows what to do", topic, admin.Code(kerr.PolicyViolation))
	case errors.Is(err, kerr.MessageTooLarge):
		return fmt.Errorf("topic %s takes no record this large (%w); kbroker topic alter %s --config max.message.bytes=BYTES changes that", topic,
			admin.Code(kerr.MessageTooLarge), topic)
	case errors.Is(err, kerr.InvalidTimestamp):
		return fmt.Errorf("topic %s refuses a timestamp (%w); kbroker topic alter %s --config %s=MS admits later ones, and "+
			"message.timestamp.before.max.ms earlier ones", topic, admin.Code(kerr.InvalidTimestamp), topic, futureLimitKey)
	case errors.Is(err, kerr.ProducerFenced), errors.Is(err, kerr.InvalidProducerEpoch), errors.Is(err, kerr.InvalidTxnState):
		return fmt.Errorf("the transaction took longer than --transaction-timeout, or another producer has its --transactional-id: %w", err)
	case errors.Is(err, kgo.ErrRecordTimeout):
		return fmt.Errorf("topic %s has not taken everything within %v; --timeout gives more, kbroker topic describe %s shows whether its "+
			"partitions have leaders and in-sync replicas, the leader's log why it refuses records", topic, r.Timeout, topic)
	}
	return command.Explain(fmt.Errorf("topic %s: %w", topic, err))
}

// checkTimestamp refuses a time that the client would garble, because it computes in 64 bits of nanoseconds.
func checkTimestamp(at time.Time) error {
	if at.IsZero() || time.Unix(0, at.UnixNano()).Equal(at) {
		return nil
	}
	return fmt.Errorf("the timestamp lies in the year %d; want milliseconds since 1970, up to the year 2261", at.Year())
}

// refusalLog keeps the error code that last made the client retry a batch. The client reveals it only in its debug log.
type refusalLog struct{ code atomic.Pointer[string] }

var retriedBatch = regexp.MustCompile(`retrying@[^(]*\(([A-Z_]+)`)

func (*refusalLog) Level() kgo.LogLevel { return kgo.LogLevelDebug }

func (l *refusalLog) Log(_ kgo.LogLevel, message string, fields ...any) {
	if message != "produced" {
		return
	}
	if m := retriedBatch.FindStringSubmatch(fmt.Sprint(fields...)); m != nil {
		l.code.Store(&m[1])
	}
}
