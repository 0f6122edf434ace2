// Package schemas is the client of a schema registry, built in or not, for the command line and the console.
//
// client.go connects, subjects.go has the operations on subjects, and diff.go compares versions. decode.go and
// encode.go convert records in the framing of Confluent's serializers. The requests are those of franz-go's sr, to which
// client.go adds retries and limits, and go-difflib matches the lines. inventory.go reads a whole registry, and copy.go
// writes it to another.
//
// Invariants:
//   - A record that cannot be decoded yields a reason, and has no effect on other records.
//   - The size of an answer of the registry and the cache of a Decoder are bounded.
//   - No error shows the password of a URL.
package schemas
