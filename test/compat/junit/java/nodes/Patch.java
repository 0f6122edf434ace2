package shim;

import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import javassist.CannotCompileException;
import javassist.ClassPool;
import javassist.CodeConverter;
import javassist.CtClass;
import javassist.CtMethod;
import javassist.CtNewMethod;
import javassist.Modifier;
import javassist.NotFoundException;
import javassist.expr.ExprEditor;
import javassist.expr.MethodCall;

/**
 * Writes copies of some of Kafka's classes whose methods call the shim, to the directory in its argument. The copies go first on
 * the class path. This is the whole list of changes to Kafka's tests. A class or method that a release lacks is left out.
 */
public final class Patch {
    /** Both test harnesses build a BrokerServer and a ControllerServer. Their constructors stay, so config() is real. */
    private static final List<String> SERVER_METHODS = List.of(
        "startup", "shutdown", "awaitShutdown", "isShutdown", "boundPort", "brokerState", "socketServer", "metadataCache",
        "authorizerPlugin", "authorizer", "dataPlaneRequestProcessor", "logManager", "replicaManager", "groupCoordinator",
        "transactionCoordinator", "shareCoordinator", "metrics", "quotaManagers", "raftManager", "controller", "lifecycleManager",
        "tokenCache", "credentialProvider", "brokerTopicStats", "groupConfigManager", "logDirFailureChannel", "kafkaScheduler",
        "remoteLogManagerOpt", "registrationsPublisher", "quorumControllerMetrics", "controllerApisHandlerPool",
        "dataPlaneRequestHandlerPool", "sharePartitionManager", "clientMetricsManager");
    private static final String TEST_KIT = "org.apache.kafka.common.test.";
    private static final String TEST_UTILS = "kafka.utils.TestUtils$";
    private static final String HARNESS = "kafka.integration.KafkaServerTestHarness";
    private static final String SHARED_SERVER = "kafka.server.SharedServer";
    private static final String RECONFIGURATION = "kafka.server.DynamicBrokerReconfigurationTest";

    private final ClassPool pool = ClassPool.getDefault();
    private final Set<CtClass> changed = new HashSet<>();

    private Patch() {
    }

    public static void main(String[] arguments) throws CannotCompileException, NotFoundException, IOException {
        Patch patch = new Patch();
        patch.replaceServers();
        patch.replaceWaits();
        patch.describeDynamicSettings();
        patch.removeChecksOfTheJvm();
        patch.separateLanes();
        patch.saveTime();
        // The test kit turns on API versions that are still in development.
        patch.replace("kafka.server.GroupCoordinatorBaseRequestTest", "isUnstableApiEnabled", "return false;");
        // This setup creates a topic as a user without rights. Kafka allows it because the test's controller has no authorizer,
        // while kbroker also checks a request on the broker. The test does not use the topic.
        patch.add("kafka.server.DescribeUserScramCredentialsRequestNotAuthorizedTest",
            "public void doSetup(org.junit.jupiter.api.TestInfo test, boolean withOffsetsTopic) { super.doSetup(test, false); }");
        for (CtClass type : patch.changed) {
            type.writeFile(arguments[0]);
        }
    }

    private void replaceServers() throws CannotCompileException, NotFoundException {
        for (String server : List.of("kafka.server.BrokerServer", "kafka.server.ControllerServer")) {
            for (String method : SERVER_METHODS) {
                replace(server, method, "return ($r) shim.Servers.call($0, \"" + method + "\", $args);");
            }
        }
        for (String method : List.of("loader", "snapshotEmitter", "controllerServerMetrics")) {
            replace(SHARED_SERVER, method, "throw shim.Case.notRunnable(\"SharedServer." + method + "\");");
        }
        replace(SHARED_SERVER, "raftManager", "return ($r) shim.Quorum.raftManager($0);");
        replace(SHARED_SERVER, "stopForBroker", "");
        replace(SHARED_SERVER, "stopForController", "");
        CtClass raftClient = pool.get("org.apache.kafka.raft.KafkaRaftClient");
        raftClient.setModifiers(Modifier.clear(raftClient.getModifiers(), Modifier.FINAL)); // A stub is a subclass.
        changed.add(raftClient);
        for (CtMethod run : methods("org.apache.kafka.metadata.storage.Formatter", "run")) {
            run.insertAfter("shim.Storage.formatted($0);");
        }
        for (CtMethod open : methods("org.apache.kafka.server.ServerSocketFactory$KafkaServerSocketFactory", "openServerSocket")) {
            open.insertBefore("if ($2.getPort() == 0) $2 = new java.net.InetSocketAddress($2.getAddress(), shim.Processes.freePort());");
        }
    }

