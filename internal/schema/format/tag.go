package format

import (
	"encoding/binary"
	"fmt"
	"strconv"
)

// The headers that can name the schema of a record's key and value, in place of a prefix.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// The first byte of a prefix or a header says what follows it.
const (
	magicID   = 0 // An id of 4 bytes.
	magicGUID = 1 // A GUID of 16 bytes.
)

// Tag is how a record names its schema: by a positive ID, or else by GUID.
type Tag struct {
	ID   int32
	GUID [16]byte
}

// String returns the id, or the GUID in the form of a UUID.
func (t Tag) String() string {
	if g := t.GUID; t.ID == 0 {
		return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
	}
	return strconv.Itoa(int(t.ID))
}

// ReadTag reads the tag of a key or a value from its header or, if that is nil, from its first bytes. rest is what follows the tag.
func ReadTag(data, header []byte) (_ Tag, rest []byte, ok bool) {
	if header != nil {
		data = header
	}
	switch {
	case len(data) >= 5 && data[0] == magicID && int32(binary.BigEndian.Uint32(data[1:])) > 0:
		return Tag{ID: int32(binary.BigEndian.Uint32(data[1:]))}, data[5:], true
	case len(header) >= 17 && header[0] == magicGUID:
		return Tag{GUID: [16]byte(header[1:])}, header[17:], true
	}
	return Tag{}, nil, false
}
