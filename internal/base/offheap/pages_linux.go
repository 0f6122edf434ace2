package offheap

import "golang.org/x/sys/unix"

// useHugePages spares random accesses a miss in the TLB. The kernel is free to refuse.
func useHugePages(memory []byte) { _ = unix.Madvise(memory, unix.MADV_HUGEPAGE) }
