package node

import (
	"context"
	"fmt"
	"math"
	"net"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition/segment"
)

// These constants count file descriptors.
const (
	// lowFileLimit is the limit below which a start warns.
	lowFileLimit = 4096
	// maxCachedFiles bounds the memory of the kernel where the limit is in the millions.
	maxCachedFiles = 64 << 10
)

// fileLimit returns RLIMIT_NOFILE, which Go's runtime has raised to the hard limit.
func fileLimit() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxInt32
	}
	return int(min(limit.Cur, math.MaxInt32))
}

// newFileCache leaves half of the descriptors to connections and to files in use.
func newFileCache(limit int) *segment.Cache { return segment.NewCache(min(limit/2, maxCachedFiles)) }

// prepareShortages sets the node up for a lack of disk space or file descriptors. The directories must be open.
func (n *Node) prepareShortages() error {
	limit := fileLimit()
	if limit < lowFileLimit && n.o.Config.Node.Broker {
		n.log.Warn("the limit of open files is low, and every connection and every active partition needs one; "+
			"raise it to 100000 with ulimit -n, LimitNOFILE or docker's --ulimit nofile", zap.Int("limit", limit))
	}
	n.files = newFileCache(limit)
	n.o.Listen, n.o.Dial = n.relievedListen(n.o.Listen), n.relievedDial(n.o.Dial)
	for _, d := range n.allDirs() {
		d.KeepBallast()
		d.OnFileLimit(n.files.CloseIdle)
	}
	return nil
}

// watchShortages watches the directories that no broker's store does, and tells health what waits for room.
func (n *Node) watchShortages(ctx context.Context) {
	if n.broker != nil {
		n.problems.add(n.broker.Shortages)
	}
	if n.quorum == nil {
		return
	}
	d := n.metadataDir()
	unwatched := n.broker == nil || d == n.separateMetadataDir
	n.problems.add(func() (problems []model.Problem) {
		err := n.metadataWriteError()
		if err == nil && unwatched {
			err = metadataDirFull(d)
		}
		if err != nil {
			problems = append(problems, model.Problem{Check: "disks", Message: fmt.Sprintf("controller %d: %v", n.o.Config.Node.ID, err)})
		}
		return problems
	})
	if unwatched {
		n.run("space for the metadata log", func() error {
			for wait := time.Duration(0); loop.Sleep(ctx, wait, d.Filled()); {
				wait = d.CheckSpace(n.cfg.Load().Log.ReserveBytes, 0)
			}
			return nil
		})
	}
}

// metadataWriteError returns an error while this node's controller cannot write the metadata log.
func (n *Node) metadataWriteError() error {
	if n.quorum == nil {
		return nil
	}
	switch err := n.quorum.WriteError(); {
	case vfs.IsNoSpace(err):
		return fmt.Errorf("disk full: the metadata log cannot be written; delete files of other programs on the volume of %s, "+
			"or enlarge it", n.metadataDir().Path())
	case err != nil:
		return fmt.Errorf("the metadata log cannot be written at present: %w", err)
	}
	return nil
}

// metadataDirFull is Dir.FullError for a directory without partitions, where retention does not help.
func metadataDirFull(d *logdir.Dir) error {
	if d.FullError() == nil {
		return nil
	}
	return fmt.Errorf("disk full: the volume of %s has little more than the reserve left; free space on it", d.Path())
}

type (
	listenFunc = func(network, address string) (net.Listener, error)
	dialFunc   = func(ctx context.Context, network, address string) (net.Conn, error)
)

// relieved repeats the opening of a connection after it has closed idle files. Connections leave some of those to the
// logs, which could not work without any descriptors.
func (n *Node) relieved(open func() (net.Conn, error)) (net.Conn, error) {
	conn, err := open()
	if vfs.IsFileLimit(err) && n.files.CloseSpare() {
		return open()
	}
	return conn, err
}

func (n *Node) relievedDial(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return n.relieved(func() (net.Conn, error) { return dial(ctx, network, address) })
	}
}

func (n *Node) relievedListen(listen listenFunc) listenFunc {
	return func(network, address string) (net.Listener, error) {
		l, err := listen(network, address)
		if err != nil {
			return nil, err
		}
		return &relievedListener{l, n}, nil
	}
}

type relievedListener struct {
	net.Listener
	n *Node
}

func (l *relievedListener) Accept() (net.Conn, error) { return l.n.relieved(l.Listener.Accept) }
