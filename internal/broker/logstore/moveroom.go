package logstore

import (
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

// moveRetry is how long a move rests after it has lacked space or file descriptors.
const moveRetry = 5 * time.Second

// ConfigChanged makes the moves adopt a new replica.alter.log.dirs.io.max.bytes.per.second at once.
func (s *Store) ConfigChanged() {
	for _, m := range s.moves.all() {
		s.moves.queue.Add(m)
	}
}

// admit fails if the next step could make the target full. A copy begins only if the whole log fits beside the other
// copies that have begun. Otherwise they would take turns in using up the space and starting over.
func (m *dirMove) admit() error {
	if m.path != "" {
		return m.to.Admit(logdir.Move, int(min(m.promised, chunkBytes)))
	}
	size := m.log.Partition().Size()
	if m.to.Full() || size+min(size, chunkBytes) > m.to.Room(logdir.Move)-m.to.incoming {
		return fmt.Errorf("%s has no room for the %d bytes of %s: %w", m.to.Path(), size, m.log.name, logdir.ErrFull)
	}
	m.promise(size)
	return nil
}

// promise sets the space that the copy is expected to take in its directory.
func (m *dirMove) promise(size int64) {
	m.to.incoming += size - m.promised
	m.promised = size
}

// postpone lets a move rest after an error that passes. A copy that lacks space is deleted, because the logs of its
// directory need the space more.
func (s *Store) postpone(m *dirMove, err error) {
	s.rare.Warn("a move to another log directory has to wait", zap.Stringer("partition", m.log.name), zap.Error(err))
	m.shortage.Store(&err)
	s.moves.queue.AddAt(m, time.Now().Add(moveRetry))
	if p := m.future.Swap(nil); p != nil {
		p.Abandon()
	}
	if vfs.IsNoSpace(err) && m.path != "" {
		m.to.discardCopy(m.log.name, m.path)
		m.path = ""
	}
	if m.path == "" {
		m.promise(0)
	}
}
