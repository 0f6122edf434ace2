// Package format gives the schema registry and its clients one view of Avro, Protobuf and JSON Schema: parsing,
// canonical text, equality, compatibility, and the conversion of records to and from JSON.
//
// format.go has the operations, and references.go follows the references of a schema. identity.go recognizes a schema in
// another spelling, flaws.go judges a new one, and tag.go reads which one a record names. The packages avro, protobuf and
// jsonschema do the work.
//
// Invariants:
//   - Nothing here opens a file or a connection. A reference is resolved only by the caller's Resolver.
//   - ParseWithin accepts what other registries may have stored. Admit applies the stricter rules for a new schema.
//   - Parsing the canonical or the normalized text of a schema gives a schema with the same key.
//   - A Schema is immutable and safe for concurrent use.
package format
