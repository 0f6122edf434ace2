package coordinator

import "math"

// JavaHash is Java's String.hashCode, computed over UTF-16 code units. Each invalid UTF-8 byte counts as U+FFFD. Java sometimes merges
// several such bytes into one, but no client sends them.
func JavaHash(s string) int32 {
	var h int32
	for _, r := range s {
		if r < 0x10000 {
			h = 31*h + r
			continue
		}
		r -= 0x10000
		h = 31*h + (0xd800 + r>>10)
		h = 31*h + (0xdc00 + r&0x3ff)
	}
	return h
}

// PartitionFor is Kafka's choice of the partition that holds the state of a group or a transactional id: abs(hash) % n,
// where the one value without a positive counterpart becomes 0.
func PartitionFor(key string, partitions int32) int32 {
	h := JavaHash(key)
	switch {
	case h == math.MinInt32:
		h = 0
	case h < 0:
		h = -h
	}
	return h % partitions
}
