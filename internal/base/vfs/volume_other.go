//go:build !linux

package vfs

import "errors"

// Volume is a local file system that one call can sync as a whole. Only Linux has such a call.
type Volume struct{}

// VolumeOf finds none.
func VolumeOf(File) (v Volume, ok bool) { return v, false }

// Holds reports false.
func (Volume) Holds(File) bool { return false }

// Sync fails.
func (Volume) Sync() error { return errors.ErrUnsupported }

// InMemory reports false.
func InMemory(File) bool { return false }

// UnsafeOptions finds none.
func (Volume) UnsafeOptions() []string { return nil }
