// Package recordschema turns the records of Kafka's internal topics into JSON, with the field names that Kafka's own tools
// print. The console and the command line show them with it. The coordinators have codecs of their own.
//
// The files in schemas/ list the layouts. A line "key TYPE NAME" or "value TYPE NAME" begins a layout, and the indented lines
// below it are "FIELD TYPE". These words may follow:
//
//	v=0-3        the versions that exist, or that have the field; "2+" has no end
//	flexible=4+  the versions with compact lengths and tagged fields (KIP-482)
//	tag=1        a tagged field, which appears only if the record has it
//	nullable     a struct that may be null
//
// Any bytes are safe to decode: time and memory grow only with their length.
package recordschema
