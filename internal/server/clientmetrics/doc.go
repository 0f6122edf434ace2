// Package clientmetrics receives the metrics that clients push (KIP-714) and shows them to Prometheus. The subscriptions in
// the cluster image decide which clients send what. docs/operate/monitoring.md describes the behavior for users.
//
//	subscriptions.go  which metrics a client is asked for
//	otlp.go           pure: the data points of a payload in OpenTelemetry's format
//	series.go         pure: names and labels that Prometheus accepts
//	receiver.go       the checks of a push, and the last push of every client
//	metrics.go        the collectors
//
// Invariants (tests cite them):
//
//	clientmetrics.CM1  Only a push that a subscription asks for leaves state behind. Asking for the subscription leaves none.
//	clientmetrics.CM2  Memory is bounded: by telemetry.max.bytes for a payload, also after decompression, and by telemetry.max.series and
//	     maxSeriesBytes for what is kept.
//	clientmetrics.CM3  No payload makes a scrape fail. Every series has a valid name under namePrefix, which the broker's own do not use. Its
//	     type follows from its name, and its labels tell it from all others.
//	clientmetrics.CM4  A connection holds the series of one client instance at most, and only the same user can replace them.
//
// No lock is held while another is taken.
package clientmetrics
