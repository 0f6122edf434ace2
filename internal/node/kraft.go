package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/internal/takeover/kraft/follow"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/internal/takeover/kraft/split"
	"github.com/kbroker/kbroker/partition/seglog"
)

// A broker outside the quorum learns from its first contact whether the controllers are Apache Kafka's. This file holds what
// differs then. docs/internals/takeover.md has the whole picture.

// detectSplit makes the broker of a split node leave the controller to Kafka.
func (n *Node) detectSplit() error {
	c := n.o.Config
	if dir := split.ControllerDir(n.o.FS, c.Node.MetadataLogDir); dir != "" && c.Node.Broker && c.Node.Controller {
		n.log.Info("this node is split, so only its broker runs here", zap.String("controller", dir))
		n.combined, n.o.Config = c, c.WithoutController()
		n.cfg.Store(n.o.Config)
	}
	return nil
}

// openDir opens a log directory. A broker may open one of Kafka's if it names its cluster: admitKRaft or leaveKRaft decides on it.
func (n *Node) openDir(path string) (*logdir.Dir, error) {
	if meta, _, err := logdir.ReadMeta(n.o.FS, path); err == nil && meta.ClusterID != "" && (!n.o.Config.Node.Controller || n.succeedsKafka()) {
		return logdir.OpenAny(n.watchedFS(path), path)
	}
	return logdir.Open(n.watchedFS(path), path)
}

// followKRaft is the observer's feed for as long as the controllers are Kafka's.
func (n *Node) followKRaft(ctx context.Context, publish quorum.Subscriber) error {
	if n.handedOver() {
		return nil
	}
	if err := n.kraft.Run(ctx, publish); !errors.Is(err, follow.ErrTakenOver) {
		return err
	}
	return nil
}

// keepKafkaOut marks the node before the broker opens a log under Kafka's controllers.
func (n *Node) keepKafkaOut() error {
	if !n.metadata.Image().UnderKRaft() {
		return nil
	}
	return offline.MarkInUse(n.o.FS, n.o.Config.Node.MetadataLogDir)
}

// letKafkaIn removes the mark of keepKafkaOut at a stop, unless a log is left in a state that only kbroker can recover. Logs that
// were closed cleanly are not.
func (n *Node) letKafkaIn(clean map[*logdir.Dir]bool) error {
	c := &n.o.Config.Node
	if !offline.IsMarkedInUse(n.o.FS, c.MetadataLogDir) {
		return nil
	}
	for _, d := range n.dirs {
		if !clean[d] && seglog.FirstNeedingOwnRecovery(n.o.FS, []string{d.Path()}) != "" {
			return nil
		}
	}
	return offline.ReleaseForKafka(n.o.FS, c.MetadataLogDir)
}

// admitKRaft decides on the first image of Kafka's controllers, before the broker reads its directories.
func (n *Node) admitKRaft(img *metadata.Image) error {
	check := n.o.Config.CheckTakeover
	if id := n.o.Config.Node.ID; img.Broker(id) != nil && !img.IsKafkaBroker(id) {
		check = n.o.Config.CheckTakeoverRestart
	}
	if err := check(); err != nil {
		return err
	}
	// The registration tells whether Kafka has run here last. It does so until this process has registered, so a crash in between
	// only repeats the step.
	if img.IsKafkaBroker(n.o.Config.Node.ID) {
		if err := n.adoptKafkasLogs(); err != nil {
			return err
		}
	}
	n.logJoining(img)
	return nil
}

// adoptKafkasLogs refuses logs that kbroker cannot read. It then removes kbroker's notes on them, which Kafka has not kept up.
func (n *Node) adoptKafkasLogs() error {
	for _, d := range n.dirs {
		if err := d.Err(); err != nil { // A later start would no longer know that Kafka has run there.
			return fmt.Errorf("the first start after Apache Kafka needs all of log.dirs; repair %s, or take it out for good: %w", d.Path(), err)
		}
		if err := logdir.CheckFormats(n.o.FS, d.Path()); err != nil {
			return err
		}
	}
	for _, d := range n.dirs {
		if err := errors.Join(logstore.DropPlans(d), d.DropOwnCheckpoints()); err != nil {
			return fmt.Errorf("log directory %s: %w", d.Path(), err)
		}
	}
	return nil
}

