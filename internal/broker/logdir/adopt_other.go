//go:build !unix

package logdir

// KeepOwners has nothing to do where new files inherit the permissions of their directory.
func KeepOwners([]string) (handOver func() error) { return func() error { return nil } }
