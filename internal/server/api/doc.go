// Package api serves Kafka's requests, with one file per API key, named NN_name.go. Each file registers the versions that
// it serves. ApiVersions and docs/reference/apis.md are generated from these registrations. An unregistered key closes the connection.
//
// The package works on decoded messages: internal/server reads the frames and sends the responses in order. Decisions about
// partitions, groups and the cluster are made behind the interfaces of backend.go.
//
//	frame --server--> Request --handler--> authorize -> one backend call -> shape --Reply--> server --> socket
//	                                             |            |
//	                                        Authorizer     Backends: data plane, cluster view, controller, groups
//
// A handler is a method of *Service. Most return their response and may block the connection. Produce and Fetch take a
// reply function and may call it later from any goroutine.
//
// Invariants (tests cite them):
//
//	api.A1  Every request gets exactly one Reply. Only the reply to a Produce with acks=0 sends nothing.
//	api.A2  A handler never panics, and it allocates in proportion to the request's size.
//	api.A3  Responses are deterministic. Lists follow the order of the request, or are sorted if the request names no items.
//	api.A4  An item that a handler refuses (no right, unknown id, duplicate) fails alone. The backend still serves the others.
//	api.A5  Fetch responses are encoded here exactly as kmsg would, but without the record bytes. Those stay in their files
//	    until they are sent, or in one buffer if they were converted.
//	api.A6  A handler authorizes an item before a backend acts on it, on every listener and inside an Envelope.
//	    testdata/rights.txt lists the rights.
//	api.A7  A legacy version passes the same checks as the others. Only its requests wait for conversions or hold their memory.
//	api.A8  No response takes more memory than socket.response.max.bytes. API.Cost bounds what grows with the request, withinLimit
//	    what a request can repeat, and finish the rest before it is encoded. Records in files do not count.
//	api.A9  No string of a response is longer than protocol.MaxStringBytes.
//	api.A10 Only a request that Apache Kafka forwards too may wait for the controller as long as it takes. Others leave that to the
//	    background, and an outage delays them for half a second at most.
package api

//go:generate go run github.com/kbroker/kbroker/internal/release/gen/apis -docs ../../../docs
