// Package jsonschema parses and compares JSON Schemas of the drafts 4 to 2020-12, and validates documents.
//
// index.go finds the subschemas of a text and resolves references. parse.go and keywords.go translate every draft into
// the few operations of model.go. validate.go applies them to a document. check.go proves that a reader accepts all
// that a writer accepts, from what facts.go knows about the writer's values; compare.go has the rules for single
// keywords, alternatives.go those for anyOf and oneOf, and classes.go finds the subschemas that have not changed.
//
// The check needs a validator that works on its model and within its budget, so there is no second one for records.
// The tests compare it with github.com/santhosh-tekuri/jsonschema. That library stays out of the binary, because it
// compiles the metaschemas of all drafts when a program starts.
//
// Invariants:
//   - The check is sound: if it returns no reason, every document that is valid for the writer is valid for the reader.
//     It may refuse a pair that it cannot prove. A lenient check leaves out the documents with properties that the
//     reader declares and the writer does not mention.
//   - format, default and the other annotations have no effect on validity.
//   - A $ref leads into the schema or one of its imports. No file or URL is opened, for $schema neither.
//   - Every cycle in the model passes through a property or an item.
//   - A check and a validation have a budget of steps.
//   - A Schema is immutable and safe for concurrent use.
package jsonschema
