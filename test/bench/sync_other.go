//go:build !linux

package main

import (
	"errors"
	"os"
	"time"
)

func datasync(f *os.File) error { return f.Sync() }

func sleepUntil(t time.Time) { time.Sleep(time.Until(t)) }

func dropCache(*os.File) error { return errors.New("only Linux can take a file out of the page cache") }

func inMemory(*os.File) bool { return false }

func processCPU(int) (time.Duration, error) {
	return 0, errors.New("only Linux tells the CPU time of another process")
}
