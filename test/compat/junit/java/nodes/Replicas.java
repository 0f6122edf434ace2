package shim;

import java.io.File;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import kafka.cluster.Partition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeProducersRequestData;
import org.apache.kafka.common.message.DescribeProducersResponseData;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.ListOffsetsResponseData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.ProducerStateEntry;
import org.apache.kafka.storage.internals.log.ProducerStateManager;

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
    static Optional<?> log(Node broker, TopicPartition tp) throws InterruptedException {
        return directory(broker, tp).map(dir -> Stubs.of(Release.LOG, (method, arguments) -> switch (method) {
            case "dir" -> dir;
            case "parentDir" -> dir.getParent();
            case "config" -> config(broker, tp.topic());
            case "logStartOffset" -> offset(broker, tp, ListOffsetsRequest.EARLIEST_TIMESTAMP);
            case "logEndOffset" -> offset(broker, tp, ListOffsetsRequest.LATEST_TIMESTAMP);
            case "highWatermark" -> highWatermark(broker, tp);
            case "numberOfSegments" -> names(dir, ".*\\.log").size();
            case "producerStateManager" ->
                Stubs.of(ProducerStateManager.class, (m, a) -> m.equals("activeProducers") ? producers(broker, tp) : null);
            default -> null;
        }));
    }

    private static LogConfig config(Node broker, String topic) {
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        return new LogConfig(Metadata.config(broker, resource, false), Metadata.config(broker, resource, true).stringPropertyNames());
    }

    /** A move between log directories ends with two renames, and between them no directory has the partition's name. */
    private static Optional<File> directory(Node broker, TopicPartition tp) throws InterruptedException {
        List<File> parents = broker.given.logDirs().stream().map(dir -> new File(dir).getAbsoluteFile()).toList();
        while (true) {
            boolean moving = parents.stream().anyMatch(parent -> !names(parent, Pattern.quote(tp + ".") + ".*-future").isEmpty());
            Optional<File> found = parents.stream().map(parent -> new File(parent, tp.toString())).filter(File::isDirectory).findFirst();
            if (found.isPresent() || !moving || !broker.isRunningBroker()) {
                return found;
            }
            Thread.sleep(10);
        }
    }

    private static List<String> names(File dir, String pattern) {
        String[] names = dir.list((parent, name) -> name.matches(pattern));
        return names == null ? List.of() : List.of(names);
    }

    static long offset(Node broker, TopicPartition tp, long timestamp) {
        var partition = new ListOffsetsRequestData.ListOffsetsPartition().setPartitionIndex(tp.partition()).setTimestamp(timestamp);
        var topic = new ListOffsetsRequestData.ListOffsetsTopic().setName(tp.topic()).setPartitions(List.of(partition));
        var request = new ListOffsetsRequestData().setReplicaId(ListOffsetsRequest.DEBUGGING_REPLICA_ID).setTopics(List.of(topic));
        ListOffsetsResponseData response = broker.ask(request, 5);
        var answer = response.topics().get(0).partitions().get(0);
        Errors.forCode(answer.errorCode()).maybeThrow();
        return answer.offset();
    }

    /** Only Fetch tells the high watermark of a follower. */
    private static long highWatermark(Node broker, TopicPartition tp) {
        var partition = new FetchRequestData.FetchPartition().setPartition(tp.partition())
            .setFetchOffset(offset(broker, tp, ListOffsetsRequest.EARLIEST_TIMESTAMP));
        var topic = new FetchRequestData.FetchTopic().setTopic(tp.topic()).setPartitions(List.of(partition));
        FetchResponseData response = broker.ask(new FetchRequestData().setTopics(List.of(topic)), 12);
        var answer = response.responses().get(0).partitions().get(0);
        Errors.forCode(answer.errorCode()).maybeThrow();
        return answer.highWatermark();
    }

    private static Map<Long, ProducerStateEntry> producers(Node broker, TopicPartition tp) {
        DescribeProducersRequestData request = new DescribeProducersRequestData();
        request.topics().add(new DescribeProducersRequestData.TopicRequest().setName(tp.topic()).setPartitionIndexes(List.of(tp.partition())));
        DescribeProducersResponseData response = broker.ask(request, 0);
        var answer = response.topics().iterator().next().partitions().get(0);
        Errors.forCode(answer.errorCode()).maybeThrow();
        Map<Long, ProducerStateEntry> producers = new HashMap<>();
        for (var producer : answer.activeProducers()) {
            producers.put(producer.producerId(), Stubs.of(ProducerStateEntry.class, (method, arguments) -> switch (method) {
                case "producerId" -> producer.producerId();
                case "producerEpoch" -> (short) producer.producerEpoch();
                default -> null;
            }));
        }
        return producers;
    }
}
