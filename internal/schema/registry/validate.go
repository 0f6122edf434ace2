package registry

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/internal/schema/state"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// validationTimeout is how long a Produce request waits for the registry. It ends well before clients give up.
	validationTimeout = 5 * time.Second
	// maxBatchSchemas bounds the different schemas of the keys, and of the values, in a batch.
	maxBatchSchemas = 1000
)

var tagHeaders = []string{format.KeyHeader, format.ValueHeader}

// CheckBatch returns *record.RecordErrors unless the keys and values of a producer's batch have the ids that their topic asks for.
// Known ids need neither the leader nor a lock. An id is refused only by a state that is current (registry.R3); without one, the
// error is retriable.
func (r *Registry) CheckBatch(ctx context.Context, began time.Time, topic string, rules *config.TopicSchemas, records []byte) error {
	batch, err := record.ParseBatch(records)
	if err != nil {
		return fmt.Errorf("%w: %w", err, kerr.InvalidRecord)
	}
	keys, values := newPartTags(topic, "key", rules.KeyStrategy), newPartTags(topic, "value", rules.ValueStrategy)
	var refused error
	err = batch.Prefixes(record.MaxBatchContent, tagHeaders, func(i int32, p *record.Prefixes) bool {
		if rules.ValidateKeys {
			refused = keys.add(i, p.Key, p.Headers[0])
		}
		if rules.ValidateValues && refused == nil {
			refused = values.add(i, p.Value, p.Headers[1])
		}
		return refused == nil
	})
	switch {
	case err != nil:
		refused = fmt.Errorf("%w: %w", err, kerr.InvalidRecord)
	case refused == nil && len(keys.found)+len(values.found) > 0:
		refused = r.checkTags(ctx, began.Add(validationTimeout), &keys, &values)
	}
	if refused != nil && batch.VerifyCRC() != nil {
		return kerr.CorruptMessage // the producer has sent something else, and may try again
	}
	return refused
}

func (r *Registry) checkTags(ctx context.Context, deadline time.Time, keys, values *partTags) error {
	check := func(v state.View) error { return cmp.Or(keys.check(v), values.check(v)) }
	// The usual case needs no timer.
	account, s := r.o.Memory.Open(), r.Loaded()
	known := s != nil && check(state.View{State: s, Memory: account}) == nil
	account.Close()
	if known {
		return nil
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	switch err := r.read(ctx, state.AllowAll, Immutable, check); {
	case err == nil || errors.Is(err, kerr.InvalidRecord):
		return err
	case state.CodeOf(err) == state.TooLarge:
		return fmt.Errorf("%w: %w", err, kerr.InvalidRecord)
	default:
		// Every client retries this code, and knows that nothing was appended. Kafka uses it while a transaction cannot be verified.
		return fmt.Errorf("the schema ids cannot be validated: %w: %w", err, kerr.NotEnoughReplicas)
	}
}

// partTags collects the different schemas of the keys or of the values in a batch.
type partTags struct {
	state.Usage
	// found is sorted by tag.
	found []firstUse
}

type firstUse struct {
	format.Tag
	record int32
}

func newPartTags(topic, part, class string) partTags {
	strategy, _ := config.ParseSubjectStrategy(class)
	return partTags{Usage: state.Usage{Topic: topic, Part: part, Strategy: strategy}}
}

func (p *partTags) add(index int32, data, header []byte) error {
	if data == nil {
		return nil
	}
	tag, _, ok := format.ReadTag(data, header)
	if !ok {
		return p.refuse(index, "The "+p.Part+" has no schema id. Write it with a serializer of the schema registry.")
	}
	at, seen := slices.BinarySearchFunc(p.found, tag, func(a firstUse, b format.Tag) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), bytes.Compare(a.GUID[:], b.GUID[:]))
	})
	switch {
	case seen:
	case len(p.found) == maxBatchSchemas:
		return p.refuse(index, fmt.Sprintf("The batch has more than %d different schemas. Send smaller batches.", maxBatchSchemas))
	default:
		p.found = slices.Insert(p.found, at, firstUse{tag, index})
	}
	return nil
}

func (p *partTags) check(v state.View) error {
	for _, use := range p.found {
		if err := v.CheckUsage(use.Tag, p.Usage); err != nil {
			return p.refuse(use.record, err.Error())
		}
	}
	return nil
}

func (p *partTags) refuse(index int32, reason string) error {
	message := fmt.Sprintf("Topic %s has confluent.%s.schema.validation=true. %s", p.Topic, p.Part, reason)
	return &record.RecordErrors{Code: kerr.InvalidRecord, Message: message, Records: []record.RecordError{{Index: index, Message: message}}}
}
