// Package autobalance is the continuous balancer. It does what kbroker balance --execute does, as a client of the
// inter-broker listener. It acts on the unfenced broker with the lowest id. It keeps no state, so another broker can take
// over at any time. That broker also carries on the queued moves of an interrupted command, even if balancing is off.
package autobalance
