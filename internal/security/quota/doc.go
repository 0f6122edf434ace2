// Package quota measures what clients use and computes how long they must wait, with Kafka's arithmetic. The limits come from the
// cluster image. The package does not delay clients itself: request handlers put the throttle time into the response, and the server mutes the
// connection (KIP-219). docs/reference/quotas.md describes the behaviour for users.
//
//	entity.go       entities in Kafka's requests
//	client.go       precedence, and the rule of each quota
//	connections.go  the connection rate per address
//	rate.go         pure: sampled rates and token buckets
//	manager.go      the table of sensors, one per quota and group of clients that share it
//
// Invariants (tests cite them):
//
//	quota.Q1  Without quotas in the image, a request costs one comparison: no lock, no allocation and no reading of the clock.
//	quota.Q2  Each key comes from the most specific entity that sets this key. A default gives every name a budget of its own.
//	quota.Q3  A changed limit applies to the next request, and recorded usage stays.
//	quota.Q4  The memory of sensors is bounded. When the table is full, new clients share one budget per configured entity.
//	quota.Q5  The number of metric series is bounded.
//	quota.Q6  A consumer always makes progress, even if one batch exceeds the budget of a whole window.
package quota
