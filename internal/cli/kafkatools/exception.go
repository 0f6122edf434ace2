package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/printable"
)

// Java classes that several tools name.
const (
	kafkaErrors      = "org.apache.kafka.common.errors."
	kafkaException   = "org.apache.kafka.common.KafkaException"
	configException  = "org.apache.kafka.common.config.ConfigException"
	commandFailed    = "org.apache.kafka.tools.AdminCommandFailedException"
	operationFailed  = "org.apache.kafka.tools.AdminOperationException"
	illegalArgument  = "java.lang.IllegalArgumentException"
	runtimeException = "java.lang.RuntimeException"
	timeoutException = kafkaErrors + "TimeoutException"
)

// origin is where a failure arose. Kafka's tools choose the stream and the form by it.
type origin int

const (
	fromTool origin = iota
	fromUsage
	fromSetup // the client could not be made
	fromCluster
)

// exception is a failure under the name of the Java class that scripts search for. Without a class it is a bare message.
type exception struct {
	class, message string
	origin         origin
	cause          *exception
	// code is the protocol's error, if there is one.
	code error
}

func (e *exception) Error() string {
	if e.class == "" || e.message == "" {
		return e.class + e.message
	}
	return e.class + ": " + e.message
}

func (e *exception) Unwrap() error { return e.code }

func throw(class, format string, a ...any) *exception {
	return &exception{class: class, message: printable.Sprintf(format, a...)}
}

func tersef(format string, a ...any) error { return throw("", format, a...) }

func illegalf(format string, a ...any) error { return throw(illegalArgument, format, a...) }

func usagef(format string, a ...any) error { return throw("", format, a...).from(fromUsage) }

func (e *exception) from(o origin) *exception {
	e.origin = o
	return e
}

func (e *exception) causedBy(cause error) *exception {
	e.cause = asException(cause)
	return e
}

// awaited wraps a failure of the cluster as a Java future does.
func (e *exception) awaited() *exception {
	if e.origin != fromCluster {
		return e
	}
	return throw("java.util.concurrent.ExecutionException", "%v", e).causedBy(e)
}

// trace is Java's stack trace without the frames.
func (e *exception) trace() lines {
	if e.cause == nil {
		return lines(e.Error())
	}
	return lines(e.Error()) + "\nCaused by: " + e.cause.trace()
}

func (e *exception) messageAndTrace() lines {
	if e.class == "" {
		return lines(e.message)
	}
	return lines(e.message) + "\n" + e.trace() + "\n"
}

// explained returns the exception for err with the broker's message, if there is one. It returns nil if err is nil.
func explained(err error, message string) error {
	if err == nil {
		return nil
	}
	e := *asException(err)
	e.message = cmp.Or(printable.Escape(message), e.message)
	return &e
}

func asException(err error) *exception {
	if e, ok := errors.AsType[*exception](err); ok {
		return e
	}
	if refused, ok := errors.AsType[*admin.Refusal](err); ok {
		return asException(explained(refused.Err, refused.Message))
	}
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		return asException(shards.Errs[0].Err)
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		// kgo joins the broker's own message to the error of a failed authentication.
		detail := strings.Trim(strings.Replace(err.Error(), code.Error(), "", 1), ": ")
		return &exception{class: classOf(code), message: cmp.Or(detail, code.Description), origin: fromCluster, code: code}
	}
	if path, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(err, fs.ErrNotExist) {
		return throw("java.nio.file.NoSuchFileException", "%s", path.Path)
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kgo.ErrRecordTimeout) {
		return throw(timeoutException, "Timed out waiting for an answer: %v", err).from(fromCluster)
	}
	return throw(kafkaException, "%s", lines(err.Error()))
}

func classOf(code *kerr.Error) string {
	if code.Code == kerr.InvalidRecord.Code {
		return "org.apache.kafka.common.InvalidRecordException"
	}
	words := mapped(strings.Split(code.Message, "_"), capitalized)
	return kafkaErrors + cmp.Or(irregularClasses[code.Message], strings.Join(words, "")+"Exception")
}

// irregularClasses holds the exceptions whose names do not follow from the names of their error codes.
var irregularClasses = map[string]string{
	"UNKNOWN_SERVER_ERROR":                  "UnknownServerException",
	"CORRUPT_MESSAGE":                       "CorruptRecordException",
	"REQUEST_TIMED_OUT":                     "TimeoutException",
	"MESSAGE_TOO_LARGE":                     "RecordTooLargeException",
	"OFFSET_METADATA_TOO_LARGE":             "OffsetMetadataTooLarge",
	"NETWORK_EXCEPTION":                     "NetworkException",
	"INVALID_TOPIC_EXCEPTION":               "InvalidTopicException",
	"RECORD_LIST_TOO_LARGE":                 "RecordBatchTooLargeException",
	"TOPIC_AUTHORIZATION_FAILED":            "TopicAuthorizationException",
	"GROUP_AUTHORIZATION_FAILED":            "GroupAuthorizationException",
	"CLUSTER_AUTHORIZATION_FAILED":          "ClusterAuthorizationException",
	"TOPIC_ALREADY_EXISTS":                  "TopicExistsException",
	"INVALID_CONFIG":                        "InvalidConfigurationException",
	"OUT_OF_ORDER_SEQUENCE_NUMBER":          "OutOfOrderSequenceException",
	"DUPLICATE_SEQUENCE_NUMBER":             "DuplicateSequenceException",
	"INVALID_PRODUCER_ID_MAPPING":           "InvalidPidMappingException",
	"INVALID_TRANSACTION_TIMEOUT":           "InvalidTxnTimeoutException",
	"TRANSACTIONAL_ID_AUTHORIZATION_FAILED": "TransactionalIdAuthorizationException",
	"KAFKA_STORAGE_ERROR":                   "KafkaStorageException",
	"SASL_AUTHENTICATION_FAILED":            "SaslAuthenticationException",
	"NON_EMPTY_GROUP":                       "GroupNotEmptyException",
	"INVALID_REGULAR_EXPRESSION":            "InvalidRegularExpression",
}
