package shim;

import java.nio.file.Path;
import java.util.Arrays;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestDescriptor;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.core.LauncherConfig;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs the test methods that need a cluster, several classes at a time. Each argument is CLASS or CLASS#REGEX, which selects
 * methods. The system properties are shim.kbroker (the binary), shim.output (a directory), shim.lanes and shim.seconds (the
 * time limit of a case).
 */
public final class Runner {
    /** These classes start a cluster without an annotation or a base class that says so. */
    private static final String START_THEIR_OWN =
        ".*(KRaftCluster|ReconfigurableQuorumIntegration|\\.(streams|connect)\\.(integration\\..*|processor\\..*Integration))Test";

    private Runner() {
    }

    /** Returns the path of the kbroker binary. */
    public static String kbroker() {
        return System.getProperty("shim.kbroker");
    }

    /** Returns the directory for results and logs. */
    public static Path outputDir() {
        return Path.of(System.getProperty("shim.output"));
    }

    public static void main(String[] selections) throws InterruptedException {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly)));
        Lane.routeStandardStreams();
        long limitMillis = TimeUnit.SECONDS.toMillis(Long.getLong("shim.seconds"));
        Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(() -> interruptCasesOlderThan(limitMillis), 2, 2, TimeUnit.SECONDS);
        ExecutorService lanes = Executors.newFixedThreadPool(Integer.getInteger("shim.lanes"));
        for (String selection : selections) {
            lanes.execute(() -> run(selection));
        }
        lanes.shutdown();
        lanes.awaitTermination(1, TimeUnit.DAYS);
        System.exit(0); // Tests leave threads behind.
    }

    private static void interruptCasesOlderThan(long limitMillis) {
        for (Case running : Recorder.RUNNING) {
            if (System.currentTimeMillis() - running.startMillis > limitMillis) {
                running.notes.add("The time limit was reached.");
                running.thread.interrupt();
            }
        }
    }

    private static void run(String selection) {
        String[] parts = selection.split("#", 2);
        String className = parts[0];
        String methods = parts.length == 2 ? parts[1] : ".*";
        Recorder recorder = new Recorder(className, Lane.begin());
        PostDiscoveryFilter filter = test -> FilterResult.includedIf(isSelected(test, className, methods));
        try {
            // Kafka's test kit is an extension that JUnit has to find. JUnit's own time limits are too short for several lanes.
            LauncherDiscoveryRequest request = LauncherDiscoveryRequestBuilder.request()
                .selectors(DiscoverySelectors.selectClass(className))
                .filters(filter)
                .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
                .configurationParameter("junit.jupiter.execution.timeout.mode", "disabled")
                .build();
            LauncherConfig config = LauncherConfig.builder().enablePostDiscoveryFilterAutoRegistration(false).build();
            LauncherFactory.create(config).execute(request, recorder);
        } catch (RuntimeException | LinkageError e) {
            recorder.classFailed(e);
        }
    }

    private static boolean isSelected(TestDescriptor test, String className, String methods) {
        if (!(test.getSource().orElse(null) instanceof MethodSource method)) {
            return true;
        }
        // Kafka's own build does not count the tests that it marks as flaky.
        return method.getClassName().equals(className) && method.getMethodName().matches(methods) && needsCluster(method)
            && !hasAnnotation(method, "Flaky");
    }

    static boolean hasAnnotation(MethodSource method, String pattern) {
        return Arrays.stream(method.getJavaMethod().getAnnotations()).anyMatch(a -> a.annotationType().getSimpleName().matches(pattern));
    }

    /** A method without a cluster tests only Kafka's code, so it must not count as passed. */
    static boolean needsCluster(MethodSource method) {
        for (Class<?> type = method.getJavaClass(); type != null; type = type.getSuperclass()) {
            if (type.getName().endsWith("QuorumTestHarness")) {
                return true;
            }
        }
        return method.getClassName().matches(START_THEIR_OWN) || hasAnnotation(method, "ClusterTests?|ClusterTemplate");
    }
}
