package kafkatools

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/recordschema"
	"github.com/kbroker/kbroker/protocol/record"
)

// recordDecoder returns the text of a record's key and value. Either is nil if it is not printed.
type recordDecoder func(*record.Record) (key, payload []byte)

// newRecordDecoder returns nil unless an option asks for the content of records.
func newRecordDecoder(s *session) (recordDecoder, error) {
	switch {
	case s.has("offsets-decoder"):
		return coordinatorDecoder(model.GroupMetadataTopic), nil
	case s.has("transaction-log-decoder"):
		return coordinatorDecoder(model.TransactionStateTopic), nil
	case s.has("share-group-state-decoder"):
		return coordinatorDecoder(model.ShareGroupStateTopic), nil
	case s.has("cluster-metadata-decoder"):
		return decodeMetadata, nil
	case len(s.among("print-data-log", "key-decoder-class", "value-decoder-class")) == 0:
		return nil, nil
	}
	key, badKey := fieldDecoder(s, "key-decoder-class")
	value, badValue := fieldDecoder(s, "value-decoder-class")
	return func(r *record.Record) (_, _ []byte) { return key(r.Key), value(r.Value) }, cmp.Or(badKey, badValue)
}

// fieldDecoder uses the deserializer that does the same as one of Kafka's decoders.
func fieldDecoder(s *session, name string) (func([]byte) []byte, error) {
	class := cmp.Or(kafkaClass(s.value(name)), "StringDecoder")
	deserialize, err := takeDeserializer(settings{name: strings.TrimSuffix(class, "Decoder") + "Deserializer"}, name, "")
	if err != nil {
		return nil, tersef("--%s %s is not supported: %s", name, s.value(name), noJavaClasses)
	}
	return func(field []byte) []byte {
		if field == nil {
			return nil
		}
		text, err := deserialize([]byte{}, field)
		if err != nil {
			return []byte(err.Error())
		}
		return text
	}, nil
}

func coordinatorDecoder(topic string) recordDecoder {
	return func(r *record.Record) (key, payload []byte) {
		decoded, err := decodeInternal(topic, r.Key, r.Value)
		switch {
		case errors.Is(err, recordschema.ErrUnknown) && decoded.Key == nil:
			return fmt.Appendf(nil, "Unknown record type %d at offset %d, skipping.", decoded.Type, r.Offset), nil
		case err != nil:
			return fmt.Appendf(nil, "Error at offset %d, skipping. %v", r.Offset, err), nil
		}
		key = fmt.Appendf(nil, `{"type":"%d","data":%s}`, decoded.Type, decoded.Key)
		if decoded.Value == nil {
			return key, []byte("<DELETE>")
		}
		if decoded.Name == "GroupMetadata" && bytes.HasPrefix(decoded.Value, []byte(`{"protocolType":"consumer"`)) {
			decoded.Value = expandConsumerProtocol(decoded.Value)
		}
		return key, fmt.Appendf(nil, `{"version":"%d","data":%s}`, decoded.Version, decoded.Value)
	}
}

// These match fields of decoded records. A string cannot contain such text, because its quotes are escaped.
var (
	consumerProtocolField  = regexp.MustCompile(`,"(subscription|assignment)":"([^"]*)"`)
	transactionStatusField = regexp.MustCompile(`,"transactionStatus":(\d+)`)
)

// expandConsumerProtocol decodes the subscriptions and assignments of a classic group. It keeps those that it cannot read.
func expandConsumerProtocol(group []byte) []byte {
	return consumerProtocolField.ReplaceAllFunc(group, func(field []byte) []byte {
		parts := consumerProtocolField.FindSubmatch(field)
		decode := recordschema.DecodeAssignment
		if string(parts[1]) == "subscription" {
			decode = recordschema.DecodeSubscription
		}
		data, _ := base64.StdEncoding.AppendDecode(nil, parts[2]) // recordschema has written it
		expanded, err := decode(data)
		if err != nil {
			return field
		}
		return fmt.Appendf(nil, `,"%s":%s`, parts[1], expanded)
	})
}

// transactionStates holds Kafka's names by their numbers in __transaction_state.
var transactionStates = []string{
	"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence",
}

// decodeInternal is recordschema.Decode with the state of a transaction as a name, as Kafka's tools print it.
func decodeInternal(topic string, key, value []byte) (recordschema.Record, error) {
	r, err := recordschema.Decode(topic, key, value)
	if parts := transactionStatusField.FindSubmatch(r.Value); parts != nil {
		if n, _ := strconv.Atoi(string(parts[1])); n < len(transactionStates) { // the pattern admits only digits
			r.Value = bytes.Replace(r.Value, parts[0], fmt.Appendf(nil, `,"transactionStatus":%q`, transactionStates[n]), 1)
		}
	}
	return r, err
}

func decodeMetadata(r *record.Record) (key, payload []byte) {
	decoded, err := recordschema.DecodeMetadata(r.Value)
	if err != nil {
		return nil, fmt.Appendf(nil, "Error at %d, skipping. %v", r.Offset, err)
	}
	return nil, fmt.Appendf(nil, `{"type":"%s","version":%d,"data":%s}`, upperSnake(decoded.Name), decoded.Version, decoded.Value)
}

var wordBoundary = regexp.MustCompile(`([a-z])([A-Z])|([A-Z])([A-Z][a-z]{2})`)

// upperSnake turns TopicRecord into TOPIC_RECORD.
func upperSnake(name string) string {
	return strings.ToUpper(wordBoundary.ReplaceAllString(name, "$1${3}_$2$4"))
}
