// Package command holds what all subcommands of kbroker share: their streams, the flags and profiles that choose a
// cluster, the connection to it, shell completion, and the errors that decide the exit code.
package command
