package admin

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Client asks one cluster. It has no state of its own, and is safe for concurrent use if Warn is.
type Client struct {
	Kgo  *kgo.Client
	Kadm *kadm.Client
	// Warn receives one sentence for each part that a result lacks. It runs on the caller's goroutine and may be nil.
	Warn func(message string)
}

// New wraps a client, which the caller still has to close. It is cheap enough to call for each question.
func New(cl *kgo.Client) *Client { return &Client{Kgo: cl, Kadm: kadm.NewClient(cl)} }

func (c *Client) warnf(format string, a ...any) {
	if c.Warn != nil {
		c.Warn(fmt.Sprintf(format, a...))
	}
}

// Refused combines a Kafka error code with the broker's message and the name of the resource. It returns nil if err is nil.
func Refused(what string, err error, message string) error {
	var ke *kerr.Error
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("%s does not exist (%w)", what, Code(kerr.UnknownTopicOrPartition))
	case message != "" && errors.As(err, &ke):
		return fmt.Errorf("%s: %s (%w)", what, message, Code(ke))
	}
	return fmt.Errorf("%s: %w", what, err)
}

// refusedCode is Refused for the fields of a response.
func refusedCode(what string, code int16, message *string) error {
	return Refused(what, kerr.ErrorForCode(code), orEmpty(message))
}

// Code wraps a Kafka error so that it prints its name without the general explanation, for messages that have a better one.
func Code(err *kerr.Error) error { return &codeOnly{err} }

type codeOnly struct{ err *kerr.Error }

func (c *codeOnly) Error() string { return c.err.Message }
func (c *codeOnly) Unwrap() error { return c.err }

func orEmpty(s *string) string { return *cmp.Or(s, new(string)) }

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

func partitionName(topic string, partition int32) string {
	return model.TopicPartition{Topic: topic, Partition: partition}.String()
}

// without returns the brokers of list that are not in others, in the order of list.
func without(list, others []int32) []int32 {
	return slices.DeleteFunc(append([]int32{}, list...), func(id int32) bool { return slices.Contains(others, id) })
}

// notNil makes an empty list encode as [] rather than null.
func notNil(list []int32) []int32 {
	if list == nil {
		return []int32{}
	}
	return list
}

// formatMillis returns "" for a time that is not set.
func formatMillis(ms int64) string {
	if ms < 0 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}
