//go:build !linux

package sockets

// hold lets a bound socket go. macOS ignores connections to one that does not listen, and clients must be refused instead.
func hold(uintptr) (release func(), err error) { return func() {}, nil }
