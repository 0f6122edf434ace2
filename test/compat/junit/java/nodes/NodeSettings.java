package shim;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;

/** The properties for one start of a node: the test's own, with real ports, and with a way in for the shim. */
final class NodeSettings {
    private static final String SHIM_LISTENER = "SHIM";
    private static final String SHIM_USER = "shim";
    private static final String PRINCIPAL_BUILDER = "principal.builder.class";
    /** The builder of ControllerMutationQuotaTest changes to these users while the nodes run. */
    private static final List<String> LATER_USERS = List.of("ThrottledPrincipal", "UnboundedPrincipal");
    private static final String AUTHORIZER = "authorizer.class.name";

    final Map<String, String> values;
    /** The port at which the shim may do everything, and its user there. The user is null on a plaintext listener. */
    int shimPort;
    String shimUser;

    private final Node node;
    private final GivenSettings given;
    private final List<String> listeners = new ArrayList<>();
    private final List<String> advertised = new ArrayList<>();
    private final Map<String, String> protocols = new TreeMap<>();
    /** The names of the test's own KafkaPrincipalBuilders, by their key. */
    private final Map<String, String> principalBuilders = new TreeMap<>();
    private final boolean hasAuthorizer;

    /** Adds the proxies that it starts to the list. */
    NodeSettings(Node node, boolean asBroker, List<Closeable> proxies) throws Exception {
        this.node = node;
        given = node.given;
        values = new TreeMap<>(given.values);
        if (given.get(PRINCIPAL_BUILDER).endsWith("ReturningAuthorized")) { // This builder and its authorizer allow everything.
            values.keySet().removeAll(List.of(PRINCIPAL_BUILDER, AUTHORIZER));
        }
        values.forEach((key, value) -> {
            if (key.endsWith(PRINCIPAL_BUILDER) && !value.matches("|.*\\.DefaultKafkaPrincipalBuilder")) {
                principalBuilders.put(key, value);
            }
        });
        values.keySet().removeAll(principalBuilders.keySet());
        hasAuthorizer = !values.getOrDefault(AUTHORIZER, "").isEmpty();

        setListeners(asBroker, proxies);
        setVoters();
        if (hasAuthorizer) {
            // The controller listener has no proxy in front of it, so the nodes are anonymous there.
            values.merge("super.users", "User:" + SHIM_USER + (principalBuilders.isEmpty() ? "" : ";User:ANONYMOUS"), (a, b) -> a + ";" + b);
        }
        if (!asBroker) {
            values.put("process.roles", "controller");
        }
        if (given.logDirs().isEmpty()) {
            values.put("log.dirs", given.metadataDir());
        }
        // The tests rely on Kafka's defaults, which kbroker leaves on three brokers unless the controllers have them written down.
        if (given.hasRole("controller")) {
            values.putIfAbsent("default.replication.factor", "1");
            values.putIfAbsent("min.insync.replicas", "1");
        }
        // They also expect a write with acks=1 to be readable at once. By default, kbroker shows it only after a sync.
        values.putIfAbsent("log.flush.interval.messages", String.valueOf(Long.MAX_VALUE));
        // A test that turns off the share persister has no topic for share state, so it does not fit that to its one broker.
        if (values.getOrDefault("group.share.persister.class.name", "default").matches("|.*NoOp.*")) {
            for (String key : List.of("replication.factor", "min.isr", "num.partitions")) {
                values.putIfAbsent("share.coordinator.state.topic." + key, "1");
            }
        }
        // ConsumerBounceTest allows 10 seconds for an assignment that can take two heartbeats of 5. KAFKA-17904 fixed another test so.
        if (given.get("group.consumer.max.size").equals("5")) {
            values.putIfAbsent("group.consumer.min.heartbeat.interval.ms", "1000");
            values.putIfAbsent("group.consumer.heartbeat.interval.ms", "1000");
        }
        // A directory takes the place of Kafka's test plug-ins for tiered storage.
        if (given.get("remote.log.storage.manager.class.name").matches(".*\\.(LocalTieredStorage|NoOpRemoteStorageManager)")) {
            values.put("remote.log.storage.url", Files.createDirectories(Lane.currentCase().dir.resolve("tier")).toUri().toString());
        }
        values.put("http.listener", "");
    }

    private void setListeners(boolean asBroker, List<Closeable> proxies) throws Exception {
        List<String> known = new ArrayList<>(given.controllerListeners());
        given.list("listener.security.protocol.map").forEach(entry -> known.add(GivenSettings.listenerName(entry)));
        known.forEach(name -> protocols.put(name, given.protocol(name)));
        for (String listener : given.list("listeners")) {
            boolean forClients = !given.controllerListeners().contains(GivenSettings.listenerName(listener));
            if (asBroker || !forClients) {
                addListener(listener, forClients, proxies);
            }
        }
        if (asBroker && shimPort == 0) {
            addShimListener();
        }
        values.put("listeners", String.join(",", listeners));
        values.put("advertised.listeners", String.join(",", advertised));
        values.put("listener.security.protocol.map",
            protocols.entrySet().stream().map(e -> e.getKey() + ":" + e.getValue()).collect(Collectors.joining(",")));
    }

