package offline

import (
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

// Import makes a stopped node of Apache Kafka one of kbroker. Its error wraps vfs.ErrLocked if the node runs, and kraft.ErrObstacles
// if kbroker cannot serve the cluster.
func Import(o Options) (*Result, error) { return withNode(o, (*node).importMetadata) }

func (n *node) importMetadata() (*Result, error) {
	if state, err := n.folder.state(); err != nil {
		return nil, err
	} else if n.owner == Kbroker || !n.Controller && state == quorum.KeepOut {
		return n.confirmImport()
	}
	if err := inOrder(n.Config.CheckTakeover, n.checkFormats); err != nil {
		return nil, err
	}
	source, err := n.source(Kafka)
	if err != nil {
		return nil, err
	}
	state, err := kraft.Unmarshal(source.Metadata)
	if err != nil {
		return nil, err
	}
	if err := kraft.Refuse(kraft.Obstacles(state.Facts())); err != nil {
		return nil, err
	}
	img, err := FirstImage(state)
	if err != nil {
		return nil, err
	}
	result := n.result(Converted, Kbroker)
	if err := n.prepareDirs(state.Image(), result); err != nil {
		return nil, err
	}
	result.Source, result.Fingerprint = summarize(source, img), fingerprint(source.end(), source.Metadata)
	if n.Controller {
		result.Backup, err = Install(n.FS, n.MetadataLogDir, n.ID, source.voterIDs(), img)
	} else if result.Backup, err = n.folder.backUp(); err == nil {
		err = RetireObserver(n.FS, n.MetadataLogDir)
	}
	return result, err
}

func (n *node) checkFormats() error {
	return n.eachDir(func(d *logdir.Dir) error { return logdir.CheckFormats(n.FS, d.Path()) })
}

// prepareDirs makes kbroker accept the partitions. Kafka ignores the files concerned, so this may precede the commit. If Kafka ran
// here last, the plans and checkpoints of an earlier kbroker describe other logs.
func (n *node) prepareDirs(kafkas *metadata.Image, result *Result) error {
	if err := n.removeOwnFiles(); err != nil {
		return err
	}
	return n.eachDir(func(d *logdir.Dir) error {
		if kafkas.IsKafkaBroker(n.ID) {
			notes, err := AdoptLogs(d, kafkas, n.ID)
			if err != nil {
				return err
			}
			result.Notes = append(result.Notes, notes...)
		}
		if exists(n.FS, d.Path(), string(logdir.Compacted)) {
			return nil
		}
		return d.WriteCheckpoint(logdir.Compacted, nil)
	})
}
