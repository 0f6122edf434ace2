package shim;

import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.utils.Utils;

/** One kbroker process in the place of one SharedServer: a broker, a controller, or both. */
public final class Node {
    private static final Map<SharedServer, Node> ALL = new ConcurrentHashMap<>();
    private static final int START_SECONDS = 60;
    private static final int STOP_SECONDS = 40;
    /** Finds the key in kbroker's refusal of a Java plug-in. */
    private static final Pattern REFUSED_PLUGIN = Pattern.compile("(?:ConfigException: |kbroker: .*?)(\\S*class\\S*)=");

    /** What the process runs as. A broker is also a controller if its settings say so. */
    private enum Role { NONE, CONTROLLER, BROKER }

    final SharedServer shared;
    final int id;
    final String clusterId;
    final GivenSettings given;
    /** The ports that clients use, by the name of the listener. */
    final Map<String, Integer> ports = new ConcurrentHashMap<>();
    /** The test has started the broker, or the controller, and not stopped it. */
    volatile boolean brokerWanted;
    volatile boolean controllerWanted;
    /** What the broker's metadata cache last said. Tests also ask for that after they have stopped the broker. */
    volatile Object lastCache;

    private final Case test = Lane.currentCase();
    private final List<Closeable> proxies = new CopyOnWriteArrayList<>();
    private volatile boolean brokerWasStopped;
    private volatile boolean ended;
    private volatile Process process;
    private volatile NodeSettings settings;
    private Role role = Role.NONE;
    private final Object wireLock = new Object();
    private Wire wire;

    static Node of(SharedServer shared) {
        return ALL.computeIfAbsent(shared, Node::new);
    }

    /** Returns the node whose BrokerServer has this very object as its config. */
    static Node withConfig(KafkaConfig config) {
        return ALL.values().stream().filter(node -> node.shared.brokerConfig() == config).findFirst().orElseThrow();
    }

    private Node(SharedServer shared) {
        this.shared = shared;
        id = shared.nodeId();
        clusterId = shared.clusterId();
        given = new GivenSettings(shared.brokerConfig().originals());
        test.cleanups.add(() -> {
            end();
            ALL.remove(shared);
        });
    }

    /** Kills the nodes of a cluster whose test is over. An orderly stop would only take time. */
    public static void endCluster(String clusterId) {
        ALL.values().stream().filter(node -> node.clusterId.equals(clusterId)).forEach(Node::end);
    }

    /** Returns the nodes of this node's cluster, including itself. */
    List<Node> cluster() {
        return ALL.values().stream().filter(node -> node.clusterId.equals(clusterId) && !node.ended).toList();
    }

    /** Returns the brokers of this node's cluster that are running. */
    List<Node> brokers() {
        return cluster().stream().filter(Node::isRunningBroker).toList();
    }

    boolean isRunningBroker() {
        return brokerWanted && isAlive();
    }

    private boolean isAlive() {
        return process != null && process.isAlive();
    }

    void startBroker() throws Exception {
        brokerWanted = true;
        adjustProcess();
        awaitServing();
    }

    void startController() throws Exception {
        controllerWanted = true;
        adjustProcess();
    }

    /** A combined node starts again as a controller. */
    void stopBroker() throws Exception {
        brokerWanted = false;
        brokerWasStopped = true;
        adjustProcess();
        if (controllerWanted && !ended) {
            awaitUnlisted();
        }
    }

