package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol"
)

// AlterReplicaLogDirs (key 34) moves replicas between this broker's log directories (KIP-113). DescribeLogDirs shows the
// progress.
func alterReplicaLogDirsAPI() API {
	return API{Key: 34, Min: 1, Max: 2, Legacy: 1, serve: answer((*Service).alterReplicaLogDirs)}
}

func (s *Service) alterReplicaLogDirs(_ context.Context, r *Request, q *kmsg.AlterReplicaLogDirsRequest) *kmsg.AlterReplicaLogDirsResponse {
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	allowed := s.mayCluster(r, kmsg.ACLOperationAlter)
	at := map[string]int{}
	for i := range q.Dirs {
		for j := range q.Dirs[i].Topics {
			t := &q.Dirs[i].Topics[j]
			k, ok := at[t.Topic]
			if !ok {
				k = len(resp.Topics)
				at[t.Topic] = k
				rt := kmsg.NewAlterReplicaLogDirsResponseTopic()
				rt.Topic = t.Topic
				resp.Topics = append(resp.Topics, rt)
			}
			for _, index := range t.Partitions {
				var err error = kerr.ClusterAuthorizationFailed
				if allowed {
					err = s.Data.MoveReplica(model.TopicPartition{Topic: t.Topic, Partition: index}, q.Dirs[i].Dir)
				}
				p := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
				p.Partition, p.ErrorCode = index, protocol.CodeOf(err)
				resp.Topics[k].Partitions = append(resp.Topics[k].Partitions, p)
			}
		}
	}
	return resp
}
