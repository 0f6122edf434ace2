package coordinator

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
)

func errNotCoordinator(tp model.TopicPartition) error {
	return fmt.Errorf("%s is not led by this broker: %w", tp, kerr.NotCoordinator)
}

func errLoading(tp model.TopicPartition) error {
	return fmt.Errorf("%s is being loaded: %w", tp, kerr.CoordinatorLoadInProgress)
}

func errBusy(tp model.TopicPartition, what string) error {
	return fmt.Errorf("%s: too many %s: %w", tp, what, kerr.CoordinatorNotAvailable)
}

func errBacklog(tp model.TopicPartition) error {
	return errBusy(tp, "operations waiting for the high watermark")
}

// errUnconfirmed does not wrap its cause: the client must look for the coordinator again, whatever the cause was.
func errUnconfirmed(tp model.TopicPartition, cause error) error {
	return fmt.Errorf("%s may have another leader (%s): %w", tp, cause.Error(), kerr.NotCoordinator)
}

func errClosed(tp model.TopicPartition) error {
	return fmt.Errorf("%s: the broker is stopping: %w", tp, kerr.CoordinatorNotAvailable)
}

func errCommitTimeout(tp model.TopicPartition, upTo int64) error {
	return fmt.Errorf("%s: records below offset %d were not committed in time: %w", tp, upTo, kerr.RequestTimedOut)
}

// ErrorOf returns the error code for a coordinator's client. Errors of the log are translated as in Kafka, because a client must not
// mistake a problem of the internal topic for a problem of its own topics. An error that wraps no *kerr.Error becomes
// UNKNOWN_SERVER_ERROR. ErrorOf(nil) is nil.
func ErrorOf(err error) *kerr.Error {
	if err == nil {
		return nil
	}
	var ke *kerr.Error
	if !errors.As(err, &ke) {
		if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
			return kerr.CoordinatorNotAvailable // the server is stopping and answers its open requests
		}
		return kerr.UnknownServerError
	}
	switch ke {
	case kerr.UnknownTopicOrPartition, kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend, kerr.RequestTimedOut:
		return kerr.CoordinatorNotAvailable
	case kerr.NotLeaderForPartition, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.KafkaStorageError:
		return kerr.NotCoordinator
	case kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidFetchSize:
		return kerr.UnknownServerError
	case kerr.NetworkException:
		return kerr.CoordinatorLoadInProgress
	}
	return ke
}

// Refuse returns an error with a code and a message for the client.
func Refuse(code *kerr.Error, format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), code)
}