    /** These waits look into the servers' objects. */
    private void replaceWaits() throws CannotCompileException {
        replace(HARNESS, "waitForUserScramCredentialToAppearOnAllBrokers", "shim.Quorum.awaitConsistentMetadata($0.brokers());");
        replace("kafka.server.ControllerMutationQuotaTest", "waitUserQuota", "shim.Quorum.awaitConsistentMetadata($0.brokers());");
        String cluster = TEST_KIT + "ClusterInstance";
        replace(cluster, "ensureConsistentMetadata", "shim.Quorum.awaitConsistentMetadata($0.brokers().values());");
        replace(cluster, "waitTopicDeletion", "shim.Metadata.awaitDeletion($0.brokers().values(), $1);");
        if (pool.getOrNull(cluster) != null) { // Kafka 4.0 has the test, but does not publish the test kit.
            replace("kafka.api.GroupCoordinatorIntegrationTest", "rollAndCompactConsumerOffsets",
                "shim.Compaction.compactOffsets($0.cluster.brokers().values());");
        }
        replace(TEST_UTILS, "ensureConsistentKRaftMetadata", "shim.Quorum.awaitConsistentMetadata($1);");
        replace(TEST_UTILS, "verifyTopicDeletion", "shim.Metadata.awaitDeletion($args[$args.length - 1], $1);");
    }

