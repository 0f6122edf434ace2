package node

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/firststart"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/node/disks"
	"github.com/kbroker/kbroker/internal/node/recovery"
)

// Format founds a cluster in empty directories, with this node as the only voter of a dynamic quorum and with the given
// SCRAM users. It returns the configured cluster id, or a new one. A node whose configuration names other controllers
// never founds a cluster by itself, because a second cluster could arise beside the first. Only Config, FS and Logger
// of the options are used.
func Format(o Options, users ...scram.User) (clusterID string, err error) {
	return foundCluster(o, quorum.Bootstrap{Standalone: true, Records: metadata.SCRAMRecords(users)})
}

func foundCluster(o Options, b quorum.Bootstrap) (clusterID string, err error) {
	dirs := disks.New(o.FS, o.Config, o.Logger)
	defer func() { err = errors.Join(err, dirs.CloseUnused()) }()
	switch c := &o.Config.Node; {
	case !c.Controller:
		return "", errors.New("only a controller can begin a cluster: process.roles has none")
	case len(c.Voters) > 0:
		return "", errors.New("controller.quorum.voters names the members of the quorum: there is nothing to format, " +
			"start them all")
	case len(c.ControllerEndpoints()) == 0:
		return "", errors.New("the controller's listener has no port by which others could reach it: set listeners")
	}
	if err := prepareDirs(o, dirs, b.Records); err != nil {
		return "", err
	}
	if dirs.ClusterID() == "" {
		if err := dirs.Claim(model.NewUUID().String()); err != nil {
			return "", err
		}
	}
	q := quorumOptions(o, dirs)
	q.Founder, q.Founders = nil, b.Founders
	if b.Standalone {
		q.Founder = dirs.Self()
	}
	return dirs.ClusterID(), beginLog(q)
}

// FormatUsers stores SCRAM users in the empty directories of a controller, and begins no cluster. They become the cluster's
// first users if this node is its first leader. Of the options only Config, FS and Logger are used.
func FormatUsers(o Options, users []scram.User) error {
	return FormatWith(o, quorum.Bootstrap{Records: metadata.SCRAMRecords(users)})
}

// FormatWith is the general form of Format and FormatUsers. Several founders need the same configured cluster id.
func FormatWith(o Options, b quorum.Bootstrap) error {
	if b.Standalone || len(b.Founders) > 0 {
		_, err := foundCluster(o, b)
		return err
	}
	dirs := disks.New(o.FS, o.Config, o.Logger)
	return errors.Join(prepareDirs(o, dirs, b.Records), dirs.CloseUnused())
}

// prepareDirs checks that the directories hold no cluster, and stores the first records. They precede the metadata log,
// so a format that a crash interrupts can be repeated and never leaves a cluster without them.
func prepareDirs(o Options, dirs *disks.Set, records []metadata.Record) error {
	if err := firststart.Check(o.FS, o.Config); err != nil {
		return err
	}
	if err := dirs.Open(admitsKafkaDirs(o)); err != nil {
		return err
	}
	found, err := dirs.HasMetadataLog()
	if err == nil && found {
		err = fmt.Errorf("%s holds the metadata log of a cluster already", dirs.MetadataLog())
	}
	if err == nil {
		err = dirs.RefuseRecords()
	}
	if err == nil && !recovery.Pending(dirs) {
		err = dirs.FindCluster()
	}
	if err != nil || len(records) == 0 {
		return err
	}
	return quorum.WriteBootstrap(o.FS, dirs.MetadataLog(), records)
}

// firstUserRecords returns the SCRAM users that the environment gives a new cluster.
func firstUserRecords(c *config.Config) ([]metadata.Record, error) {
	var users []scram.User
	for _, u := range c.FirstUsers() {
		mechanism, known := scram.ParseMechanism(u.Mechanism)
		if !known {
			continue // the listener reports it
		}
		credential, err := mechanism.FromPassword(u.Password)
		if err != nil {
			return nil, fmt.Errorf("the password of user %q: %w", u.Name, err)
		}
		users = append(users, scram.User{Name: u.Name, Mechanism: mechanism, Credential: credential})
	}
	return metadata.SCRAMRecords(users), nil
}

// noTransport drops the messages of a member that is only being formatted.
type noTransport struct{}

func (noTransport) Send([]*raftpb.Message) {}

// beginLog writes the first entries of a metadata log.
func beginLog(o quorum.Options) error {
	o.Transport = noTransport{}
	q, err := quorum.Open(o)
	if err != nil {
		return err
	}
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	return q.Run(ended) // which closes the log
}
