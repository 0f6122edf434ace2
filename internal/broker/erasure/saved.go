package erasure

import (
	"encoding/json"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

// savedFile keeps the ledgers. Its loss only makes the erasure times unknown until the next proof.
const savedFile = "kbroker-erasure.json"

type savedContent struct {
	// Topics has the ledgers by topic id, and CRC is its checksum.
	Topics json.RawMessage `json:"topics"`
	CRC    uint32          `json:"crc"`
}

func (s *Service) file() (vfs.FS, string) {
	d := s.o.Dirs[max(0, slices.IndexFunc(s.o.Dirs, func(d *logdir.Dir) bool { return d.Err() == nil }))]
	return d.FS(), filepath.Join(d.Path(), savedFile)
}

func (s *Service) load() {
	data, err := vfs.ReadFile(s.file())
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var content savedContent
	var ledgers map[string]ledger
	if err != nil || json.Unmarshal(data, &content) != nil || crc32.ChecksumIEEE(content.Topics) != content.CRC ||
		json.Unmarshal(content.Topics, &ledgers) != nil {
		s.o.Logger.Warn("the saved erasure times cannot be read, and are established again", zap.String("file", savedFile), zap.Error(err))
		return
	}
	s.saved = map[model.UUID]ledger{}
	for text, l := range ledgers {
		if id, err := model.ParseUUID(text); err == nil {
			s.watched[id], s.saved[id] = newWatch(l), l
		}
	}
}

// save writes the file if an offset or a wait has changed. A later time for the same offsets waits until it gains so much.
func (s *Service) save(gain time.Duration) {
	ledgers := map[model.UUID]ledger{}
	s.mu.Lock()
	for id, w := range s.watched {
		ledgers[id] = w.ledger
	}
	s.mu.Unlock()
	if maps.EqualFunc(ledgers, s.saved, func(a, b ledger) bool {
		return a.Refuted == b.Refuted && a.Since.Equal(b.Since) && slices.Equal(a.Proven.Ends, b.Proven.Ends) &&
			a.Proven.Time.Sub(b.Proven.Time) <= gain
	}) {
		return
	}
	if err := s.write(ledgers); err != nil {
		s.o.Logger.Warn("the erasure times cannot be saved; trying again", zap.Error(err))
		return
	}
	s.saved = ledgers
}

func (s *Service) write(ledgers map[model.UUID]ledger) error {
	byText := make(map[string]ledger, len(ledgers))
	for id, l := range ledgers {
		byText[id.String()] = l
	}
	topics, err := json.Marshal(byText)
	if err != nil {
		return err
	}
	data, err := json.Marshal(savedContent{Topics: topics, CRC: crc32.ChecksumIEEE(topics)})
	if err != nil {
		return err
	}
	fsys, path := s.file()
	return vfs.WriteFileAtomic(fsys, path, data)
}