func (n *Node) logJoining(img *metadata.Image) {
	level := img.Feature(metadata.FeatureMetadataVersion)
	n.log.Info("joining a cluster whose controllers are Apache Kafka's; they admit this broker once the session of its last process has expired",
		zap.Int16(metadata.FeatureMetadataVersion, level), zap.Int64("offset", img.Offset()))
	defaults := img.Config(metadata.ResourceBroker, "")
	cfg, _ := n.o.Config.WithDynamic(defaults, nil) // the broker logs what is left out
	if keys := cfg.WithoutEffectUnderKRaft(); len(keys) > 0 {
		n.log.Info("settings that have no effect here while the controllers are Apache Kafka's", zap.Strings("keys", keys))
	}
	if key := "log.message.timestamp.after.max.ms"; level <= follow.Kafka39 && !cfg.IsGiven(key) && defaults[key] == "" {
		n.log.Warn("unlike Kafka 3, kbroker and Kafka 4 refuse timestamps that are more than an hour ahead; raise the limit if producers send them",
			zap.String("key", key))
	}
}

// claimMetadataDir locks and marks a separate metadata.log.dir of a broker under Kafka's controllers, as Kafka would.
func (n *Node) claimMetadataDir() (err error) {
	c := &n.o.Config.Node
	if !n.metadata.Image().UnderKRaft() || slices.ContainsFunc(c.LogDirs, func(d string) bool { return filepath.Clean(d) == filepath.Clean(c.MetadataLogDir) }) {
		return nil
	}
	if n.separateMetadataDir, err = logdir.OpenAny(n.watchedFS(c.MetadataLogDir), c.MetadataLogDir); err != nil {
		return err
	}
	return n.separateMetadataDir.Claim(n.knownCluster(), c.ID)
}

// supportedFeatures returns the features to register. Kafka's controllers then refuse every level that this broker could not read.
func (n *Node) supportedFeatures() []metadata.FeatureRange {
	ranges := metadata.SupportedRanges()
	for i := range ranges {
		if r := &ranges[i]; r.Name == metadata.FeatureMetadataVersion && n.metadata.Image().UnderKRaft() {
			r.Min, r.Max = kraft.MinMetadataVersion, kraft.MaxMetadataVersion
		}
	}
	return ranges
}

// awaitUnfenced waits until the broker has applied its unfencing, which has made it a leader. A client that is admitted
// earlier would be refused.
func (n *Node) awaitUnfenced(ctx context.Context) error {
	for {
		img := n.metadata.Image()
		if self := img.Broker(n.o.Config.Node.ID); !img.UnderKRaft() || self == nil || !self.Fenced {
			return n.metadata.WaitPublished(ctx, img.Offset())
		}
		if err := n.metadata.WaitPublished(ctx, img.Offset()+1); err != nil {
			return err
		}
	}
}

// visibleInKRaft returns once the broker has applied Kafka's log below an end offset.
func (n *Node) visibleInKRaft(ctx context.Context, end int64) error {
	if err := n.kraft.WaitRead(ctx, end); err != nil {
		return err
	}
	return n.metadata.WaitPublished(ctx, n.metadata.Image().Offset())
}

// cordonLevel is the metadata.version from which Kafka's controllers know cordoned directories.
const cordonLevel = 30

// fitToKRaft adapts one of the broker's own requests to Kafka's controllers. Older ones close the connection on a list of
// cordoned directories. Newer ones take a missing list for an unchanged one.
func fitToKRaft(img *metadata.Image, req kmsg.Request) {
	switch h, ok := req.(*kmsg.BrokerHeartbeatRequest); {
	case !ok || !img.UnderKRaft():
	case img.Feature(metadata.FeatureMetadataVersion) < cordonLevel:
		h.Version, h.CordonedLogDirs = 1, nil
	case h.CordonedLogDirs == nil:
		h.Version, h.CordonedLogDirs = 2, [][16]byte{}
	}
}
