package metadata

import "fmt"

// Policy says what a node may do, or has to, in the cluster that an image describes. It differs only during and after
// a takeover from Apache Kafka. Code outside the takeover asks the policy, not who the controllers are.
type Policy struct {
	// PrivateMessages allows kbroker's own requests and tags between a node and the controllers.
	PrivateMessages bool
	// FeatureLevels means that FeatureKbrokerVersion decides what the controllers can store, and that it can be raised.
	FeatureLevels bool
	// OwnRecords means that the controllers store what Apache Kafka does not have: tiers, mirrors, schema ids, erased records,
	// demotions, faults of disks, and kbroker's own topic configs.
	OwnRecords bool
	// Integrity means that the controllers maintain Partition.Integrity, and act on a leader's reports about its log.
	Integrity bool
	// Permits means that tombstones are removed only below the Removal of their partition, and that notes about their readers are kept.
	Permits bool
	// Incarnations means that the controllers give a replica whose log is lost a new incarnation, and take it out of
	// the ISR and the ELR. Otherwise its broker must keep an empty log from being elected.
	Incarnations bool
	// ForwardBrokerConfigs allows a broker to pass on changes of another broker's configs.
	ForwardBrokerConfigs bool
	// RefuseCopies means that a broker must check by itself that its directories are not a copy of another's.
	RefuseCopies bool
	// PromptShutdown means that a controlled shutdown does not wait for the regular heartbeats of the other brokers.
	PromptShutdown bool
	// KeepKafkaLayout means that Apache Kafka must be able to start on the node's directories again.
	KeepKafkaLayout bool
	// ClearTransactional allows the cleaner to clear the transactional bit of decided batches.
	ClearTransactional bool
	// VerifyLogs means that a compacted log may lack tombstones and markers that another replica has not seen.
	VerifyLogs bool
	// TrustInSync means that a replica in the ISR holds everything that a cleaner of Apache Kafka can have removed.
	TrustInSync bool

	img *Image
}

// Policy returns the policy of the image's cluster.
func (img *Image) Policy() Policy {
	own := !img.underKRaft
	return Policy{
		PrivateMessages: own, FeatureLevels: own, Incarnations: own, ForwardBrokerConfigs: own, RefuseCopies: own,
		OwnRecords: own, Integrity: own, Permits: own, PromptShutdown: own, ClearTransactional: own, TrustInSync: own,
		KeepKafkaLayout: !own, VerifyLogs: img.kafkaOrigin, img: img,
	}
}

// RequireOwnControllers returns nil unless the cluster has Apache Kafka's controllers. what names the things that need kbroker's, in
// the plural.
func (p Policy) RequireOwnControllers(what string) error {
	if !p.OwnRecords {
		return fmt.Errorf("%s need kbroker's controllers, and this cluster still has Apache Kafka's: finish the takeover first", what)
	}
	return nil
}

// PrivateMessagesWith reports whether a broker sends and understands kbroker's own requests and tags.
func (p Policy) PrivateMessagesWith(broker int32) bool { return !p.img.IsKafkaBroker(broker) }

// HandedOver reports whether kbroker's controllers replace Apache Kafka's in this change, which changes the Policy.
func (d *Delta) HandedOver() bool { return d.Old.underKRaft && !d.New.underKRaft }
