package shim;

import java.io.File;
import java.util.List;
import java.util.Optional;
import kafka.cluster.Partition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.ListOffsetsResponseData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.storage.internals.log.LogConfig;

/** A broker's Partition and UnifiedLog objects. */
final class Replicas {
    private Replicas() {
    }

    /** Returns the partition if it has a replica on the broker. */
    static Optional<Partition> partition(Node broker, TopicPartition tp) {
        MetadataResponseData.MetadataResponseTopic topic = Metadata.of(broker).topics().find(tp.topic());
        if (topic == null) {
            return Optional.empty();
        }
        return topic.partitions().stream()
            .filter(p -> p.partitionIndex() == tp.partition() && p.replicaNodes().contains(broker.id))
            .findFirst()
            .map(p -> Stubs.of(Partition.class, (method, arguments) -> switch (method) {
                case "leaderLogIfLocal" -> p.leaderId() == broker.id ? log(broker, tp) : Optional.empty();
                case "leaderReplicaIdOpt" -> p.leaderId() < 0 ? Optional.empty() : Optional.of(p.leaderId());
                case "isLeader" -> p.leaderId() == broker.id;
                case "getLeaderEpoch" -> p.leaderEpoch();
                default -> null;
            }));
    }

    /** Returns the log if one of the broker's directories has it. */
    static Optional<?> log(Node broker, TopicPartition tp) {
        return broker.given.logDirs().stream()
            .map(parent -> new File(parent, tp.toString()).getAbsoluteFile())
            .filter(File::isDirectory)
            .findFirst()
            .map(dir -> Stubs.of(Release.LOG, (method, arguments) -> switch (method) {
                case "dir" -> dir;
                case "parentDir" -> dir.getParent();
                case "config" -> new LogConfig(Metadata.config(broker, new ConfigResource(ConfigResource.Type.TOPIC, tp.topic()), false));
                case "logStartOffset" -> offset(broker, tp, ListOffsetsRequest.DEBUGGING_REPLICA_ID, ListOffsetsRequest.EARLIEST_TIMESTAMP);
                case "logEndOffset" -> offset(broker, tp, ListOffsetsRequest.DEBUGGING_REPLICA_ID, ListOffsetsRequest.LATEST_TIMESTAMP);
                case "highWatermark" -> offset(broker, tp, ListOffsetsRequest.CONSUMER_REPLICA_ID, ListOffsetsRequest.LATEST_TIMESTAMP);
                default -> null;
            }));
    }

    /** Returns null for the high watermark of a follower, which no request tells. */
    private static Long offset(Node broker, TopicPartition tp, int replicaId, long timestamp) {
        var partition = new ListOffsetsRequestData.ListOffsetsPartition().setPartitionIndex(tp.partition()).setTimestamp(timestamp);
        var topic = new ListOffsetsRequestData.ListOffsetsTopic().setName(tp.topic()).setPartitions(List.of(partition));
        ListOffsetsResponseData response = broker.ask(new ListOffsetsRequestData().setReplicaId(replicaId).setTopics(List.of(topic)), 5);
        var answer = response.topics().get(0).partitions().get(0);
        Errors error = Errors.forCode(answer.errorCode());
        if (error == Errors.NOT_LEADER_OR_FOLLOWER && replicaId == ListOffsetsRequest.CONSUMER_REPLICA_ID) {
            return null;
        }
        error.maybeThrow();
        return answer.offset();
    }
}
