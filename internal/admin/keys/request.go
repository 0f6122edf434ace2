package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/printable"
	"github.com/kbroker/kbroker/internal/schema/format"
)

// maxUnknownSchemas bounds the failed lookups for one topic. Many longs look as if they named a schema, each another one.
const maxUnknownSchemas = 1000

// Request asks about the keys of some people. It keeps no state between calls.
type Request struct {
	Client *admin.Client
	// Topic names one topic, whose failure fails the call. Otherwise Patterns are regular expressions for whole names, and a
	// topic that fails only makes the result incomplete.
	Topic    string
	Patterns []string
	Selector *keyview.Selector
	// Decoders has one of keyview.Decoders by topic. The empty name stands for all other topics.
	Decoders map[string]string
	// Registry is called once for each topic whose keys name a schema. It may be nil. The caller closes the client.
	Registry func(context.Context) (*schemas.Client, error)

	// Ignore lists the doubts that do not stop an erasure. Expect is the number of keys that the user has confirmed, or 0.
	Ignore  []DoubtKind
	Expect  int
	Caution Caution
	// UserChoosesTopics is set if nothing is erased unless the user picks topics from the findings. An id that may name something else in
	// one of them then needs no refusal.
	UserChoosesTopics bool
	// Reference goes into the receipt and the audit log.
	Reference string

	// Patience and MaxBatchBytes are those of Topic. MaxMatches bounds the keys in memory; 0 means DefaultMaxMatches.
	Patience                  time.Duration
	MaxBatchBytes, MaxMatches int
	// Progress, if set, is told how many of a topic's offsets have been read. Its calls do not overlap.
	Progress func(topic string, done, total int64)
}

// Validate finds the mistakes that need no cluster.
func (r *Request) Validate() error {
	if (r.Topic == "") == (len(r.Patterns) == 0) {
		return errors.New("give either a topic or patterns of topics")
	}
	if len(r.Reference) > copies.MaxLabelBytes || !utf8.ValidString(r.Reference) || strings.ContainsFunc(r.Reference, printable.IsControl) {
		return fmt.Errorf("the reference must be one line of at most %d bytes", copies.MaxLabelBytes)
	}
	for _, kind := range r.Ignore {
		if !slices.Contains(DoubtKinds, kind) {
			return fmt.Errorf("%q cannot be ignored: want one of %v", kind, DoubtKinds)
		}
	}
	for _, name := range r.Decoders {
		if _, err := keyview.NewDecoder("", name, nil); err != nil {
			return err
		}
	}
	for _, pattern := range r.Patterns {
		if _, err := topicsMatching(pattern, nil); err != nil {
			return err
		}
	}
	return nil
}

func (r *Request) topic(name string) *Topic {
	return &Topic{Client: r.Client, Name: name, Patience: r.Patience, MaxBatchBytes: r.MaxBatchBytes}
}

// catalog is a cluster's id, and the names of the topics that the user may see.
type catalog struct {
	cluster string
	topics  []string
}

func (r *Request) catalog(ctx context.Context) (c catalog, err error) {
	if err := r.Validate(); err != nil {
		return c, err
	}
	ctx, cancel := context.WithTimeout(ctx, r.Patience)
	defer cancel()
	resp, err := new(kmsg.MetadataRequest).RequestWith(ctx, r.Client.Kgo)
	if err != nil {
		return c, err
	}
	c.cluster = *cmp.Or(resp.ClusterID, new(""))
	for _, t := range resp.Topics {
		if t.Topic != nil && !model.IsInternalTopic(*t.Topic) && *t.Topic != model.SchemasTopic {
			c.topics = append(c.topics, *t.Topic)
		}
	}
	return c, nil
}

// selectTopics fails for a pattern without a match, because a typing error must not pass for a topic without the key.
func (r *Request) selectTopics(c catalog) (names []string, _ error) {
	if r.Topic != "" {
		names = []string{r.Topic}
	}
	for _, pattern := range r.Patterns {
		matching, err := topicsMatching(pattern, c.topics)
		if err != nil || len(matching) == 0 {
			return nil, cmp.Or(err, fmt.Errorf("no topic that you may describe matches '%s', which is a regular expression for whole names; "+
				"kbroker topic list shows what there is", pattern))
		}
		names = append(names, matching...)
	}
	for name := range r.Decoders {
		if name != "" && !slices.Contains(names, name) {
			return nil, fmt.Errorf("a decoder is given for %s, which is not among the topics", name)
		}
	}
	return slices.Compact(lists.Sorted(names)), nil
}

func (r *Request) newCollector(topic string, matchRoom *room) (*collector, error) {
	keySchemas, valueSchemas := r.registries()
	decoder := cmp.Or(r.Decoders[topic], r.Decoders[""], r.Selector.Decoder())
	return newCollector(topic, decoder, r.Selector, keySchemas, valueSchemas, matchRoom)
}

// registries returns nil twice if the request has no registry.
func (r *Request) registries() (keyview.Registry, keyview.ValueRegistry) {
	if r.Registry == nil {
		return nil, nil
	}
	registry := &lazyRegistry{request: r}
	return registry, registry
}

// lazyRegistry connects at the first key that names a schema, so that other topics need no registry.
type lazyRegistry struct {
	request *Request
	decoder *schemas.Decoder
	err     error
}

func (l *lazyRegistry) connect(ctx context.Context) error {
	if l.decoder == nil && l.err == nil {
		var client *schemas.Client
		if client, l.err = l.request.Registry(ctx); l.err == nil {
			l.decoder = client.NewDecoder(l.request.Patience/2, maxUnknownSchemas)
		}
	}
	return l.err
}

func (l *lazyRegistry) DecodeKey(ctx context.Context, topic string, key, header []byte) (format.DecodedKey, error) {
	if err := l.connect(ctx); err != nil {
		return format.DecodedKey{}, err
	}
	return l.decoder.DecodeKey(ctx, topic, key, header)
}

func (l *lazyRegistry) DecodeValue(ctx context.Context, topic string, value, header []byte) (format.DecodedKey, error) {
	if err := l.connect(ctx); err != nil {
		return format.DecodedKey{}, err
	}
	return l.decoder.DecodeValue(ctx, topic, value, header)
}
