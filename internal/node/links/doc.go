// Package links connects a node to the other nodes: it knows their addresses, keeps the connections to them, and probes
// those that it has to watch.
package links
