package record

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"sync"
)

// Before Kafka 0.11, records travelled as a message set: a sequence of messages in format 0 or 1.
//
//	offset  bytes  field
//	     0      8  offset
//	     8      4  length      of what follows this field
//	    12      4  CRC-32      (IEEE) of everything from byte 16 on
//	    16      1  magic       0 or 1
//	    17      1  attributes  0-2 codec, 3 log append time
//	    18      8  timestamp   only in format 1
//	     .  4 + .  key         length -1: null
//	     .  4 + .  value       likewise
//
// A message with a codec is a wrapper: its value is a compressed message set, and its offset is that of the last inner message.
// Inner offsets are absolute in format 0 and relative in format 1.
const (
	atMessageCRC        = 12
	atMessageAttributes = 17
	atMessageTimestamp  = 18
	// lengthBytes is the size of the length of a key or a value.
	lengthBytes = 4
)

// atKeyLength returns the position of the key's length in a message.
func atKeyLength(magic int8) int { return atMessageTimestamp + 8*int(magic) }

// messageOverhead returns the size of a message without key and value.
func messageOverhead(magic int8) int { return atKeyLength(magic) + 2*lengthBytes }

// IsMessageSet reports whether b starts with a message in format 0 or 1.
func IsMessageSet(b []byte) bool { return len(b) > atMagic && b[atMagic] < Magic }

// Conversions have their own budget, so that other batches never wait for them (record.R6).
var (
	conversionBudget  = &budget{capacity: 128 << 20}
	conversionStreams = sync.Pool{New: func() any { return &stream{window: windowBytes, budget: conversionBudget} }}
)

func releaseConversionStream(s *stream) {
	s.close()
	conversionStreams.Put(s)
}

func readInt32(b []byte) int { return int(int32(binary.BigEndian.Uint32(b))) }

func appendInt32(dst []byte, n int) []byte { return binary.BigEndian.AppendUint32(dst, uint32(n)) }

// sealMessage sets the length and the checksum of a complete message.
func sealMessage(m []byte) {
	binary.BigEndian.PutUint32(m[atLength:], uint32(len(m)-LogOverhead))
	binary.BigEndian.PutUint32(m[atMessageCRC:], crc32.ChecksumIEEE(m[atMagic:]))
}

// The start of the bytes that the header checksum of an LZ4 frame covers. Format 0 includes the frame's magic by mistake (KIP-57).
const (
	lz4SumStandard = 4
	lz4SumFormat0  = 0
)

// setLZ4HeaderSum recomputes the header checksum of a frame. It leaves a truncated header for the decoder to refuse.
func setLZ4HeaderSum(frame []byte, from int) {
	end := 6 // magic, flags and block descriptor
	if len(frame) > end && frame[4]&lz4ContentSize != 0 {
		end += 8
	}
	if len(frame) > end {
		frame[end] = byte(shortXXH32(frame[from:end]) >> 8)
	}
}

// shortXXH32 is xxHash32 with seed 0 for fewer than 16 bytes. The LZ4 library does not export its own.
func shortXXH32(b []byte) uint32 {
	const prime1, prime2, prime3, prime4, prime5 = 2654435761, 2246822519, 3266489917, 668265263, 374761393
	h := prime5 + uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		h = bits.RotateLeft32(h+binary.LittleEndian.Uint32(b)*prime3, 17) * prime4
	}
	for _, c := range b {
		h = bits.RotateLeft32(h+uint32(c)*prime5, 11) * prime1
	}
	h = (h ^ h>>15) * prime2
	h = (h ^ h>>13) * prime3
	return h ^ h>>16
}
