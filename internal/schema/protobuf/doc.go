// Package protobuf parses, prints and compares Protobuf schemas, and converts their records to and from JSON.
//
// compile.go links a file with its imports, by means of protocompile. builtin.go has the imports that serializers do
// not register. print.go turns the descriptor into text, check.go compares descriptors, and codec.go converts records.
// flaws.go and shape.go deal with the texts of other registries, and cost.go estimates the memory of all this.
//
// Invariants:
//   - An import is a reference or a built-in file, never a file on disk.
//   - A schema prints the same whether it came as text or as a descriptor.
//   - Printing keeps the order of message types, map entries included, because records name their type by position.
//   - A Schema is immutable and safe for concurrent use.
package protobuf
