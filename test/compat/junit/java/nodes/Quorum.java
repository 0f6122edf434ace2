package shim;

import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import kafka.server.SharedServer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.DescribeQuorumResponseData;
import org.apache.kafka.common.message.DescribeQuorumResponseData.PartitionData;
import org.apache.kafka.common.requests.DescribeQuorumRequest;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.raft.LeaderAndEpoch;

/** The controller's and the raft client's objects, answered with DescribeQuorum. */
public final class Quorum {
    private static final int CATCH_UP_ATTEMPTS = 40;

    private Quorum() {
    }

    private static PartitionData describe(Node broker) {
        DescribeQuorumResponseData response = broker.ask(DescribeQuorumRequest.singletonRequest(new TopicPartition("__cluster_metadata", 0)), 1);
        return response.topics().isEmpty() ? new PartitionData().setLeaderId(-1) : response.topics().get(0).partitions().get(0);
    }

    /** Takes the place of SharedServer.raftManager. */
    public static Object raftManager(SharedServer shared) throws NoSuchMethodException {
        KafkaRaftClient<?> client = Stubs.of(KafkaRaftClient.class,
            (method, arguments) -> method.equals("leaderAndEpoch") ? leader(Node.of(shared)) : null);
        return Stubs.ofResult(SharedServer.class, "raftManager", (method, arguments) -> method.equals("client") ? client : null);
    }

    private static LeaderAndEpoch leader(Node node) {
        PartitionData quorum = describe(node.brokers().get(0));
        OptionalInt leader = quorum.leaderId() < 0 ? OptionalInt.empty() : OptionalInt.of(quorum.leaderId());
        return new LeaderAndEpoch(leader, Math.max(quorum.leaderEpoch(), 0));
    }

    static Controller controller(Node node) {
        return Stubs.of(Controller.class, (method, arguments) -> switch (method) {
            case "isActive" -> isActive(node);
            case "waitForReadyBrokers" -> awaitBrokers(node, (int) arguments[0]);
            case "findAllTopicIds" -> CompletableFuture.completedFuture(topicIds(node));
            case "findTopicIds" -> CompletableFuture.completedFuture(topicIds(node, (Collection<?>) arguments[1]));
            default -> null;
        });
    }

    /** Without a broker to ask, every running controller counts as active. */
    private static boolean isActive(Node node) {
        if (node.cluster().stream().filter(other -> other.controllerWanted).count() == 1 || node.brokers().isEmpty()) {
            return node.controllerWanted;
        }
        return describe(node.brokers().get(0)).leaderId() == node.id;
    }

    private static CompletableFuture<Void> awaitBrokers(Node node, int count) throws InterruptedException {
        while (node.brokers().size() < count) {
            Thread.sleep(20);
        }
        return CompletableFuture.completedFuture(null);
    }

    private static Map<String, Uuid> topicIds(Node node) throws InterruptedException {
        awaitCaughtUp(node.brokers());
        Map<String, Uuid> ids = new HashMap<>();
        Metadata.of(node.brokers().get(0)).topics().forEach(topic -> ids.put(topic.name(), topic.topicId()));
        return ids;
    }

    private static Map<String, ResultOrError<Uuid>> topicIds(Node node, Collection<?> names) throws InterruptedException {
        Map<String, ResultOrError<Uuid>> found = new HashMap<>();
        topicIds(node).forEach((name, id) -> found.put(name, ResultOrError.of(id)));
        found.keySet().retainAll(names);
        return found;
    }

    /** Takes the place of the tests' waits for consistent metadata. servers is a Java or Scala collection. */
    public static void awaitConsistentMetadata(Object servers) throws InterruptedException {
        awaitCaughtUp(Metadata.brokersOf(servers));
    }

    /** Gives the brokers some time to fetch the metadata log up to its present end. The test's own checks follow. */
    private static void awaitCaughtUp(List<Node> brokers) throws InterruptedException {
        if (brokers.isEmpty()) {
            return;
        }
        PartitionData quorum = describe(brokers.get(0));
        long end = quorum.highWatermark();
        for (int attempt = 0; attempt < CATCH_UP_ATTEMPTS; attempt++) {
            Thread.sleep(50); // A broker applies what it has fetched a moment later.
            if (quorum.observers().stream().noneMatch(o -> o.logEndOffset() < end && brokers.stream().anyMatch(b -> b.id == o.replicaId()))) {
                return;
            }
            quorum = describe(brokers.get(0));
        }
    }
}
