package dataplane

import (
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/broker/sharefetch"
	"github.com/kbroker/kbroker/internal/coordinator/group"
	"github.com/kbroker/kbroker/internal/coordinator/readers"
	"github.com/kbroker/kbroker/internal/coordinator/share"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/txncoord"
)

// Options configures a Plane. All fields are required.
type Options struct {
	// Broker configures the broker; New sets its Transactions, AskGroups, Clients and ImageChanged. The coordinators share its Scheduler, and
	// each component gets a named child of its Logger.
	Broker broker.Options
	// Image returns the node's newest metadata, which the broker may not have applied yet.
	Image func() *metadata.Image
	// Peers carries markers, transaction checks, share state and dead letters to other brokers.
	Peers txncoord.Peers
}

// Plane is a broker and its coordinators. Its owner calls Start, runs the coordinators, Readers, Shares and WatchFullBrokers, and passes every
// metadata change to Broker.Apply. To stop, it ends the coordinators first and then closes the broker.
type Plane struct {
	Broker       *broker.Broker
	Groups       *group.Coordinator
	Transactions *txncoord.Coordinator
	ShareStates  *share.Coordinator
	Shares       *sharefetch.Manager
	Readers      *readers.Service

	txnRouter *txnRouter
}

// New builds the components and starts nothing. It returns a Plane even with an error; a Broker in it must be closed.
func New(o Options) (p *Plane, err error) {
	p = &Plane{}
	router := &txnRouter{o: o, plane: p, full: fullBrokers{added: loop.NewHint()}}
	p.txnRouter = router
	b, log := o.Broker, o.Broker.Logger
	b.Logger, b.Transactions = log.Named("broker"), router
	b.ImageChanged = func(d *metadata.Delta) {
		p.Groups.ImageChanged(d)
		p.Readers.ImageChanged(d)
	}
	p.Readers = readers.New(readers.Options{NodeID: b.NodeID, Peers: o.Peers.Do, Controller: b.Controller.Forward,
		Config: func() *config.Config { return p.Broker.Config() }, Image: func() *metadata.Image { return p.Broker.Image() },
		Moved: func(ids []model.PartitionID) { p.Broker.GroupsMoved(ids) }, Logger: log.Named("groups"), Scheduler: b.Scheduler})
	b.AskGroups, b.Clients = p.Readers.Send, p.Readers.Clients()
	if p.Broker, err = broker.New(b); err != nil {
		return p, err
	}
	shares, err := p.connectShares(o)
	if err != nil {
		return p, err
	}
	config := p.Broker.Config
	p.Groups, err = group.New(group.Options{
		Log: p.Broker.CoordinatorLog(), Config: config, Image: p.Broker.Image, Verifier: router, ShareStates: shares, Logger: log.Named("groups"), Scheduler: b.Scheduler,
		Partitions: func() int32 { return p.partitionCount(model.GroupMetadataTopic, config().Offsets.TopicPartitions) },
		Led:        o.led(model.GroupMetadataTopic), PreferredLeader: o.preferredLeader(model.GroupMetadataTopic),
		EndOffsets: shares.EndOffsets,
		Readers:    p.Readers, ClockTrusted: b.ClockTrusted, NodeID: b.NodeID, Budget: b.Budget,
	})
	if err != nil {
		return p, err
	}
	p.Transactions, err = txncoord.New(txncoord.Options{
		Log: p.Broker.CoordinatorLog(), Config: b.Config.Transactions, ProducerIDs: p.Broker.Registration(),
		Leaders: router, Markers: router, Fenced: router.fenced, Budget: b.Budget, AdmitID: router.admitID,
		Logger: log.Named("transactions"), Scheduler: b.Scheduler, ClockTrusted: b.ClockTrusted, NodeID: b.NodeID, Standalone: b.Config.Node.Standalone,
		Partitions: func() int32 {
			return p.partitionCount(model.TransactionStateTopic, config().Transactions.TopicPartitions)
		},
		Version: func() int16 { return p.Broker.Image().Feature(metadata.FeatureTransactionVersion) },
		Led:     o.led(model.TransactionStateTopic), PreferredLeader: o.preferredLeader(model.TransactionStateTopic), LossEpoch: o.transactionLossEpoch,
	})
	router.Client = txncoord.NewClient(txncoord.ClientOptions{
		NodeID: b.NodeID, Local: p.Transactions, Leaders: router, Peers: o.Peers, Timeout: func() time.Duration { return config().Sockets.RequestTimeout },
		Batching: func() bool { return o.Image().Policy().PrivateMessages },
	})
	return p, err
}

// Start starts the broker's loops. It may be called once.
func (p *Plane) Start() {
	p.Broker.Start(map[string]broker.Coordinator{model.GroupMetadataTopic: p.Groups, model.TransactionStateTopic: p.Transactions, model.ShareGroupStateTopic: p.ShareStates})
}

// partitionCount returns the size of an internal topic, or the configured size while the topic does not exist.
func (p *Plane) partitionCount(topic string, configured int32) int32 {
	if t := p.Broker.Image().Topic(topic); t != nil {
		return int32(len(t.Partitions))
	}
	return configured
}

// led returns a function that lists the partitions of a topic that the newest metadata gives this broker to lead.
func (o *Options) led(topic string) func() []int32 {
	return func() (led []int32) {
		t := o.Image().Topic(topic)
		for i := 0; t != nil && i < len(t.Partitions); i++ {
			if t.Partitions[i].Leader == o.Broker.NodeID {
				led = append(led, int32(i))
			}
		}
		return led
	}
}

// transactionLossEpoch implements txncoord.Options.LossEpoch.
func (o *Options) transactionLossEpoch(partition int32) int32 {
	p := o.Image().Partition(model.TopicPartition{Topic: model.TransactionStateTopic, Partition: partition})
	if p == nil {
		return 0
	}
	return p.Integrity.Value().LossEpoch
}

// preferredLeader returns a function that gives the first replica of a partition of an internal topic.
func (o *Options) preferredLeader(topic string) func(int32) int32 {
	return func(partition int32) int32 {
		t := o.Image().Topic(topic)
		if t == nil || int(partition) >= len(t.Partitions) || len(t.Partitions[partition].Replicas) == 0 {
			return o.Broker.NodeID
		}
		return t.Partitions[partition].Replicas[0]
	}
}
