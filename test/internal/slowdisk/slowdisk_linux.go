package slowdisk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// Mount creates the folder dir, whose files are kept in another beside it. This process serves it, until unmount or its own end.
func Mount(dir string, delay time.Duration) (unmount func() error, err error) {
	backing := dir + ".files"
	if err := errors.Join(os.Mkdir(dir, 0o755), os.Mkdir(backing, 0o755)); err != nil {
		return nil, err
	}
	root, err := fs.NewLoopbackRoot(backing)
	if err != nil {
		return nil, err
	}
	_, err = fs.Mount(dir, &slowNode{root.(*fs.LoopbackNode), delay}, &fs.Options{
		EntryTimeout: new(time.Hour), AttrTimeout: new(time.Hour), MountOptions: fuse.MountOptions{DirectMountStrict: true, DisableXAttrs: true},
	})
	if err != nil {
		return nil, fmt.Errorf("a slow disk needs FUSE: %w", err)
	}
	return func() error { return syscall.Unmount(dir, syscall.MNT_DETACH) }, nil
}

type slowNode struct {
	*fs.LoopbackNode
	delay time.Duration
}

// WrapChild implements fs.NodeWrapChilder.
func (n *slowNode) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return &slowNode{child.(*fs.LoopbackNode), n.delay}
}

// Fsync implements fs.NodeFsyncer. It only waits, so that the speed of the real disk does not matter. Go's own timers would add up to
// a millisecond.
func (n *slowNode) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	left := syscall.NsecToTimespec(n.delay.Nanoseconds())
	for errors.Is(syscall.Nanosleep(&left, &left), syscall.EINTR) {
	}
	return 0
}
