package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrMalformed marks bytes that are not a Kafka request.
var ErrMalformed = errors.New("malformed request")

// RequestHeader is the header of a request. Body points into the frame.
type RequestHeader struct {
	Key, Version  int16
	CorrelationID int32
	// ClientID is nil when the client gave none.
	ClientID *string
	// Body is what follows the header, its tags included.
	Body []byte
}

const (
	fixedHeader   = 8
	maxHeaderTags = 10_000 // Kafka's own bound
)

// ParseRequestHeader reads the header of a frame, which excludes the length prefix. flexibleFrom returns the first version of
// a key whose header has tags, or -1. Key, Version and CorrelationID are valid even for an unknown key or version, so the
// request can still be answered.
func ParseRequestHeader(frame []byte, flexibleFrom func(key int16) int16) (RequestHeader, error) {
	return ParseNextRequestHeader(frame, flexibleFrom, nil)
}

// ParseNextRequestHeader is ParseRequestHeader for a connection whose previous request had the given client id, which may
// be nil. If the id is the same again, as it nearly always is, the result shares that pointer and nothing is allocated.
func ParseNextRequestHeader(frame []byte, flexibleFrom func(key int16) int16, clientID *string) (RequestHeader, error) {
	if len(frame) < fixedHeader {
		return RequestHeader{}, fmt.Errorf("%w: %d bytes are fewer than a header of %d", ErrMalformed, len(frame), fixedHeader)
	}
	h := RequestHeader{
		Key: int16(binary.BigEndian.Uint16(frame)), Version: int16(binary.BigEndian.Uint16(frame[2:])),
		CorrelationID: int32(binary.BigEndian.Uint32(frame[4:])),
	}
	rest := frame[fixedHeader:]
	if len(rest) < 2 {
		return h, fmt.Errorf("%w: the header ends before the client id", ErrMalformed)
	}
	n := int(int16(binary.BigEndian.Uint16(rest)))
	rest = rest[2:]
	switch {
	case n < -1 || n > len(rest):
		return h, fmt.Errorf("%w: client id of %d bytes, %d left", ErrMalformed, n, len(rest))
	case n >= 0 && clientID != nil && *clientID == string(rest[:n]):
		h.ClientID, rest = clientID, rest[n:]
	case n >= 0:
		id := string(rest[:n])
		h.ClientID, rest = &id, rest[n:]
	}
	if from := flexibleFrom(h.Key); from >= 0 && h.Version >= from {
		var err error
		if rest, _, err = skipTags(rest, tagKinds{}); err != nil {
			return h, err
		}
	}
	h.Body = rest
	return h, nil
}

// skipTags steps over a tag section. cost is the most memory that decoding it takes, given the layout's tags.
func skipTags(b []byte, kinds tagKinds) (rest []byte, cost int64, err error) {
	count, n := binary.Uvarint(b)
	if n <= 0 || count > maxHeaderTags {
		return nil, 0, fmt.Errorf("%w: bad number of tags", ErrMalformed)
	}
	b = b[n:]
	for range count {
		tag, n := binary.Uvarint(b)
		if n <= 0 {
			return nil, 0, fmt.Errorf("%w: bad tag", ErrMalformed)
		}
		size, m := binary.Uvarint(b[n:])
		if m <= 0 || size > uint64(len(b)-n-m) {
			return nil, 0, fmt.Errorf("%w: bad tag size", ErrMalformed)
		}
		if kinds.text&(1<<tag) != 0 {
			if length, _ := binary.Uvarint(b[n+m:][:size]); length > MaxStringBytes+1 { // a compact length counts from 1
				return nil, 0, errLongString(length - 1)
			}
		}
		cost += tagCost(tag, size, kinds.fixed)
		b = b[n+m+int(size):]
	}
	return b, cost, nil
}

// CheckFirstBytes recognizes HTTP, SSH and TLS by the first four bytes of a connection, and returns an error that names the
// protocol. Read as the length of a Kafka frame, those bytes would mean hundreds of megabytes.
func CheckFirstBytes(b []byte) error {
	if len(b) < 4 {
		return nil
	}
	switch string(b[:4]) {
	case "GET ", "POST", "HEAD", "PUT ", "OPTI", "DELE", "PATC", "CONN", "PRI ":
		return fmt.Errorf("%w: the peer speaks HTTP; this is a Kafka listener", ErrMalformed)
	case "SSH-":
		return fmt.Errorf("%w: the peer speaks SSH; this is a Kafka listener", ErrMalformed)
	}
	if b[0] == 0x16 && b[1] == 3 {
		return fmt.Errorf("%w: the peer begins TLS; this listener is plaintext", ErrMalformed)
	}
	return nil
}