    /** Kafka's controller would have kept running and told the other brokers of the stop. They get the time to hear of it. */
    private void awaitUnlisted() throws InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(STOP_SECONDS);
        while (brokers().stream().anyMatch(other -> Metadata.of(other).brokers().find(id) != null) && System.nanoTime() < deadline) {
            Thread.sleep(40);
        }
    }

    void stopController() throws Exception {
        controllerWanted = false;
        if (brokerWanted && !ended) {
            throw Case.notRunnable("to stop only the controller of a combined node");
        }
        adjustProcess();
    }

    /** Starts, stops or restarts the process so that it has the wanted roles. */
    private synchronized void adjustProcess() throws Exception {
        // The test kit starts the broker of a combined node right after its controller, so one start serves both.
        boolean asBroker = brokerWanted || controllerWanted && given.hasRole("broker") && !brokerWasStopped;
        Role wanted = asBroker ? Role.BROKER : controllerWanted ? Role.CONTROLLER : Role.NONE;
        if (ended || wanted == role && isAlive()) {
            return;
        }
        if (isAlive()) {
            process.destroy();
            if (!process.waitFor(STOP_SECONDS, TimeUnit.SECONDS)) {
                test.notes.add("Node " + id + " did not stop within " + STOP_SECONDS + " s.");
            }
        }
        kill();
        role = wanted;
        if (wanted != Role.NONE) {
            startProcess(asBroker);
        }
    }

    private void startProcess(boolean asBroker) throws Exception {
        settings = new NodeSettings(this, asBroker, proxies);
        Properties properties = new Properties();
        properties.putAll(settings.values);
        Path file = Files.createDirectories(test.dir).resolve(id + ".properties");
        try (OutputStream out = Files.newOutputStream(file)) {
            properties.store(out, null);
        }
        Storage.format(this, file);
        if (process == null) {
            Storage.adoptDirectoryIds(shared);
        }
        process = run(List.of("--config", file.toString()));
    }

    /** Starts kbroker with the JAAS and Kerberos files that the test has given to the JVM. */
    Process run(List<String> arguments) throws IOException {
        List<String> command = new ArrayList<>(List.of(Runner.kbroker()));
        command.addAll(arguments);
        ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true);
        builder.redirectOutput(ProcessBuilder.Redirect.appendTo(logFile().toFile()));
        builder.environment().keySet().removeIf(name -> name.startsWith("KAFKA_"));
        for (String property : List.of("java.security.auth.login.config", "java.security.krb5.conf")) {
            String file = System.getProperty(property);
            if (file != null && new File(file).exists()) {
                builder.environment().merge("KAFKA_OPTS", "-D" + property + "=" + file, (a, b) -> a + " " + b);
            }
        }
        return Processes.start(builder);
    }

    private Path logFile() {
        return test.dir.resolve(id + ".log");
    }

    /** Returns the exception for a process that has failed, with the end of its log. */
    RuntimeException failure(String what) throws IOException {
        String log = new String(Files.readAllBytes(logFile()), StandardCharsets.UTF_8);
        Matcher plugin = REFUSED_PLUGIN.matcher(log);
        if (plugin.find()) {
            return Case.notRunnable("a Java class in " + plugin.group(1));
        }
        return new IllegalStateException("node " + id + " " + what + ": " + log.substring(Math.max(0, log.length() - 500)));
    }

    /** Waits until the broker lists itself in Metadata. */
    private void awaitServing() throws IOException, InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        while (!listsItself()) {
            if (!isAlive()) {
                throw failure("has ended");
            }
            if (System.nanoTime() > deadline) {
                throw failure("did not become ready");
            }
            Thread.sleep(40);
        }
    }

    private boolean listsItself() {
        try {
            MetadataResponseData metadata = ask(new MetadataRequestData(), 12);
            return metadata.brokers().find(id) != null;
        } catch (UncheckedIOException notListeningYet) {
            return false;
        }
    }

    /** Sends a request as a super user. The second attempt is for a connection to an earlier process of the node. */
    <T> T ask(ApiMessage request, int version) {
        synchronized (wireLock) {
            for (int attempt = 1; ; attempt++) {
                try {
                    if (wire == null) {
                        wire = new Wire(settings.shimPort, settings.shimUser);
                    }
                    return wire.call(request, version);
                } catch (IOException e) {
                    Utils.closeQuietly(wire, "connection");
                    wire = null;
                    if (attempt == 2) {
                        throw new UncheckedIOException(e);
                    }
                }
            }
        }
    }

    private void end() {
        ended = true;
        kill();
    }

    private void kill() {
        if (process != null) {
            process.destroyForcibly().onExit().join();
        }
        proxies.forEach(proxy -> Utils.closeQuietly(proxy, "proxy"));
        proxies.clear();
    }
}
