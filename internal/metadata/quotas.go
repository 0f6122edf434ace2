package metadata

import (
	"cmp"
	"iter"
	"math"
)

// QuotaKey is a kind of client quota. The numbers are stored.
type QuotaKey uint8

// The quota keys. All are rates per second.
const (
	ProducerByteRate       QuotaKey = iota // bytes of Produce requests
	ConsumerByteRate                       // bytes of fetched records
	RequestPercentage                      // hundredths of a second of handler time
	ControllerMutationRate                 // partitions created or deleted
	ConnectionCreationRate                 // new connections
	// QuotaKeys is the number of keys.
	QuotaKeys
)

// String returns Kafka's name of a key below QuotaKeys.
func (k QuotaKey) String() string {
	return [QuotaKeys]string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"}[k]
}

// QuotaLimits holds the limit for each QuotaKey. 0 means that the key is not set.
type QuotaLimits [QuotaKeys]float64

// QuotaMatch tells how a component of a QuotaEntity selects clients. The numbers are stored.
type QuotaMatch uint8

// The kinds of components.
const (
	QuotaAbsent  QuotaMatch = iota // the entity has no such component
	QuotaDefault                   // every name that has no quota of its own
	QuotaNamed                     // one name
)

// QuotaName is one component of a QuotaEntity. Name is empty unless Match is QuotaNamed.
type QuotaName struct {
	Match QuotaMatch
	Name  string
}

func (n QuotaName) compare(o QuotaName) int {
	if n.Match != o.Match {
		return cmp.Compare(n.Match, o.Match)
	}
	return cmp.Compare(n.Name, o.Name)
}

// QuotaEntity selects the clients that quotas apply to: by user, by client id, by both, or by IP address alone.
type QuotaEntity struct{ User, ClientID, IP QuotaName }

func (e QuotaEntity) compare(o QuotaEntity) int {
	if c := e.User.compare(o.User); c != 0 {
		return c
	}
	return cmp.Or(e.ClientID.compare(o.ClientID), e.IP.compare(o.IP))
}

// Quotas is the client quotas of an image. It is immutable and safe for concurrent use.
type Quotas struct {
	entities sortedMap[QuotaEntity, QuotaLimits]
	shapes   quotaShapes
}

// quotaShapes counts entities by how they match the user and the client id. A request looks up eight shapes, and most clusters use
// one or two, so the counts save most of the searches.
type quotaShapes [QuotaNamed + 1][QuotaNamed + 1]int32

// Quotas returns the client quotas.
func (img *Image) Quotas() Quotas { return Quotas{img.quotas, img.quotaShapes} }

// Len returns the number of entities that have a limit.
func (q Quotas) Len() int { return mapLen(q.entities) }

// Of returns the limits that are set on exactly this entity.
func (q Quotas) Of(e QuotaEntity) QuotaLimits {
	if q.shapes[e.User.Match][e.ClientID.Match] == 0 {
		return QuotaLimits{}
	}
	limits, _ := mapGet(q.entities, e)
	return limits
}

// All iterates over the entities in order. IP entities come first.
func (q Quotas) All() iter.Seq2[QuotaEntity, QuotaLimits] { return mapFrom(q.entities, nil) }

// Same reports, in constant time, whether no record has touched the quotas between q and o.
func (q Quotas) Same(o Quotas) bool { return q.entities.tree == o.entities.tree }

const kindClientQuota recordKind = 24

// ClientQuotaRecord sets one limit of an entity. Value 0 removes it.
type ClientQuotaRecord struct {
	Entity QuotaEntity
	Key    QuotaKey
	Value  float64
}

func (*ClientQuotaRecord) kind() recordKind { return kindClientQuota }

func (r *ClientQuotaRecord) code(c *coder) {
	for _, n := range []*QuotaName{&r.Entity.User, &r.Entity.ClientID, &r.Entity.IP} {
		switch c.u8((*uint8)(&n.Match)); {
		case n.Match == QuotaNamed:
			c.str(&n.Name)
		case n.Match > QuotaNamed:
			c.fail("quota entity component of kind %d", n.Match)
		}
	}
	c.u8((*uint8)(&r.Key))
	bits := math.Float64bits(r.Value)
	if c.uvarint(&bits); c.reading {
		r.Value = math.Float64frombits(bits)
	}
	if math.IsNaN(r.Value) {
		c.fail("quota that is not a number")
	}
}

func (b *Builder) clientQuota(r *ClientQuotaRecord) error {
	if r.Key >= QuotaKeys || r.Value < 0 || math.IsNaN(r.Value) {
		return mismatch("quota key %d with value %v", r.Key, r.Value)
	}
	limits, before := b.next.Quotas().Of(r.Entity), mapLen(b.next.quotas)
	if limits[r.Key] = r.Value; limits == (QuotaLimits{}) {
		b.next.quotas = mapRemove(b.next.quotas, b.token, r.Entity)
	} else {
		b.next.quotas = mapPut(b.next.quotas, b.token, r.Entity, limits)
	}
	b.next.quotaShapes[r.Entity.User.Match][r.Entity.ClientID.Match] += int32(mapLen(b.next.quotas) - before)
	return nil
}

func (img *Image) yieldQuotas(yield func(Record) bool) bool {
	for e, limits := range img.Quotas().All() {
		for key := range QuotaKeys {
			if limits[key] > 0 && !yield(&ClientQuotaRecord{Entity: e, Key: key, Value: limits[key]}) {
				return false
			}
		}
	}
	return true
}
