// Package console is a node's HTTP listener: health checks, metrics, profiles, and the web console of package web.
//
//	/             the web console for a browser, with /assets/ and /api/; one line of text for other clients
//	/healthz      200 while the process runs; for liveness probes
//	/readyz       200 while the node has started and has a quorum and disk space, otherwise 503 with the reason;
//	              with ?serving, 200 while it can serve reads
//	/metrics      Prometheus text format
//	/debug/pprof  Go profiles, if enabled
//
// Invariants:
//
//	console.H1  If a login is configured, every path but the two health checks needs it.
//	console.H2  A secured node without a login serves only the health checks, even on a loopback address. Metrics name
//	    topics, groups and users, which ACLs hide.
//	console.H3  No answer contains a secret.
//	console.H4  Where only a loopback address protects metrics and profiles, a browser gets them under the node's known names alone.
//	    Otherwise any page that is open on this machine could read them by DNS rebinding.
//
// console.H1 and console.H2 do not cover a web console that demands a Kafka login. Its users must not need the password for the metrics.
package console
