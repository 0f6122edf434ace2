// Package server speaks Kafka's wire protocol on sockets. It accepts connections within limits, authenticates them, cuts the
// stream into frames, decodes requests, hands them to internal/server/api, and sends the answers in request order. It does not
// interpret requests. It only knows that an API may be pipelined: the request after a Produce is served before the Produce is
// answered.
//
//	socket --> reader: frame, guard, decode, checkpoint, Serve ------+--> answer at once: sent by the reader itself
//	              ^         |                                        |
//	              |         +--> queue of pending requests <--reply--+--> later, from any goroutine
//	          room, turn         |
//	              ^              v  head is answered
//	              +---------- send: encode, coalesce, sendfile --> socket        (writer goroutine, or the reader)
//
// An idle connection has one goroutine, its reader. The reader authenticates the peer, and then reads, decodes and serves one
// request after another. A writer starts when another goroutine answers the request at the head of the queue, and ends when no
// answer is ready. Only the holder of the queue's write token sends. The reader takes the token for answers that are ready when
// their handler returns, which saves a goroutine switch. So does the goroutine of a Fetch that has waited (api.Reply.Direct).
// Under TLS, another goroutine serves a large Produce in the reader's place.
//
// A connection holds at most pendingRequests unanswered requests of together pendingBytes, one frame read ahead, and one
// answer to a request other than Produce. A frame has at most socket.request.max.bytes. While writes without a producer id
// stall, it holds fewer: see stalledRequests.
//
// Invariants (tests cite them):
//
//	server.S1  Answers leave in the order of the requests, each whole or the connection is closed.
//	server.S2  A request other than Produce is handled only after every earlier one that is not a Produce was sent.
//	server.S3  Nothing a peer sends makes the process panic or allocate more than protocol.Guard allows. Memory for a large
//	    frame is allocated only as its bytes arrive.
//	server.S4  A Produce frame is reused as soon as its handler has returned; frames of other requests are never reused.
//	server.S5  Record slices of Fetch answers are released exactly once, whatever happens to the connection.
//	server.S6  Shutdown returns only after every goroutine of the package has ended.
//	server.S7  An answer that is ready waits only for requests that have come in already, maxDeferredBytes of them at most, never for
//	    the peer or for another answer.
//	server.S8  A request reaches the service only through conn.checkpoint, and only after the connection has authenticated.
//	server.S9  A throttled answer leaves at once. No later request of its connection is served until the throttle time is over.
//	server.S10 A listening socket reads from at most maxLogins connections that have not authenticated, each for at most loginTimeout.
//	    One address cannot keep another from its turn. The addresses of other nodes have as many places of their own.
//	server.S11 Large frames, requests and responses are bounded over all connections, whatever the configuration. A request that waits
//	    keeps no other from its memory: see share.
//	server.S12 The handlers of a connection run one at a time, in the order of the requests.
//	server.S13 A request of another node never waits for memory that a client holds.
//	server.S14 A response with records is listed by Undelivered from when it is answered until the peer's machine has all of it, or its
//	    connection is reset, or it is broken off.
//	server.S15 Handshakes, large responses and the codecs of large Produce requests compute in turns (package compute). No turn is held
//	    while a socket is read or written, or while a handler waits. Small requests, fetches and the requests of nodes take none.
//	server.S16 When the server stops, a connection reads no further request, and ends as soon as those that it has read are answered. One
//	    on which an application's Fetch waits ends at once, without an answer, unless the next request is a Produce.
package server
