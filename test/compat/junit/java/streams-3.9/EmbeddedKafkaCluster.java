package org.apache.kafka.streams.integration.utils;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListTopicsOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.util.MockTime;
import shim.Processes;
import shim.Runner;

/**
 * Takes the place of the class of this name in the tests of Kafka Streams 3.9, which needs ZooKeeper. It starts kbroker
 * processes, of which the first is also the controller. The public members are those that the tests use.
 */
public class EmbeddedKafkaCluster {
    private static final long WAIT_MILLIS = 30_000;
    private static final Map<String, String> DEFAULTS = Map.ofEntries(
        Map.entry("group.min.session.timeout.ms", "0"),
        Map.entry("group.initial.rebalance.delay.ms", "0"),
        Map.entry("message.max.bytes", "1000000"),
        Map.entry("offsets.topic.replication.factor", "1"),
        Map.entry("offsets.topic.num.partitions", "5"),
        Map.entry("transaction.state.log.num.partitions", "5"),
        Map.entry("log.cleaner.dedupe.buffer.size", "2097152"),
        // The tests write records dated 1970 and count on a clock that stands still, so retention must not run.
        Map.entry("log.initial.task.delay.ms", "3600000"),
        // They also write records dated days ahead, which the default of Kafka 3.9 allows.
        Map.entry("log.message.timestamp.after.max.ms", Long.toString(Long.MAX_VALUE)),
        Map.entry("controller.listener.names", "CONTROLLER"),
        Map.entry("http.listener", ""));

    public final MockTime time;
    private final int size;
    private final Properties common;
    private final List<Properties> overrides;
    private final List<Process> processes = new ArrayList<>();
    private final List<String> addresses = new ArrayList<>();
    /** The topics that createTopic has made. A broker's list may still lack the newest. */
    private final Set<String> created = ConcurrentHashMap.newKeySet();
    private Admin admin;
    private Path dir;
    /** The cases of a class share the cluster, so its properties and logs are kept beside those of the cases. */
    private Path logs;

    public EmbeddedKafkaCluster(int size) {
        this(size, new Properties());
    }

    public EmbeddedKafkaCluster(int size, Properties common) {
        this(size, common, System.currentTimeMillis());
    }

    public EmbeddedKafkaCluster(int size, Properties common, long millis) {
        this(size, common, List.of(), millis);
    }

    public EmbeddedKafkaCluster(int size, Properties common, List<Properties> overrides) {
        this(size, common, overrides, System.currentTimeMillis());
    }

    public EmbeddedKafkaCluster(int size, Properties common, List<Properties> overrides, long millis) {
        this(size, common, overrides, millis, System.nanoTime());
    }

    public EmbeddedKafkaCluster(int size, Properties common, List<Properties> overrides, long millis, long nanos) {
        this.size = size;
        this.common = common;
        this.overrides = overrides;
        time = new MockTime(millis, nanos);
    }

    public void start() throws Exception {
        dir = Files.createTempDirectory("cluster");
        logs = Files.createTempDirectory(Runner.outputDir(), "cluster-");
        addresses.clear();
        String voter = "localhost:" + Processes.freePort();
        for (int id = 0; id < size; id++) {
            addresses.add("localhost:" + Processes.freePort());
            startNode(id, voter);
        }
        admin = Admin.create(Map.of("bootstrap.servers", bootstrapServers()));
        await("all brokers to start", 2 * WAIT_MILLIS, () -> admin.describeCluster().nodes().get().size() == size);
    }

