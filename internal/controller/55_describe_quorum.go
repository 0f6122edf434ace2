package controller

import (
	"context"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// describeQuorum answers DescribeQuorum (key 55). It reads raft's state instead of the image, so it bypasses the loop.
func (c *Controller) describeQuorum(ctx context.Context, req *kmsg.DescribeQuorumRequest) (kmsg.Response, error) {
	d, err := c.opts.Quorum.Describe(ctx)
	if err != nil {
		return nil, err
	}
	if !d.Active {
		return nil, errNotActive
	}
	img := c.opts.Quorum.Image()
	resp := shapeQuorum(req, &d, slices.Concat(img.Controllers(), c.opts.Voters))
	if img.Feature(metadata.FeatureKRaftVersion) == 0 {
		addBrokerDirectories(resp, img)
	}
	return resp, nil
}

// addBrokerDirectories gives each observer the id of its first log directory, where Kafka keeps the metadata by default. In
// a dynamic quorum brokers get none, because there kbroker's commands take an observer with an id for a standby controller.
func addBrokerDirectories(resp *kmsg.DescribeQuorumResponse, img *metadata.Image) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			for i := range p.Observers {
				if b := img.Broker(p.Observers[i].ReplicaID); b != nil && len(b.LogDirs) > 0 {
					p.Observers[i].ReplicaDirectoryID = b.LogDirs[0]
				}
			}
		}
	}
}

func shapeQuorum(req *kmsg.DescribeQuorumRequest, d *quorum.Description, known []*metadata.Controller) *kmsg.DescribeQuorumResponse {
	resp := req.ResponseKind().(*kmsg.DescribeQuorumResponse)
	none := ""
	resp.ErrorMessage = &none
	asked := false
	for i := range req.Topics {
		t := kmsg.NewDescribeQuorumResponseTopic()
		t.Topic = req.Topics[i].Topic
		for _, p := range req.Topics[i].Partitions {
			if t.Topic != model.ClusterMetadataTopic || p.Partition != 0 {
				out := kmsg.NewDescribeQuorumResponseTopicPartition()
				out.Partition, out.ErrorCode = p.Partition, kerr.UnknownTopicOrPartition.Code
				out.ErrorMessage = &kerr.UnknownTopicOrPartition.Description
				t.Partitions = append(t.Partitions, out)
				continue
			}
			asked = true
			t.Partitions = append(t.Partitions, quorumPartition(d, known))
		}
		resp.Topics = append(resp.Topics, t)
	}
	if !asked {
		return resp
	}
	for _, r := range d.Voters {
		n := kmsg.NewDescribeQuorumResponseNode()
		n.NodeID = r.ID
		for _, l := range memberOf(known, r.Member).Listeners {
			n.Listeners = append(n.Listeners, kmsg.DescribeQuorumResponseNodeListener{Name: l.Name, Host: l.Host, Port: l.Port})
		}
		resp.Nodes = append(resp.Nodes, n)
	}
	return resp
}

func quorumPartition(d *quorum.Description, known []*metadata.Controller) kmsg.DescribeQuorumResponseTopicPartition {
	p := kmsg.NewDescribeQuorumResponseTopicPartition()
	none := ""
	p.ErrorMessage = &none
	p.LeaderID, p.LeaderEpoch, p.HighWatermark = d.LeaderID, d.Epoch, d.HighWatermark
	for _, r := range d.Voters {
		p.CurrentVoters = append(p.CurrentVoters, quorumReplica(r, known))
	}
	for _, r := range d.Observers {
		p.Observers = append(p.Observers, quorumReplica(r, known))
	}
	return p
}

func quorumReplica(r quorum.Replica, known []*metadata.Controller) kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
	s := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
	s.ReplicaID, s.LogEndOffset, s.ReplicaDirectoryID = r.ID, r.LogEndOffset, memberOf(known, r.Member).Directory
	s.LastFetchTimestamp, s.LastCaughtUpTimestamp = millis(r.LastFetch), millis(r.LastCaughtUp)
	return s
}

func memberOf(known []*metadata.Controller, id model.MemberID) *metadata.Controller {
	for _, c := range known {
		if c.Member == id {
			return c
		}
	}
	return &metadata.Controller{} // a broker that reads the log
}

// millis returns -1 for never.
func millis(t time.Time) int64 {
	if t.IsZero() {
		return -1
	}
	return t.UnixMilli()
}
