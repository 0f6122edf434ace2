package placement

import (
	"hash/crc32"
	"hash/fnv"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Partitioner returns the partition of a key that is not nil.
type Partitioner func(key []byte, partitions int) int32

// Java is the default of Kafka's own producer, and of franz-go, KafkaJS and kafka-python.
func Java(key []byte, partitions int) int32 {
	h := javaHashers.Get().(*javaHasher)
	defer javaHashers.Put(h)
	h.record.Key = key
	return int32(h.partitioner.Partition(&h.record, partitions))
}

// javaHasher reaches murmur2, which franz-go does not export. Its partitioner is too costly to create for every key.
type javaHasher struct {
	partitioner kgo.TopicPartitioner
	record      kgo.Record
}

var javaHashers = sync.Pool{New: func() any { return &javaHasher{partitioner: kgo.StickyKeyPartitioner(nil).ForTopic("")} }}

// Librdkafka is the default of that library, and of the clients that are built on it.
func Librdkafka(key []byte, partitions int) int32 {
	return int32(crc32.ChecksumIEEE(key) % uint32(partitions))
}

// Sarama is the default of that library.
func Sarama(key []byte, partitions int) int32 {
	fnv1a := func(key []byte) uint32 {
		h := fnv.New32a()
		_, _ = h.Write(key) // A hash never fails.
		return h.Sum32()
	}
	return int32(kgo.SaramaCompatHasher(fnv1a)(key, partitions))
}

// Partitioners has the known partitioners by the names that users give them.
var Partitioners = map[string]Partitioner{"java": Java, "librdkafka": Librdkafka, "sarama": Sarama}

// minOdds is how unlikely it must be that the keys of a sample fit a partitioner by chance. One key that somebody has put into one of six
// partitions by hand fits each partitioner with odds of 1 in 6, and four such keys with 1 in 1,296.
const minOdds = 1000

// Sample finds out from the keys in a topic which partitioners its producers may be using.
type Sample struct {
	// Partitions is the topic's number of partitions.
	Partitions int
	// Whole is set if the sample has all records that the topic has ever had.
	Whole bool

	// distinct has the checksums of the first keys, until there are enough.
	distinct []uint32
	fitting  []Partitioner
	// kept has the partitions of the first keys, for Client.
	kept map[string]int32
}

// Add takes a key that was found in a partition.
func (s *Sample) Add(partition int32, key []byte) {
	if len(key) == 0 { // librdkafka sends the empty key anywhere, as all do with null.
		return
	}
	if len(s.distinct) == 0 {
		s.fitting = []Partitioner{Java, Librdkafka, Sarama}
		s.kept = map[string]int32{}
	}
	if len(s.kept) < maxKeptKeys && len(key) <= maxKeptKeyBytes {
		s.kept[string(key)] = partition
	}
	if sum := crc32.ChecksumIEEE(key); !s.hasEnoughKeys() && !slices.Contains(s.distinct, sum) {
		s.distinct = append(s.distinct, sum)
	}
	s.fitting = slices.DeleteFunc(s.fitting, func(p Partitioner) bool { return p(key, s.Partitions) != partition })
}

func (s *Sample) hasEnoughKeys() bool {
	return math.Pow(float64(max(s.Partitions, 2)), float64(len(s.distinct))) >= minOdds
}

// IsNewTopic reports whether the topic has had only a few records, none of which speaks against Java's partitioner.
func (s *Sample) IsNewTopic() bool { return s.Whole && s.fits(Java, s.Partitions) }

// Predict returns the distinct partitions to which the producers may send a key. There are none if no partitioner is recognized.
func (s *Sample) Predict(key []byte) (partitions []int32) {
	if !s.hasEnoughKeys() {
		return nil
	}
	for _, partitioner := range s.fitting {
		if p := partitioner(key, s.Partitions); !slices.Contains(partitions, p) {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

const (
	maxKeptKeys     = 512
	maxKeptKeyBytes = 4 << 10
	// minKeysAfterGrowth keeps to minOdds although each key has two chances. For three partitions, the odds are (2/3)^20, or 1 in 3,325.
	minKeysAfterGrowth = 20
)

// Client returns the name of the one partitioner that fits the sample, or "". grown is set if some of the keys fit it only with a lower
// number of partitions, as those do that were written before partitions were added.
func (s *Sample) Client() (name string, grown bool) {
	if !s.hasEnoughKeys() || len(s.fitting) > 1 {
		return "", false
	}
	if len(s.fitting) == 1 {
		return s.clientWith(s.Partitions), false
	}
	for former := s.Partitions - 1; former > 1 && len(s.kept) >= minKeysAfterGrowth; former-- {
		if name := s.clientWith(former); name != "" {
			return name, true
		}
	}
	return "", false
}

func (s *Sample) clientWith(formerPartitions int) (only string) {
	for name, partitioner := range Partitioners {
		if !s.fits(partitioner, formerPartitions) {
			continue
		}
		if only != "" {
			return ""
		}
		only = name
	}
	return only
}

func (s *Sample) fits(partitioner Partitioner, formerPartitions int) bool {
	for key, partition := range s.kept {
		if partitioner([]byte(key), s.Partitions) != partition && partitioner([]byte(key), formerPartitions) != partition {
			return false
		}
	}
	return true
}
