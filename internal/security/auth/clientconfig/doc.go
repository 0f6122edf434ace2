// Package clientconfig turns the security properties of Kafka's Java client into options of a kgo client.
//
// A security key that cannot be honoured is an error, so a client never connects with less protection than its file asks for.
package clientconfig