    private void addListener(String listener, boolean forClients, List<Closeable> proxies) throws Exception {
        String name = GivenSettings.listenerName(listener);
        if (portOf(listener) != 0) {
            node.ports.put(name, portOf(listener));
        } else if (forClients || !node.ports.containsKey(name)) { // A controller must come back where the others know it.
            node.ports.put(name, takePortFromTestKit(name));
        }
        int port = node.ports.get(name);
        String protocol = given.protocol(name);
        protocols.put(name, protocol);
        String address = given.list("advertised.listeners").stream().filter(a -> GivenSettings.listenerName(a).equals(name))
            .findFirst().orElse(listener.replace("://:", "://localhost:"));
        advertised.add(portOf(address) == 0 ? withPort(address, port) : address);

        String principalBuilder = principalBuilders.getOrDefault(prefixOf(name) + PRINCIPAL_BUILDER, principalBuilders.get(PRINCIPAL_BUILDER));
        if (principalBuilder != null && !protocol.equals("PLAINTEXT")) {
            throw Case.notRunnable("a Java class in " + PRINCIPAL_BUILDER + " on " + protocol);
        }
        if (principalBuilder != null && forClients) {
            KafkaPrincipalBuilder builder = (KafkaPrincipalBuilder) Class.forName(principalBuilder).getConstructor().newInstance();
            int behindProxy = Processes.freePort();
            proxies.add(new AuthenticatingProxy(port, behindProxy, () -> userOf(builder, name)));
            usePlain(name, userOf(builder, name));
            port = behindProxy;
        } else if (forClients && !hasAuthorizer && shimPort == 0 && protocol.equals("PLAINTEXT")) {
            shimPort = port;
        }
        listeners.add(withPort(listener, port));
    }

    /** The test kit binds sockets in advance and tells other nodes their ports. This closes one, so that kbroker can bind it. */
    private int takePortFromTestKit(String listener) throws Exception {
        return Processes.withoutStarts(() -> {
            InetSocketAddress any = new InetSocketAddress("localhost", 0);
            try (ServerSocketChannel channel = node.shared.socketFactory().openServerSocket(listener, any, 50, -1)) {
                return channel.socket().getLocalPort();
            }
        });
    }

    /** Asks the test's principal builder whom it takes the clients of a listener for. */
    private static String userOf(KafkaPrincipalBuilder builder, String listener) {
        KafkaPrincipal principal = builder.build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), listener));
        if (!principal.getPrincipalType().equals(KafkaPrincipal.USER_TYPE)) {
            throw Case.notRunnable("a Java class in " + PRINCIPAL_BUILDER + " for principals of type " + principal.getPrincipalType());
        }
        return principal.getName();
    }

    private void addShimListener() throws IOException {
        shimPort = Processes.freePort();
        shimUser = SHIM_USER;
        listeners.add(SHIM_LISTENER + "://localhost:" + shimPort);
        advertised.add(SHIM_LISTENER + "://localhost:" + shimPort);
        usePlain(SHIM_LISTENER, SHIM_USER);
        if (!principalBuilders.isEmpty()) { // The other listeners are behind proxies.
            values.remove("security.inter.broker.protocol");
            values.put("inter.broker.listener.name", SHIM_LISTENER);
            values.put("sasl.mechanism.inter.broker.protocol", "PLAIN");
        }
    }

    /** Makes a listener accept a user, and the later ones, with PLAIN. */
    private void usePlain(String listener, String user) {
        String prefix = prefixOf(listener);
        protocols.put(listener, "SASL_PLAINTEXT");
        values.put(prefix + "sasl.enabled.mechanisms", "PLAIN");
        String others = LATER_USERS.stream().map(name -> " user_" + name + "=\"" + Wire.PASSWORD + "\"").collect(Collectors.joining());
        values.put(prefix + "plain.sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required "
            + "username=\"%1$s\" password=\"%2$s\" user_%1$s=\"%2$s\"%3$s;".formatted(user, Wire.PASSWORD, others));
    }

    private static String prefixOf(String listener) {
        return "listener.name." + listener.toLowerCase(Locale.ROOT) + ".";
    }

    /** The older test harness names a voter with port 0 and learns the real one from the controller's object. */
    private void setVoters() {
        List<String> voters = new ArrayList<>();
        for (String voter : given.list("controller.quorum.voters")) {
            int id = Integer.parseInt(voter.substring(0, voter.indexOf('@')));
            Node controller = id == node.id ? node
                : node.cluster().stream().filter(n -> n.id == id && n.controllerWanted).findFirst().orElse(null);
            boolean fillIn = portOf(voter) == 0 && controller != null;
            voters.add(fillIn ? withPort(voter, controller.ports.get(given.controllerListeners().get(0))) : voter);
        }
        if (!voters.isEmpty()) {
            values.put("controller.quorum.voters", String.join(",", voters));
        }
    }

    private static int portOf(String address) {
        return Integer.parseInt(address.substring(address.lastIndexOf(':') + 1));
    }

    private static String withPort(String address, int port) {
        return address.substring(0, address.lastIndexOf(':') + 1) + port;
    }
}
