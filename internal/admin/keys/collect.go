package keys

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/internal/admin/keyview"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// DefaultMaxMatches is the number of matching keys that a request may have in memory, beyond one for each value of its
	// selector. They may have bytesPerMatch on average.
	DefaultMaxMatches = 1_000_000
	bytesPerMatch     = 1024
	// Near matches beyond these limits are only counted, even if a tombstone follows.
	maxNearKeys  = 10_000
	maxNearBytes = 8 << 20
)

// ErrTooManyMatches means that the matches do not fit into memory.
var ErrTooManyMatches = errors.New("too many keys match")

var errNoRoom = fmt.Errorf("%w to keep them in memory; select fewer people or topics at a time", ErrTooManyMatches)

// room is what is left of a limit on the keys in memory.
type room struct{ keys, bytes int }

func (r *Request) newRoom() *room {
	keys := cmp.Or(r.MaxMatches, DefaultMaxMatches+len(r.Selector.Values()))
	return &room{keys, keys * bytesPerMatch}
}

func (r *room) take(size int) bool {
	r.keys, r.bytes = r.keys-1, r.bytes-size
	return r.check() == nil
}

func (r *room) check() error {
	if r.keys < 0 || r.bytes < 0 {
		return errNoRoom
	}
	return nil
}

// collector keeps the keys of a topic that are like a value of the selector. Which of them match is known only at the end, when the
// census has chosen their readings.
type collector struct {
	selector *keyview.Selector
	decoder  *keyview.Decoder
	census   *keyview.Census
	locator  *keyview.Locator
	// values is set if the selector is for the fields of values.
	values *keyview.ValueDecoder
	// lookedUp is set if it has got only the records of exact keys.
	lookedUp bool
	// recordPart is set in a search for records. It names what is compared: "key", "value", or a header such as "subject header".
	recordPart string

	candidates          map[placedKey]*candidate
	matchRoom, nearRoom *room
	// unlisted has the hits of the near matches for which there was no room.
	unlisted         map[unlistedHit]bool
	records, keyless int64
	seen             sightings
	counter          counter
	// hits and now describe the present record.
	hits []keyview.Hit
	now  observation
}

type placedKey struct {
	partition int32
	// Only addByValue sets these.
	keyless, near bool
	key           string
}

type unlistedHit struct {
	class *keyview.Class
	hit   keyview.Hit
}

type candidate struct {
	*Match
	class    *keyview.Class
	hits     []keyview.Hit
	readings []keyReading
	// records counts those that match, also tombstones.
	records int64
	// In a search by value, these describe the key's newest record, whether or not that matches.
	newest       int64
	mayBeAborted bool
}

// keyReading is what is kept of one reading of a key.
type keyReading struct {
	view     keyview.View
	identity string
}

// newCollector takes the name of a decoder of keys. The registries may be nil.
func newCollector(topic, decoder string, s *keyview.Selector, keySchemas keyview.Registry, valueSchemas keyview.ValueRegistry, matchRoom *room) (*collector, error) {
	d, err := keyview.NewDecoder(topic, decoder, keySchemas)
	if err != nil {
		return nil, err
	}
	forLocator, err := keyview.NewDecoder(topic, decoder, keySchemas)
	c := &collector{selector: s, decoder: d, census: keyview.NewCensus(s), candidates: map[placedKey]*candidate{},
		matchRoom: matchRoom, nearRoom: &room{maxNearKeys, maxNearBytes}, unlisted: map[unlistedHit]bool{},
		locator: keyview.NewLocator(s, forLocator, valueSchemas)}
	if s.Query().InValue {
		c.values = keyview.NewValueDecoder(topic, s, valueSchemas)
	}
	return c, err
}

func isSame(h keyview.Hit) bool { return h.Likeness == keyview.Same }

// add takes the records of each partition in the order of their offsets.
func (c *collector) add(ctx context.Context, partition int32, r *record.Record, inTransaction bool) error {
	if c.records++; c.values != nil {
		return c.addByValue(ctx, partition, r, inTransaction)
	}
	readings := c.compareKey(ctx, r)
	if r.Key == nil {
		c.countForKeys(ctx, partition, r)
		return nil
	}
	class := c.classify(r.Key, readings, r.Value != nil)
	c.addSelected(len(readings))
	c.countForKeys(ctx, partition, r)
	k, matches := c.candidates[placedKey{partition: partition, key: string(r.Key)}], slices.ContainsFunc(c.hits, isSame)
	switch {
	case k == nil && (len(c.hits) == 0 || (!matches && r.Value == nil)):
		return nil
	case k == nil:
		var err error
		if k, err = c.admit(placedKey{partition: partition, key: string(r.Key)}, class, c.keep(r.Key, readings)); k == nil {
			return err
		}
		c.keepHeaders(k, r)
	case matches && r.Value != nil: // With other headers, the same bytes may be read differently.
		kept := c.keep(r.Key, readings)
		c.matchRoom.bytes -= sizeOf(kept) - sizeOf(k.readings)
		k.class, k.hits, k.readings = class, append(k.hits[:0], c.hits...), kept
		c.keepHeaders(k, r)
	}
	if matches {
		k.records++
	}
	k.note(partition, r, inTransaction)
	return c.matchRoom.check()
}

