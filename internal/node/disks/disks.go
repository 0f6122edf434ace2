package disks

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

// Set is the directories of a node. Only the start of the node changes it.
type Set struct {
	// Logs are the directories of log.dirs.
	Logs []*logdir.Dir

	fs      vfs.FS
	cfg     *config.Config
	log     *zap.Logger
	started time.Time
	// separateMetadataDir holds the metadata log if none of Logs does. Otherwise it is nil.
	separateMetadataDir *logdir.Dir
	// watched holds the file system of each directory, by path.
	watched map[string]*vfs.Watched
	// guarded holds the directories that FS checks.
	guarded atomic.Pointer[[]*logdir.Dir]
	// clusterID points to an empty string until the node knows its cluster.
	clusterID atomic.Pointer[string]
}

// New returns a Set in which nothing is open yet.
func New(fsys vfs.FS, cfg *config.Config, log *zap.Logger) *Set {
	s := &Set{fs: fsys, cfg: cfg, log: log, started: time.Now(), watched: map[string]*vfs.Watched{}}
	s.clusterID.Store(new(string))
	s.guard()
	return s
}

// Open locks the directories. An unreadable one goes offline, provided that another opens. One that another process
// uses is a configuration error. So is one of Apache Kafka, unless it names its cluster and admitKafka is set.
func (s *Set) Open(admitKafka bool) error {
	var errs []error
	for _, path := range s.cfg.Node.LogDirs {
		d, err := s.open(path, admitKafka)
		if errors.Is(err, vfs.ErrLocked) || errors.Is(err, logdir.ErrForeign) || errors.Is(err, logdir.ErrUnconfirmedCopy) || vfs.IsFileLimit(err) {
			return err
		}
		if err != nil {
			errs = append(errs, err)
			d = logdir.Unavailable(s.fs, path, err)
		}
		s.Logs = append(s.Logs, d)
	}
	if len(errs) == len(s.Logs) {
		return errors.Join(errs...)
	}
	if c := &s.cfg.Node; c.Controller && !slices.Contains(c.LogDirs, c.MetadataLogDir) {
		var err error
		if s.separateMetadataDir, err = s.open(c.MetadataLogDir, admitKafka); err != nil {
			return err
		}
	}
	s.guard()
	for _, d := range s.All() {
		s.closeToOthers(d)
		if d.MetaEdited() {
			s.log.Warn("meta.properties does not match its checksum; it is accepted as edited, because the directory holds no records",
				zap.String("dir", d.Path()), zap.Stringer("directory.id", d.ID()))
		}
	}
	for _, err := range errs {
		s.log.Error("log directory is offline; the others are served", zap.Error(err))
	}
	return nil
}

// closeToOthers keeps the other users of the machine from reading records, whatever umask the node was started with.
func (s *Set) closeToOthers(d *logdir.Dir) {
	if d.Err() != nil {
		return
	}
	fsys := s.watched[d.Path()]
	// A directory with the sticky bit, such as /tmp, is meant for all users, and closing it would break other programs.
	if info, err := fsys.Stat(d.Path()); err == nil && info.Mode()&fs.ModeSticky != 0 {
		s.log.Warn("other users of this machine can read the records in a shared directory: give the node one of its own with log.dirs",
			zap.String("dir", d.Path()))
	} else if err := vfs.MakePrivate(fsys, d.Path()); err != nil {
		s.log.Warn("other users of this machine can read the records in a log directory: run chmod o-rwx on it",
			zap.String("dir", d.Path()), zap.Error(err))
	}
}

func (s *Set) open(path string, admitKafka bool) (*logdir.Dir, error) {
	s.watched[path] = vfs.Watch(s.fs)
	meta, found, metaErr := logdir.ReadMeta(s.fs, path)
	if metaErr == nil && meta.ClusterID != "" && admitKafka {
		return logdir.OpenAny(s.watched[path], path)
	}
	d, err := logdir.Open(s.watched[path], path)
	if admitKafka && metaErr == nil && !found && errors.Is(err, logdir.ErrForeign) { // A split or an import would fail too.
		return nil, fmt.Errorf("log directory %s holds %w but no meta.properties, and was left untouched: put that file back, "+
			"or give kbroker an empty directory with log.dirs", path, logdir.ErrForeign)
	}
	return d, err
}

// OpenKafkaMetadataDir locks and marks a separate metadata.log.dir of a broker, as Apache Kafka would.
func (s *Set) OpenKafkaMetadataDir() (err error) {
	path := s.cfg.Node.MetadataLogDir
	if slices.ContainsFunc(s.cfg.Node.LogDirs, func(d string) bool { return filepath.Clean(d) == filepath.Clean(path) }) {
		return nil
	}
	s.watched[path] = vfs.Watch(s.fs)
	if s.separateMetadataDir, err = logdir.OpenAny(s.watched[path], path); err != nil {
		return err
	}
	s.guard()
	return s.separateMetadataDir.Claim(s.ClusterID(), s.cfg.Node.ID)
}

// MetadataDir returns the directory that holds the metadata log.
func (s *Set) MetadataDir() *logdir.Dir {
	for _, d := range s.Logs {
		if d.Path() == s.cfg.Node.MetadataLogDir {
			return d
		}
	}
	return s.separateMetadataDir
}

// All returns the log directories and that of the metadata log.
func (s *Set) All() []*logdir.Dir {
	if s.separateMetadataDir == nil {
		return s.Logs
	}
	return append(slices.Clone(s.Logs), s.separateMetadataDir)
}

// Close releases the directories. clean tells which of them need no recovery after the broker's run in epoch.
func (s *Set) Close(clean func(*logdir.Dir) bool, epoch int64) (err error) {
	for _, d := range s.Logs {
		err = errors.Join(err, d.Close(clean(d), epoch))
	}
	if s.separateMetadataDir != nil {
		err = errors.Join(err, s.separateMetadataDir.Close(false, epoch))
	}
	return err
}

// CloseUnused is Close if no broker has run. A port in use must not cost a scan of all logs.
func (s *Set) CloseUnused() error {
	return s.Close(func(d *logdir.Dir) bool { return d.CleanShutdown().Clean }, -1)
}
