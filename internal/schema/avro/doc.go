// Package avro parses, prints and compares Avro schemas, and converts their records to and from JSON.
//
// Java's Avro library is the model, because existing registries use it: parse.go accepts what it accepts, print.go
// prints what it prints, and check.go gives its verdicts. test/compat/matrix compares them with the original.
//
// github.com/twmb/avro checks names, and the tests compare records with it. It cannot do the rest:
//   - parse.go and print.go: a GUID is a hash of Java's text, and the library does not keep the order of properties. It
//     also refuses the invalid defaults that stored schemas have.
//   - check.go: its verdicts differ from Java's on decimals, aliases and unions.
//   - encode.go and scalars.go: it reads some values as others, such as null as NaN, 1e60 as infinity and any string as a
//     decimal, and in a union it reports the failure of the wrong branch.
//   - decode.go and defaults.go: it has no limit on the size of a decoded value. Records that each hold the next one twice
//     expand no bytes at all into billions of values, and the console decodes inside the broker.
//
// A Schema is immutable and safe for concurrent use.
package avro
