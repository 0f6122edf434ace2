//go:build unix

package process

import "syscall"

// Terminate is the signal that asks a process to end in order.
const Terminate = syscall.SIGTERM

// detached gives a process a session of its own, so that signals of this terminal do not reach it.
func detached() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
