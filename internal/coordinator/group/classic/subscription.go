package classic

import (
	"encoding/binary"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// sameTopics reports whether the metadata of two consumers name the same set of topics. The rest of it, such as the owned partitions,
// changes with every restart. Unreadable metadata names no topics.
func sameTopics(a, b []byte) bool {
	set := func(metadata []byte) []string {
		topics, _ := parseSubscription(metadata)
		lists.Sort(topics)
		return slices.Compact(topics)
	}
	return slices.Equal(set(a), set(b))
}

// parseSubscription reads the topics in a consumer's metadata. All versions begin with an int16 version, an array of strings
// and nullable bytes. ok is false for anything else.
func parseSubscription(b []byte) (topics []string, ok bool) {
	if len(b) < 6 || int16(binary.BigEndian.Uint16(b)) < 0 {
		return nil, false
	}
	n := int32(binary.BigEndian.Uint32(b[2:]))
	b = b[6:]
	if n < 0 || int64(n)*2 > int64(len(b)) {
		return nil, false
	}
	topics = make([]string, 0, n)
	for range n {
		if len(b) < 2 {
			return nil, false
		}
		size := int16(binary.BigEndian.Uint16(b))
		if b = b[2:]; size < 0 || int(size) > len(b) {
			return nil, false
		}
		topics = append(topics, string(b[:size]))
		b = b[size:]
	}
	if len(b) < 4 {
		return nil, false
	}
	size := int32(binary.BigEndian.Uint32(b))
	return topics, size >= -1 && int64(size) <= int64(len(b)-4)
}
