package node

import (
	"context"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// Many clients depend on when Apache Kafka opens and closes a port, although the protocol says nothing about that. So the ports for
// clients go through this sequence, which make maintenance compares with Kafka's:
//
//	start  1. They are bound with the other sockets, so that a port in use is reported before anything is written.
//	       2. They refuse connections for as long as the start takes (sockets.Reserve).
//	       3. They listen when every API can be served (startServer).
//	stop   4. The broker hands over its partitions (controlledShutdown).
//	       5. It goes on answering, so that its clients learn where the partitions went (redirectClients).
//	       6. The controller fences it, which takes it off the list of brokers that clients get.
//	       7. The ports are closed. Each connection answers what it has received, apart from a waiting fetch, and ends (server.Shutdown).
//
// A start can wait for minutes, for example for the controllers. A new client that is refused tries its next bootstrap address at once.
// If it were accepted and got no answer, it would wait for its timeout of 15 to 75 seconds, beside brokers that are healthy. And scripts
// wait for a port to accept a connection, so one that has opened must stay open.

// redirectTime is how long Kafka's brokers answer after a handover, because they wait for their next heartbeat. It has to be well above
// a second, which is how often @platformatic/kafka retries.
const redirectTime = 2 * time.Second

// redirectClients keeps a broker answering after it has handed over its partitions.
//
// The handover takes milliseconds. KafkaJS and @platformatic/kafka look for a new leader or coordinator only after the old one has
// answered with an error such as NOT_COORDINATOR. If they found its port closed instead, they would use up their retries there and fail.
//
// The broker must not be fenced yet. @platformatic/kafka repeats a fetch at the old leader after it has refreshed its metadata, and ends
// its stream if that broker is missing there.
func (n *Node) redirectClients(ctx context.Context) {
	if n.server.HasClients() { // mutant: ports/close-after-handover
		loop.Sleep(ctx, redirectTime, nil)
	}
}