    private void startNode(int id, String voter) throws IOException {
        Properties properties = new Properties();
        properties.putAll(DEFAULTS);
        properties.put("node.id", Integer.toString(id));
        properties.put("process.roles", id == 0 ? "broker,controller" : "broker");
        properties.put("controller.quorum.voters", "0@" + voter);
        properties.put("listeners", "PLAINTEXT://" + addresses.get(id) + (id == 0 ? ",CONTROLLER://" + voter : ""));
        properties.put("log.dirs", dataDir(id).toString());
        common.forEach((key, value) -> properties.put(key, value.toString()));
        if (!overrides.isEmpty()) {
            overrides.get(id).forEach((key, value) -> properties.put(key, value.toString()));
        }
        Path file = logs.resolve(id + ".properties");
        try (OutputStream out = Files.newOutputStream(file)) {
            properties.store(out, null);
        }
        ProcessBuilder builder = new ProcessBuilder(Runner.kbroker(), "--config", file.toString());
        processes.add(Processes.start(builder.redirectErrorStream(true).redirectOutput(logs.resolve(id + ".log").toFile())));
    }

    private Path dataDir(int id) {
        return dir.resolve("data-" + id);
    }

    public void stop() throws Exception {
        if (admin != null) {
            admin.close(Duration.ZERO);
        }
        for (Process process : processes) {
            process.destroyForcibly().waitFor();
        }
        if (!processes.isEmpty()) {
            Utils.delete(dir.toFile());
        }
        processes.clear();
    }

    public String bootstrapServers() {
        return addresses.get(0);
    }

    public void createTopics(String... names) throws Exception {
        for (String name : names) {
            createTopic(name);
        }
    }

    public void createTopic(String name) throws Exception {
        createTopic(name, 1, 1);
    }

    public void createTopic(String name, int partitions, int replicas) throws Exception {
        createTopic(name, partitions, replicas, Map.of());
    }

    public void createTopic(String name, int partitions, int replicas, Map<String, String> config) throws Exception {
        admin.createTopics(List.of(new NewTopic(name, partitions, (short) replicas).configs(config))).all().get();
        created.add(name);
        await("topic " + name, WAIT_MILLIS, () -> getAllTopicsInCluster().contains(name));
    }

    public void deleteTopic(String name) throws Exception {
        deleteTopicsAndWait(name);
    }

    public void deleteTopicAndWait(String name) throws Exception {
        deleteTopicsAndWait(name);
    }

    public void deleteTopics(String... names) throws Exception {
        deleteTopicsAndWait(names);
    }

    public void deleteTopicsAndWait(String... names) throws Exception {
        deleteTopicsAndWait(WAIT_MILLIS, names);
    }

    public void deleteAllTopicsAndWait(long millis) throws Exception {
        deleteTopicsAndWait(millis, Stream.concat(created.stream(), getAllTopicsInCluster().stream()).toArray(String[]::new));
    }

    public void deleteTopicsAndWait(long millis, String... names) throws Exception {
        // A broker may not list a topic that has just been created, so the controller decides which of these exist.
        for (Future<Void> deletion : admin.deleteTopics(Stream.of(names).distinct().toList()).topicNameValues().values()) {
            try {
                deletion.get();
            } catch (ExecutionException e) {
                if (!(e.getCause() instanceof UnknownTopicOrPartitionException)) {
                    throw e;
                }
            }
        }
        await("the deletion of topics", Math.max(millis, WAIT_MILLIS), () -> Collections.disjoint(getAllTopicsInCluster(), List.of(names)));
    }

    public void waitForRemainingTopics(long millis, String... names) throws Exception {
        Set<String> remaining = new HashSet<>(List.of(names));
        await("the topics to be " + remaining, millis, () -> getAllTopicsInCluster().equals(remaining));
    }

    public Set<String> getAllTopicsInCluster() throws Exception {
        return admin.listTopics(new ListTopicsOptions().listInternal(true)).names().get();
    }

    public Properties getLogConfig(String topic) throws Exception {
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        Properties config = new Properties();
        for (ConfigEntry entry : admin.describeConfigs(List.of(resource)).all().get().get(resource).entries()) {
            if (entry.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG) {
                config.put(entry.name(), entry.value());
            }
        }
        return config;
    }

    private static void await(String what, long millis, Callable<Boolean> done) throws Exception {
        long deadline = System.currentTimeMillis() + millis;
        while (!done.call()) {
            if (System.currentTimeMillis() > deadline) {
                throw new AssertionError("waited " + millis + " ms for " + what);
            }
            Thread.sleep(50);
        }
    }
}
