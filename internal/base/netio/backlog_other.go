//go:build !linux

package netio

import "syscall"

// listenAgain does nothing: what a second listen means is not defined here, and the system's own backlog is larger than
// most need.
func listenAgain(syscall.RawConn, int) error { return nil }
