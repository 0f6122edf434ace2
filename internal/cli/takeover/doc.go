// Package takeover holds the subcommands of kbroker takeover that talk to a running cluster. Packages internal/takeover and
// internal/takeover/repair make the decisions; this one parses and prints.
package takeover