// compareKey sets c.hits and c.now for the key of a record, and returns its readings.
func (c *collector) compareKey(ctx context.Context, r *record.Record) (readings []keyview.Reading) {
	if r.Key == nil {
		c.keyless++
	} else {
		readings = c.decoder.Read(ctx, r.Key, keyview.LastHeader(r, format.KeyHeader))
	}
	c.hits = c.selector.Compare(c.hits[:0], r.Key, readings)
	c.observe(ctx, r, readings)
	return readings
}

// keepHeaders counts them as a part of the key, since a header may be as large as a record.
func (c *collector) keepHeaders(k *candidate, r *record.Record) {
	size := func() (n int) {
		for _, h := range k.headers {
			n += len(h.Key) + len(h.Value)
		}
		return n
	}
	before := size()
	k.headers = keyHeaders(r)
	c.matchRoom.bytes -= size() - before
}

func (c *collector) keep(key []byte, readings []keyview.Reading) []keyReading {
	kept := make([]keyReading, len(readings))
	for i := range readings {
		kept[i] = keyReading{readings[i].View(key), c.decoder.Identity(&readings[i])}
	}
	return kept
}

func sizeOf(readings []keyReading) (size int) {
	for _, r := range readings {
		size += len(r.view.Text)
	}
	return size
}

// admit adds a candidate with the hits of the present record. It returns nil if there is no room, which is an error only for a match.
// The decoded size counts too, because a schema can make a long text of a few bytes.
func (c *collector) admit(at placedKey, class *keyview.Class, readings []keyReading) (*candidate, error) {
	switch size, matches := max(len(at.key), sizeOf(readings)), slices.ContainsFunc(c.hits, isSame); {
	case matches && !c.matchRoom.take(size):
		return nil, errNoRoom
	case !matches && !c.nearRoom.take(size):
		for _, hit := range c.hits {
			c.unlisted[unlistedHit{class, hit}] = true
		}
		return nil, nil
	}
	k := &candidate{Match: &Match{Bytes: []byte(at.key)}, class: class, hits: slices.Clone(c.hits), readings: readings}
	c.candidates[at] = k
	return k, nil
}

func (m *Match) note(partition int32, r *record.Record, inTransaction bool) {
	m.Place = Place{Partition: partition, Offset: r.Offset, Timestamp: r.Timestamp, Tombstone: r.Value == nil}
	m.erased = IsErasure(r)
	if m.deleted = m.Tombstone && !inTransaction; m.Tombstone {
		return
	}
	if m.Values++; m.Values == 1 {
		m.firstValueOffset = r.Offset
	}
	m.lastValueTime = max(m.lastValueTime, r.Timestamp)
}

// hasKeyDeletedByOthers reports whether a key ends with a tombstone that no erasure has written.
func (c *collector) hasKeyDeletedByOthers() bool {
	for _, k := range c.candidates {
		if k.deleted && !k.erased {
			return true
		}
	}
	return false
}

// keyHeaderPrefixes begin the headers in which the serializers of Confluent, Spring and Apicurio say how to read a key.
var keyHeaderPrefixes = []string{format.KeyHeader, "__Key_", "apicurio.key."}

// keyHeaders returns the headers for a tombstone. The others may have personal data, which a tombstone would keep.
func keyHeaders(r *record.Record) (headers []record.KeyValue) {
	for h := range r.Headers() {
		if slices.ContainsFunc(keyHeaderPrefixes, func(prefix string) bool { return bytes.HasPrefix(h.Key, []byte(prefix)) }) {
			headers = append(headers, record.KeyValue{Key: bytes.Clone(h.Key), Value: bytes.Clone(h.Value)})
		}
	}
	return headers
}

// conclude sorts the candidates into matches and near matches. Without compaction, a tombstone removes no value.
func (c *collector) conclude(uncompacted, unfinished bool) *TopicFindings {
	f := &TopicFindings{Records: c.records, Keyless: c.keyless, Forms: c.census.Conclude(), Matches: []*Match{}, lookedUp: c.lookedUp}
	var others []*candidate
	var matches int64
	for _, k := range c.candidates {
		k.Key, k.identity = k.readings[k.class.Chosen].view, k.readings[k.class.Chosen].identity
		for _, hit := range k.hits {
			if likenessOf(k.class, hit) == keyview.Same && !slices.Contains(k.selectedBy, hit.Value) {
				k.selectedBy = append(k.selectedBy, hit.Value)
			}
		}
		if len(k.selectedBy) > 0 {
			f.Matches = append(f.Matches, k.Match)
			matches += k.records
		} else if k.Values > 0 && (uncompacted || !k.deleted) {
			others = append(others, k)
		}
	}
	lists.SortFunc(f.Matches, compareMatches)
	lists.SortFunc(others, func(a, b *candidate) int { return compareMatches(a.Match, b.Match) })
	if !c.lookedUp {
		f.Tally = c.counter.conclude(matches)
		f.LacksOrFields = c.lacksOrFields()
	}
	c.judge(f, others, unfinished)
	f.Doubts = append(f.Doubts, f.Mentions.doubts(len(c.selector.Values()))...)
	return f
}

// likenessOf takes a match in a reading that the census has not chosen for a near one. The key is not erased on a guess, and the
// user is not told that it is absent.
func likenessOf(class *keyview.Class, hit keyview.Hit) keyview.Likeness {
	switch {
	case hit.Reading == class.Chosen:
		return hit.Likeness
	case hit.Likeness == keyview.Same:
		return keyview.Near
	}
	return keyview.Different
}

func compareMatches(a, b *Match) int {
	return cmp.Or(cmp.Compare(a.Key.Text, b.Key.Text), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
}
