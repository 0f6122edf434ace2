// Package schemas connects the schema registry with its node: the listener, the broker, and the other nodes.
//
// A broker without schema.registry.listener builds no registry and starts no goroutine for it. If it leads _schemas while other
// brokers serve the registry, their first request starts one without a listener. So does the first batch for a topic that validates
// schema ids.
package schemas
