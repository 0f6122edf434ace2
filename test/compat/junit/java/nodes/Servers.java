package shim;

import java.io.File;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import kafka.network.SocketServer;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KafkaApis;
import kafka.server.ReplicaManager;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.DescribeDelegationTokenRequestData;
import org.apache.kafka.common.message.DescribeDelegationTokenResponseData;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.DescribeDelegationTokenResponse;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.common.security.token.delegation.TokenInformation;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.server.authorizer.Authorizer;
import scala.Option;

/**
 * The methods of Kafka's BrokerServer and ControllerServer. What tests ask of a server's objects is answered by requests to
 * kbroker. A test that asks for anything else is not runnable.
 */
public final class Servers {
    private Servers() {
    }

    static Node nodeOf(Object server) {
        return Node.of(server instanceof BrokerServer broker ? broker.sharedServer() : ((ControllerServer) server).sharedServer());
    }

    /** Takes the place of the methods in Patch.SERVER_METHODS. */
    public static Object call(Object server, String method, Object[] arguments) throws Exception {
        Node node = nodeOf(server);
        switch (method) {
            case "startup" -> start(server, node);
            case "shutdown" -> stop(server, node);
            case "awaitShutdown" -> { } // The process has ended when shutdown returns.
            default -> {
                return get(server, node, method, arguments);
            }
        }
        return null;
    }

    private static void start(Object server, Node node) throws Exception {
        if (server instanceof ControllerServer controller) {
            node.startController();
            controller.socketServerFirstBoundPortFuture().complete(node.ports.get(node.given.controllerListeners().get(0)));
        } else {
            node.startBroker();
        }
    }

    private static void stop(Object server, Node node) throws Exception {
        if (server instanceof ControllerServer) {
            node.stopController();
        } else {
            node.stopBroker();
        }
    }

    private static Object get(Object server, Node node, String method, Object[] arguments) throws Exception {
        return switch (method) {
            case "isShutdown" -> !node.brokerWanted;
            case "brokerState" -> node.isRunningBroker() ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
            case "boundPort" -> boundPort(node, (ListenerName) arguments[0]);
            case "socketServer" -> socketServer(node);
            case "metadataCache" -> Metadata.cache(brokerFor(server));
            case "authorizer" -> authorizer(server);
            case "authorizerPlugin" -> authorizer(server).map(Release::plugin);
            case "dataPlaneRequestProcessor" -> apis(server, node);
            case "groupCoordinator" -> Stubs.of(GroupCoordinator.class, (m, a) -> m.equals("groupMetadataTopicConfigs") ? offsetsTopicConfig() : null);
            case "logManager" -> logManager(node);
            case "replicaManager" -> replicaManager(server, node);
            case "lifecycleManager" -> Stubs.ofResult(BrokerServer.class, method,
                (m, a) -> m.equals("initialUnfenceFuture") ? CompletableFuture.completedFuture(null) : null); // startup has waited for it
            case "tokenCache" -> Stubs.of(DelegationTokenCache.class, (m, a) -> m.equals("tokens") ? tokens(node) : null);
            case "raftManager" -> Quorum.raftManager(node.shared);
            case "controller" -> Quorum.controller(node);
            default -> throw Case.notRunnable(server.getClass().getSimpleName() + "." + method);
        };
    }

    /** A controller's listener does not serve the requests of clients, so a broker answers for it. */
    private static Node brokerFor(Object server) {
        return server instanceof BrokerServer ? nodeOf(server) : nodeOf(server).brokers().get(0);
    }

    private static int boundPort(Node node, ListenerName listener) {
        Integer port = node.ports.get(listener.value());
        if (port == null) {
            throw new KafkaException("node " + node.id + " has no listener " + listener.value());
        }
        return port;
    }

    private static SocketServer socketServer(Node node) {
        return Stubs.of(SocketServer.class, (method, arguments) -> switch (method) {
            case "boundPort" -> boundPort(node, (ListenerName) arguments[0]);
            case "config" -> node.shared.brokerConfig();
            default -> null;
        });
    }

    private static Option<Authorizer> authorizer(Object server) {
        if (nodeOf(server).given.get("authorizer.class.name").isEmpty()) {
            return Option.empty();
        }
        return Option.apply(Stubs.of(Authorizer.class, (method, arguments) -> Acls.call(brokerFor(server), method, arguments)));
    }

    private static KafkaApis apis(Object server, Node node) {
        return Stubs.of(KafkaApis.class, (method, arguments) -> switch (method) {
            case "authorizer", "authorizerPlugin", "metadataCache" -> get(server, node, method, arguments);
            case "brokerId" -> node.id;
            case "clusterId" -> node.clusterId;
            case "isConsumerGroupProtocolEnabled" ->
                node.given.values.getOrDefault("group.coordinator.rebalance.protocols", "consumer").contains("consumer")
                    && Metadata.features(node).find("group.version") != null;
            default -> null;
        });
    }

    private static Object logManager(Node node) throws NoSuchMethodException {
        return Stubs.ofResult(BrokerServer.class, "logManager", (method, arguments) -> switch (method) {
            case "getLog" -> Replicas.log(node, (TopicPartition) arguments[0]);
            case "liveLogDirs" -> node.given.logDirs().stream().map(File::new).toList();
            default -> null;
        });
    }

    private static ReplicaManager replicaManager(Object server, Node node) {
        return Stubs.of(ReplicaManager.class, (method, arguments) -> switch (method) {
            case "metadataCache", "logManager" -> get(server, node, method, arguments);
            case "localLog", "getLog" -> Replicas.log(node, (TopicPartition) arguments[0]);
            case "localLogOrException" -> Replicas.log(node, (TopicPartition) arguments[0]).orElseThrow();
            case "onlinePartition" -> Replicas.partition(node, (TopicPartition) arguments[0]);
            default -> null;
        });
    }

    /** Tests create __consumer_offsets themselves, with these settings. */
    private static Properties offsetsTopicConfig() {
        Properties config = new Properties();
        config.putAll(Map.of("cleanup.policy", "compact", "compression.type", "producer", "segment.bytes", "104857600"));
        return config;
    }

    private static List<TokenInformation> tokens(Node node) {
        DescribeDelegationTokenResponseData response = node.ask(new DescribeDelegationTokenRequestData().setOwners(null), 3);
        return new DescribeDelegationTokenResponse(response).tokens().stream().map(DelegationToken::tokenInfo).toList();
    }
}
