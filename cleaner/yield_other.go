//go:build !linux

package cleaner

func yieldCore() {}
