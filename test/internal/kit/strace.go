package kit

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

// These are the system calls that sync a file, and those that write to a disk.
const (
	SyncCalls = "fdatasync,fsync"
	DiskCalls = "pwrite64,pwritev," + SyncCalls
)

// DelayCalls makes some system calls of a node wait before they begin, until release is called.
func DelayCalls(ctx context.Context, n *kafka.Node, calls string, delay time.Duration) (release func() error, err error) {
	tracer := kafka.Command(ctx, "strace", "-f", "-qq", "-o", os.DevNull, "-e", "trace="+calls,
		"-e", fmt.Sprintf("inject=%s:delay_enter=%d", calls, delay.Microseconds()), "-p", strconv.Itoa(n.PID()))
	return func() error {
		// It lets the process go. A background job ignores SIGINT, so that signal would be lost while strace is starting.
		err := tracer.Process.Signal(syscall.SIGTERM)
		_ = tracer.Wait() // the error only reports the signal
		return err
	}, tracer.Start()
}

// Traced returns an error while a thread of a node has no tracer.
func Traced(n *kafka.Node) error {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", n.PID()))
	for _, file := range threads {
		status, _ := os.ReadFile(file) // The thread may have ended.
		if strings.Contains(string(status), "TracerPid:\t0\n") {
			return fmt.Errorf("%s names no tracer", file)
		}
	}
	return err
}
