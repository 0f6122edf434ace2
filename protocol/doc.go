// Package protocol is the outermost layer of Kafka's wire format: request headers, error codes, and the checks that an
// untrusted frame must pass before it is decoded. kmsg defines the messages, and protocol/record the record batches.
// It is meant for other programs too, such as a proxy that reads requests from clients that it does not trust.
//
//	frame    length (i32, not counted) | header | body
//	header   api key (i16) | version (i16) | correlation id (i32) | client id (nullable string) | tags, if flexible
//
// Invariants:
//
//	protocol.F1  No frame causes a panic. A body that passes Guard decodes to at most 64 MiB plus four times its size.
//	protocol.F2  An error carries its code as a *kerr.Error in its chain, and CodeOf never goes by its text. A caller may translate
//	    that code: a coordinator does so for the errors of its log, and a handler for a version that does not know the code.
//	protocol.F3  No string of a body that passes Guard, and no result of MessageOf, is longer than MaxStringBytes.
package protocol
