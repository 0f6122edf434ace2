package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/base/recordjson"
)

// Client asks one cluster. Apart from UseControllers, it is safe for concurrent use if Warn is.
type Client struct {
	Kgo  *kgo.Client
	Kadm *kadm.Client
	// Warn receives one sentence for each part that a result lacks. It runs on the caller's goroutine and may be nil.
	Warn func(message string)
	// Rights keeps the client from asking for optional parts of a result that the user would be denied. It may be nil.
	Rights *Rights

	incomplete  *atomic.Bool   // shared with the copies of the client
	controllers *controllerSet // nil unless UseControllers was called
	forwarder   kmsg.Requestor // nil unless the client comes from AroundUnreachable
}

// New wraps a client, which the caller still has to close. It is cheap enough to call for each question.
func New(cl *kgo.Client) *Client {
	return &Client{Kgo: cl, Kadm: kadm.NewClient(cl), incomplete: new(atomic.Bool)}
}

// Warnf gives Warn a sentence about a result.
func (c *Client) Warnf(format string, a ...any) {
	if c.Warn != nil {
		c.Warn(fmt.Sprintf(format, a...))
	}
}

// Refusal is an error code of the cluster, with the resource that it concerns and the broker's message, which may be empty.
type Refusal struct {
	What, Message string
	Err           error
	// Advice replaces the text of the error if it is set.
	Advice string
}

func (r *Refusal) Error() string {
	code, isCode := errors.AsType[*kerr.Error](r.Err)
	switch {
	case r.Advice != "":
		return r.Advice
	case errors.Is(r.Err, kerr.UnknownTopicOrPartition):
		return printable.Sprintf("%s does not exist (%s)", r.What, code.Message)
	case r.Message != "" && isCode:
		return printable.Sprintf("%s: %s (%s)", r.What, r.Message, code.Message)
	}
	return printable.Sprintf("%s: %v", r.What, r.Err)
}

func (r *Refusal) Unwrap() error { return r.Err }

// Refused returns a Refusal, or nil if err is nil.
func Refused(what string, err error, message string) error {
	if err == nil {
		return nil
	}
	return &Refusal{What: what, Message: message, Err: err}
}

// RefusedCode is Refused for the fields of a response.
func RefusedCode(what string, code int16, message *string) error {
	return Refused(what, kerr.ErrorForCode(code), OrEmpty(message))
}

// Code wraps a Kafka error so that it prints its name without the general explanation, for messages that have a better one.
func Code(err *kerr.Error) error { return &codeOnly{err} }

type codeOnly struct{ err *kerr.Error }

func (c *codeOnly) Error() string { return c.err.Message }
func (c *codeOnly) Unwrap() error { return c.err }

// OrEmpty returns "" for a null string of the protocol.
func OrEmpty(s *string) string { return *cmp.Or(s, new(string)) }

// PartitionName returns a name such as orders-0.
func PartitionName(topic string, partition int32) string {
	return model.TopicPartition{Topic: topic, Partition: partition}.String()
}

// NotNil makes an empty list encode as [] rather than null.
func NotNil(list []int32) []int32 {
	if list == nil {
		return []int32{}
	}
	return list
}

// Time is a point in time that may be unset, which is the zero value. Its text has milliseconds and is in UTC.
type Time struct{ time.Time }

// TimeOf converts a timestamp of the protocol, which is negative if it is not set.
func TimeOf(millis int64) Time {
	if millis < 0 {
		return Time{}
	}
	return Time{time.UnixMilli(millis).UTC()}
}

// Millis returns the milliseconds since 1970, or -1 if the time is not set.
func (t Time) Millis() int64 {
	if t.IsZero() {
		return -1
	}
	return t.UnixMilli()
}

// String returns "" if the time is not set.
func (t Time) String() string {
	if t.IsZero() {
		return ""
	}
	return t.Format(recordjson.TimeLayout)
}

// MarshalJSON writes String.
func (t Time) MarshalJSON() ([]byte, error) { return json.Marshal(t.String()) }

// Outcomes holds the result of a change for each name. It is nil for a success.
type Outcomes map[string]error

// Succeeded returns the sorted names without an error.
func (o Outcomes) Succeeded() []string {
	return slices.DeleteFunc(append([]string{}, lists.SortedKeys(o)...), func(name string) bool { return o[name] != nil })
}

// Err joins the errors in the order of their names.
func (o Outcomes) Err() error {
	var errs []error
	for _, name := range lists.SortedKeys(o) {
		errs = append(errs, o[name])
	}
	return errors.Join(errs...)
}

// TimeoutMillis tells the broker how long the caller waits.
func TimeoutMillis(ctx context.Context) int32 {
	left := time.Minute
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	return int32(min(max(left.Milliseconds(), 1), math.MaxInt32))
}
