package shim;

import java.util.Collections;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.TimeUnit;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.DirectoryId;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.ApiVersionsRequestData;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.DescribeClusterRequestData;
import org.apache.kafka.common.message.DescribeClusterResponseData;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsResponseData;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.server.common.MetadataVersion;

/** What one broker knows of its cluster. */
public final class Metadata {
    private static final int DELETION_SECONDS = 30;

    private Metadata() {
    }

    /** Returns all topics and brokers, or nothing if the broker is not running. */
    static MetadataResponseData of(Node broker) {
        return broker.isRunningBroker() ? broker.ask(new MetadataRequestData().setTopics(null), 12) : new MetadataResponseData();
    }

    static ApiVersionsResponseData.FinalizedFeatureKeyCollection features(Node broker) {
        ApiVersionsResponseData response = broker.ask(new ApiVersionsRequestData().setClientSoftwareName("shim").setClientSoftwareVersion("1"), 3);
        return response.finalizedFeatures();
    }

    /** Returns Kafka's own MetadataCache, filled with what the broker says now. */
    static Object cache(Node broker) {
        if (!broker.isRunningBroker() && broker.lastCache != null) {
            return broker.lastCache;
        }
        MetadataResponseData metadata = of(broker);
        MetadataDelta delta = Release.emptyDelta();
        var version = broker.isRunningBroker() ? features(broker).find(MetadataVersion.FEATURE_NAME) : null;
        if (version != null) { // The jars may be older than kbroker.
            short level = (short) Math.min(version.maxVersionLevel(), MetadataVersion.latestTesting().featureLevel());
            delta.replay(new FeatureLevelRecord().setName(version.name()).setFeatureLevel(level));
        }
        addBrokers(delta, broker, metadata);
        addTopics(delta, metadata);
        broker.lastCache = Release.cache(broker, delta.apply(MetadataProvenance.EMPTY));
        return broker.lastCache;
    }

    /** A response has the address of only one listener, so the addresses come from the shim's own nodes. */
    private static void addBrokers(MetadataDelta delta, Node broker, MetadataResponseData metadata) {
        List<Node> cluster = broker.cluster();
        for (Node node : cluster) {
            boolean replaced = !node.brokerWanted && cluster.stream().anyMatch(other -> other.id == node.id && other.brokerWanted);
            if (!node.given.hasRole("broker") || node.ports.isEmpty() || replaced) {
                continue;
            }
            boolean fenced = metadata.brokers().find(node.id) == null;
            if (fenced && broker.isRunningBroker() && !isRegistered(broker, node.id)) {
                continue;
            }
            RegisterBrokerRecord registration = new RegisterBrokerRecord().setBrokerId(node.id)
                .setFenced(fenced).setRack(node.given.values.get("broker.rack"));
            node.ports.forEach((listener, port) -> registration.endPoints().add(new RegisterBrokerRecord.BrokerEndpoint()
                .setName(listener).setHost("localhost").setPort(port).setSecurityProtocol(SecurityProtocol.forName(node.given.protocol(listener)).id)));
            delta.replay(registration);
        }
    }

    private static boolean isRegistered(Node broker, int id) {
        DescribeClusterResponseData response = broker.ask(new DescribeClusterRequestData().setIncludeFencedBrokers(true), 2);
        return response.brokers().find(id) != null;
    }

    private static void addTopics(MetadataDelta delta, MetadataResponseData metadata) {
        for (var topic : metadata.topics()) {
            if (topic.errorCode() != 0) {
                continue;
            }
            delta.replay(new TopicRecord().setName(topic.name()).setTopicId(topic.topicId()));
            for (var p : topic.partitions()) {
                delta.replay(new PartitionRecord().setTopicId(topic.topicId()).setPartitionId(p.partitionIndex())
                    .setLeader(p.leaderId()).setLeaderEpoch(p.leaderEpoch()).setReplicas(p.replicaNodes()).setIsr(p.isrNodes())
                    .setDirectories(Collections.nCopies(p.replicaNodes().size(), DirectoryId.UNASSIGNED)));
            }
        }
    }

    /** Returns the values that are in effect for a resource, or only those that were set on it. */
    static Properties config(Node broker, ConfigResource resource, boolean onlyOwn) {
        var asked = new DescribeConfigsRequestData.DescribeConfigsResource()
            .setResourceType(resource.type().id()).setResourceName(resource.name()).setConfigurationKeys(null);
        DescribeConfigsResponseData response = broker.ask(new DescribeConfigsRequestData().setResources(List.of(asked)), 4);
        ConfigSource own = switch (resource.type()) {
            case TOPIC -> ConfigSource.TOPIC_CONFIG;
            case BROKER -> resource.name().isEmpty() ? ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG : ConfigSource.DYNAMIC_BROKER_CONFIG;
            case CLIENT_METRICS -> ConfigSource.CLIENT_METRICS_CONFIG;
            default -> ConfigSource.GROUP_CONFIG;
        };
        Properties config = new Properties();
        for (var entry : response.results().get(0).configs()) {
            if (entry.value() != null && (!onlyOwn || entry.configSource() == own.id())) {
                config.put(entry.name(), entry.value());
            }
        }
        return config;
    }

    /** Returns the settings that are in effect on the broker that was made from a KafkaConfig. Secrets are missing. */
    public static Properties brokerSettings(KafkaConfig config) {
        Node broker = Node.withConfig(config);
        return config(broker, new ConfigResource(ConfigResource.Type.BROKER, Integer.toString(broker.id)), false);
    }

    /** Returns the running brokers of the cluster to which a Java or Scala collection of servers belongs. */
    static List<Node> brokersOf(Object servers) {
        Object first = servers instanceof Iterable<?> list ? list.iterator().next() : ((scala.collection.Iterable<?>) servers).head();
        return Servers.nodeOf(first).brokers();
    }

    /** Waits until no broker has the topic in its metadata or on its disk. */
    public static void awaitDeletion(Object servers, String topic) throws InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(DELETION_SECONDS);
        for (Node broker : brokersOf(servers)) {
            while (Replicas.log(broker, new TopicPartition(topic, 0)).isPresent() || of(broker).topics().find(topic) != null) {
                if (System.nanoTime() > deadline) {
                    throw new AssertionError("broker " + broker.id + " still has topic " + topic);
                }
                Thread.sleep(100);
            }
        }
    }
}
