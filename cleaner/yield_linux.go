package cleaner

import "syscall"

// yieldCore lets the threads run that wait for this core. Each step of a replicated write would otherwise wait for the end of the
// cleaner's time slice. A lower priority would do the same, but it starves the pass on a busy machine.
func yieldCore() { _, _, _ = syscall.Syscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) }