    /** This test looks for its changes in the broker's KafkaConfig, which has only the static settings here. */
    private void describeDynamicSettings() throws CannotCompileException, NotFoundException {
        CtClass test = pool.get(RECONFIGURATION);
        test.instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (call.getClassName().equals("kafka.server.KafkaConfig") && call.getMethodName().equals("originals")) {
                    call.replace("$_ = shim.Metadata.brokerSettings($0);");
                }
            }
        });
        changed.add(test);
    }

    /** These checks read meters or private fields of the JVM in which they expect the broker. The rest of their tests applies. */
    private void removeChecksOfTheJvm() throws CannotCompileException {
        replace("kafka.api.EndToEndAuthorizationTest", "confirmReauthenticationMetrics", "");
        for (String check : List.of("verifySocketServerMaxConnectionsUpdated", "verifySocketServerMaxConnectionCreationRateUpdated")) {
            replace("org.apache.kafka.server.BootstrapControllersIntegrationTest", check, "");
        }
        for (CtMethod count : methods("org.apache.kafka.server.UncleanLeaderElectionTest", "getLeaderElectionCount")) {
            count.setBody("{ return 0L; }");
            count.getDeclaringClass().instrument(new ExprEditor() {
                @Override
                public void edit(MethodCall call) throws CannotCompileException {
                    if (call.getSignature().equals("(JJ)V")) { // That class compares nothing else of type long.
                        call.replace("{}");
                    }
                }
            });
        }
    }

    /** Lets several classes run at once in one JVM. */
    private void separateLanes() throws CannotCompileException, NotFoundException, IOException {
        // These look for threads that a test has left behind, and would find those of other lanes.
        replace("kafka.server.QuorumTestHarness$", "verifyNoUnexpectedThreads", "");
        replace(TEST_UTILS, "assertNoNonDaemonThreads", "");
        replace(TEST_KIT + "junit.ClusterTestExtensions", "beforeEach", "");
        replace(TEST_KIT + "junit.ClusterTestExtensions", "afterEach", "");
        for (String exit : List.of("org.apache.kafka.common.utils.Exit", "org.apache.kafka.common.utils.internals.Exit")) {
            replace(exit, "setExitProcedure", "shim.Lane.setExitProcedure($1);");
            replace(exit, "resetExitProcedure", "shim.Lane.setExitProcedure(null);");
            for (CtMethod method : methods(exit, "exit")) {
                if (method.getParameterTypes().length == 2) { // The other one calls this one.
                    method.setBody("{ ((" + exit + "$Procedure) shim.Lane.exitProcedure($1)).execute($1, $2); }");
                }
            }
        }
        for (String jar : System.getProperty("java.class.path").split(File.pathSeparator)) {
            if (jar.matches(".*kafka-(tools.*-test|clients.*-test-fixtures)\\.jar")) {
                redirectStandardStreams(jar);
            }
        }
    }

    private void redirectStandardStreams(String jar) throws CannotCompileException, NotFoundException, IOException {
        CodeConverter redirect = new CodeConverter();
        for (String method : List.of("setOut", "setErr")) {
            redirect.redirectMethodCall(pool.getMethod("java.lang.System", method), pool.getMethod("shim.Lane", method));
        }
        try (ZipFile zip = new ZipFile(jar)) {
            for (ZipEntry entry : Collections.list(zip.entries())) {
                if (!entry.getName().endsWith(".class")) {
                    continue;
                }
                // In the constant pool a name follows its length. The search is much faster than parsing every class.
                String bytes = new String(zip.getInputStream(entry).readAllBytes(), StandardCharsets.ISO_8859_1);
                if (bytes.contains("\6setOut") || bytes.contains("\6setErr")) {
                    CtClass type = pool.get(entry.getName().replace(".class", "").replace('/', '.'));
                    type.instrument(redirect);
                    changed.add(type);
                }
            }
        }
    }

    private void saveTime() throws CannotCompileException {
        for (CtMethod close : methods(TEST_KIT + "KafkaClusterTestKit", "close")) {
            close.insertBefore("shim.Node.endCluster($0.nodes().clusterId());");
        }
        for (String harness : List.of(HARNESS, RECONFIGURATION)) {
            for (CtMethod tearDown : methods(harness, "tearDown")) {
                tearDown.insertBefore("shim.Node.endCluster($0.controllerServer().clusterId());");
            }
        }
        replace("org.apache.kafka.test.TestSslUtils", "generateKeyPair", "return shim.Keys.pair($1);");
        // Each method would run once for each group protocol, on which the changes of a broker's settings do not depend.
        for (CtMethod protocols : methods("kafka.server.QuorumTestHarness", "getTestGroupProtocolParametersAll")) {
            add(RECONFIGURATION, "public static java.util.stream.Stream %2$s() { return %1$s.%2$s().limit(1L); }"
                .formatted(protocols.getDeclaringClass().getName(), protocols.getName()));
        }
        // Connect's search of the whole class path for plug-ins takes minutes.
        replace("org.apache.kafka.connect.runtime.WorkerConfig", "pluginDiscovery",
            "return org.apache.kafka.connect.runtime.isolation.PluginDiscoveryMode.SERVICE_LOAD;");
    }

    private void replace(String className, String name, String body) throws CannotCompileException {
        for (CtMethod method : methods(className, name)) {
            method.setBody("{" + body + "}");
        }
    }

    /** Adds a method that takes the place of an inherited one. */
    private void add(String className, String source) throws CannotCompileException {
        CtClass type = pool.getOrNull(className);
        if (type != null) {
            type.addMethod(CtNewMethod.make(source, type));
            changed.add(type);
        }
    }

    /** Returns the methods of a name, and notes that their class is to be written. */
    private List<CtMethod> methods(String className, String name) {
        CtClass type = pool.getOrNull(className);
        if (type == null) {
            return List.of();
        }
        List<CtMethod> found = Arrays.stream(type.getDeclaredMethods()).filter(method -> method.getName().equals(name)).toList();
        if (!found.isEmpty()) {
            changed.add(type);
        }
        return found;
    }
}
