// Package jmx shows kbroker's metrics under the names that Prometheus's JMX exporter gives to Kafka's, so that existing dashboards
// and alerts keep working. It translates the result of each scrape, so it costs nothing between scrapes.
//
// Invariants:
//
//	jmx.J1  A translation has at most a constant times the series of its source, and so inherits its bounds.
//	jmx.J2  No value is invented. What kbroker does not have, such as a JVM or a pool of request handlers, has no series.
//	jmx.J3  A counter never falls while the process runs, not even a broker's total when a topic is deleted.
package jmx

//go:generate go test . -run ReferencePage -rewrite
