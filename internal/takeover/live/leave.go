package live

import (
	"cmp"
	"fmt"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/follow"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
)

// handedOver reports whether this broker has left Apache Kafka's controllers for good. It then ignores them, even if
// they were restored from a backup.
func (t *Takeover) handedOver() bool {
	return t.o.Combined == nil && handover.ClosedToKafka(t.o.FS, t.o.Config.Node.MetadataLogDir)
}

// ExplainSilence adds to the error of a broker that has got no metadata, if it would have ignored Apache Kafka's controllers.
func (t *Takeover) ExplainSilence(err error) error {
	if t.kraft == nil || !t.handedOver() {
		return err
	}
	return fmt.Errorf("%w. This broker ignores Apache Kafka's controllers: if the cluster was exported without it, delete %s and start kbroker again",
		err, filepath.Join(t.o.Config.Node.MetadataLogDir, kraft.Folder, quorum.StateFile))
}

// NoticeHandover notices the handover while the broker runs. LeaveKRaft notices it at a start.
func (t *Takeover) NoticeHandover(img *metadata.Image, d *metadata.Delta) {
	if d.HandedOver() {
		t.closeToKafka(img)
	}
}

// LeaveKRaft takes in a broker that was down during the handover, whichever program it ran last. It refuses directories
// of Kafka in a cluster that never was Kafka's, which may only have been given the same id.
func (t *Takeover) LeaveKRaft() error {
	img, dir := t.o.Cluster.Image(), t.o.Config.Node.MetadataLogDir
	if t.kraft == nil || img.UnderKRaft() {
		return nil
	}
	followed := follow.HasImage(t.o.FS, dir)
	var foreign error
	for _, d := range t.o.Dirs {
		foreign = cmp.Or(foreign, d.Foreign())
	}
	switch {
	case !followed && t.handedOver() && img.FromKafka() && !img.RunsKbroker(t.o.Config.Node.ID):
		return t.prepareDirs(img, offline.DistrustLogs)
	case !followed && (foreign == nil || t.handedOver()):
		return nil
	case !followed && !img.FromKafka():
		return fmt.Errorf("the controllers are kbroker's, and %w", foreign)
	}
	ranKbroker := t.handedOver() || offline.IsMarkedInUse(t.o.FS, dir) || followed && t.o.Combined != nil
	if !ranKbroker && !img.RunsKbroker(t.o.Config.Node.ID) {
		if err := t.o.Config.CheckTakeover(); err != nil {
			return err
		}
		if err := t.adoptKafkasLogs(img); err != nil {
			return err
		}
	}
	t.closeToKafka(img)
	return nil
}

// closeToKafka makes handedOver true before the broker acts on the first image of kbroker's quorum. A split node keeps
// its mark until Roles has ended the split.
func (t *Takeover) closeToKafka(img *metadata.Image) {
	t.o.Logger.Info("this broker follows kbroker's controllers from now on", zap.Int64("offset", img.Offset()))
	if t.o.Combined != nil {
		return
	}
	err := offline.RetireObserver(t.o.FS, t.o.Config.Node.MetadataLogDir)
	if err == nil {
		err = removeKRaftImage(t.o.FS, &t.o.Config.Node)
	}
	if err != nil {
		t.o.Logger.Warn("the metadata of Apache Kafka could not be removed; the next start tries again", zap.Error(err))
	}
}

func removeKRaftImage(fsys vfs.FS, c *config.Node) error {
	return fsys.RemoveAll(filepath.Join(c.MetadataLogDir, follow.ImageFile))
}
