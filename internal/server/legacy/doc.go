// Package legacy serves the clients that legacy.clients.enable admits. It converts between record batches and the message
// formats before Kafka 0.11, within bounds of memory and CPU, and counts who still uses old request versions.
package legacy
