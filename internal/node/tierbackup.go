package node

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/internal/tier/backup"
	"github.com/kbroker/kbroker/internal/tier/restore"
)

// startBackup begins to save metadata and offsets in the store, and returns what restores them. Without a store nothing
// runs, and a restore is refused.
func (n *Node) startBackup() *restore.Service {
	log := n.log.Named("tier")
	writer := backup.NewWriter(backup.Options{
		NodeID: n.o.Config.Node.ID, Open: n.tierStore.Open, Config: n.settings.Current, Image: n.image,
		Groups: n.groups, Shares: n.shareStates, Bounds: n.broker.CoordinatorLog().Bounds, LogEnds: n.askLogEnds, Logger: log,
		BeforeMetadata: n.rollback.BeforeBackup,
	})
	restores := restore.New(restore.Options{
		Open: n.tierStore.Open, Config: n.settings.Current, Image: n.image, DeletedTopics: writer.DeletedTopics,
		Groups: n.groups, Controller: n.links.Router.Send, Broker: n.links.Do, Audit: n.auditLog, Logger: log,
		AwaitFirstCheck: n.tierStore.AwaitFirstCheck, AwaitWritable: n.tierStore.AwaitWritable, Rollback: n.rollback,
		OffsetsTopic: func() kmsg.CreateTopicsRequestTopic {
			return api.NewTopic(n.settings.Current(), model.GroupMetadataTopic)
		},
	})
	if n.tierStore != nil {
		n.problems.Add(writer.Problems)
		n.o.Registry.MustRegister(writer.Collector())
		n.metadata.Subscribe(func(_ *metadata.Image, d *metadata.Delta) { writer.MetadataChanged(d) })
		n.spawn(writer.Run)
		n.spawn(restores.Run)
	}
	return restores
}

func (n *Node) proposeRecord(ctx context.Context, r metadata.Record) error {
	return restore.Propose(ctx, n.links.Router.Send, r, false)
}
