// Package autobalance is the continuous balancer. It does what kbroker balance --execute does, as a client of the
// inter-broker listener. It acts on the unfenced broker with the lowest id. It keeps no state, so another broker can take
// over at any time.
package autobalance
