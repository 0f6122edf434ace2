package controller

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// assignReplicasToDirs answers AssignReplicasToDirs (key 73, KIP-858), by which a broker reports the directories of its replicas.
//
//	an online directory            the replica follows the fate of that directory
//	an offline one, or "lost"      the replica cannot be used: it leaves the ISR, and the ELR keeps it
//	"lost", with its incarnation   the log is in no directory of the broker: the replica begins a new incarnation (controller.C7), but
//	                               not while it may hold the only copy. Its directory may only have been left out
//	                               of log.dirs, so it waits for that, or for an unclean election.
//
// The last form is kbroker's own. A broker sends it before it asks to be unfenced, when all its directories are online and none
// holds the replica. It also sends it for a log that has gone back in time. The other forms may carry a metadata.LogReport.
func (v *view) assignReplicasToDirs(req *kmsg.AssignReplicasToDirsRequest) decision {
	resp := req.ResponseKind().(*kmsg.AssignReplicasToDirsResponse)
	b, err := v.checkBroker(req.BrokerID, req.BrokerEpoch)
	if err != nil {
		resp.ErrorCode, _ = answerOf(err)
		return decision{response: resp}
	}
	if orphan, ok := private.OrphanOf(&req.UnknownTags); ok {
		return v.adoptOrphan(b, orphan, resp)
	}
	s := v.sessions.of(b.ID, b.Epoch, v.now)
	before := s.offlineSince
	var records []metadata.Record
	var downloading []model.UUID
	for i := range req.Directories {
		dir := kmsg.NewAssignReplicasToDirsResponseDirectory()
		dir.ID = req.Directories[i].ID
		for j := range req.Directories[i].Topics {
			rt := &req.Directories[i].Topics[j]
			topic := kmsg.NewAssignReplicasToDirsResponseDirectoryTopic()
			topic.TopicID = rt.TopicID
			if v.downloadsTier(v.img.TopicByID(rt.TopicID)) && !slices.Contains(downloading, rt.TopicID) {
				downloading = append(downloading, rt.TopicID)
			}
			for k := range rt.Partitions {
				p := kmsg.NewAssignReplicasToDirsResponseDirectoryTopicPartition()
				p.Partition = rt.Partitions[k].Partition
				r, err := v.placeReplica(b, dir.ID, rt.TopicID, &rt.Partitions[k])
				p.ErrorCode, _ = answerOf(err)
				if r != nil {
					records = append(records, r)
				}
				topic.Partitions = append(topic.Partitions, p)
			}
			dir.Topics = append(dir.Topics, topic)
		}
		resp.Directories = append(resp.Directories, dir)
	}
	if s.offlineSince != before { // a replica went offline just now
		records = append(records, clearAbsence(b)...)
	}
	return decision{response: resp, records: v.finishDownloads(downloading, records)}
}

// placeReplica decides about one replica. No record means that nothing is new.
func (v *view) placeReplica(b *metadata.Broker, dir, topic model.UUID, req *kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition) (metadata.Record, error) {
	t := v.img.TopicByID(topic)
	if t == nil {
		return nil, kerr.UnknownTopicID
	}
	p := t.Partition(req.Partition)
	switch {
	case p == nil:
		return nil, kerr.UnknownTopicOrPartition
	case !p.HasReplica(b.ID):
		return nil, kerr.NotLeaderForPartition
	}
	c := v.newPartitionChange(t, req.Partition)
	gone := protocol.Incarnation(&req.UnknownTags)
	switch {
	case dir != model.LostDirectory || gone == 0:
		c.placed = &placedReplica{b.ID, dir}
		if !dirOnline(b, dir) {
			c.isr = lists.Without(p.ISR, []int32{b.ID})
			if p.Directory(b.ID) != dir {
				v.sessions.of(b.ID, b.Epoch, v.now).offlineSince = v.now
			}
		}
	case gone < p.Incarnation(b.ID):
		return nil, nil // it has begun a new one since
	default:
		if r := v.loseReplica(t, req.Partition, b.ID); r != nil {
			return r, nil
		}
		return nil, nil
	}
	c.takeReport(b.ID, metadata.LogReportOf(&req.UnknownTags))
	return c.recordReport(), nil
}

// loseReplica decides about a replica whose log is in none of its broker's directories.
func (v *view) loseReplica(t *metadata.Topic, index, broker int32) *metadata.PartitionChangeRecord {
	log := v.log.With(zap.String("topic", t.Name), zap.Int32("partition", index), zap.Int32("broker", broker))
	c := v.newPartitionChange(t, index)
	c.renew(broker)
	r := c.record()
	if len(c.isr)+len(c.newELR) > 0 {
		// The others may have crashed too. Then the election has to know that this log is gone, and its disk may still return.
		if slices.Contains(c.lastInSync(), broker) { // mutant: forget-lost-disk
			c = v.newPartitionChange(t, index)
			c.isr, c.lost = lists.Without(c.isr, []int32{broker}), []int32{broker}
			c.placed = &placedReplica{broker, model.MissingDirectory}
			r = c.record()
		}
		log.Warn("a broker has lost a replica: it is fetched anew")
		return r
	}
	c = v.newPartitionChange(t, index)
	c.isr = lists.Without(c.isr, []int32{broker})
	c.placed = &placedReplica{broker, model.MissingDirectory}
	r = c.record()
	if r != nil && len(c.lastInSync()) > 1 {
		log.Warn("a broker has lost a replica of a partition that has no leader")
	} else if r != nil {
		log.Error("the last complete copy of a partition is in none of its broker's log directories: stop the broker and"+
			" mount its disk or put its directory back into log.dirs, or give up its records with "+
			fmt.Sprintf("kbroker leader elect %s:%d --unclean", t.Name, index),
			zap.Stringer("directory", t.Partitions[index].Directory(broker)))
	}
	return r
}
