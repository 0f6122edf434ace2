//go:build !linux

package vfs

import "os"

func allocate(*os.File, int64, int64) {}

func deallocate(*os.File) {}

func dropCache(*os.File, int64, int64) error { return nil }

func lockFile(f *os.File) error { return flock(f) }

func openFile(name string, flag int, perm os.FileMode) (*os.File, error) {
	return os.OpenFile(name, flag, perm)
}

func readFile(name string) ([]byte, error) { return os.ReadFile(name) }

func readNames(dir string) ([]string, error) { return namesOf(os.ReadDir(dir)) }
