package shim;

import java.io.IOException;
import java.io.PrintWriter;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.utils.Utils;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.UniqueId;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;

/** Follows the cases of one class, and appends a line for each to results.tsv: outcome, class, case, milliseconds, directory, reason. */
final class Recorder implements TestExecutionListener {
    private static final int MAX_REASON = 2000;
    private static final AtomicInteger CASES = new AtomicInteger();
    /** The running cases of all lanes. */
    static final Set<Case> RUNNING = ConcurrentHashMap.newKeySet();

    private final String className;
    private final Lane lane;
    private final List<Runnable> classCleanups = new ArrayList<>();

    Recorder(String className, Lane lane) {
        this.className = className;
        this.lane = lane;
    }

    private static Case newCase() {
        return new Case(Runner.outputDir().resolve("case-" + CASES.incrementAndGet()));
    }

    @Override
    public void executionStarted(TestIdentifier id) {
        if (id.isTest()) {
            lane.current = newCase();
            lane.current.hadProcess = lane.hasProcess();
            RUNNING.add(lane.current);
        }
    }

    @Override
    public void executionFinished(TestIdentifier id, TestExecutionResult result) {
        Throwable thrown = result.getThrowable().orElse(null);
        if (!id.isTest() && thrown == null) {
            return;
        }
        Case ended = id.isTest() ? lane.current : newCase();
        RUNNING.remove(ended);
        Thread.interrupted(); // The time limit of this case must not end the next one.
        if (className.contains(".connect.")) { // Connect's tests keep a cluster that one case has started for the next ones.
            classCleanups.addAll(ended.cleanups);
        } else {
            ended.cleanups.forEach(Runnable::run);
        }
        record(ended, nameOf(id), outcomeOf(ended, result), id.getDisplayName(), thrown);
    }

    @Override
    public void testPlanExecutionFinished(TestPlan plan) {
        classCleanups.forEach(Runnable::run);
    }

    /** Records that the class could not be loaded or started. */
    void classFailed(Throwable thrown) {
        record(newCase(), "class(setup)", "failed", className, thrown);
    }

    /**
     * Returns the method's name, followed by the number of the invocation if it has several. A failure outside the cases gets
     * another name, so that it never passes for an intended difference.
     */
    private static String nameOf(TestIdentifier id) {
        String name = id.getSource().orElse(null) instanceof MethodSource method ? method.getMethodName() : "class";
        if (!id.isTest()) {
            return name + "(setup)";
        }
        UniqueId.Segment last = id.getUniqueIdObject().getLastSegment();
        return last.getType().endsWith("invocation") ? name + last.getValue() : name;
    }

    private static String outcomeOf(Case ended, TestExecutionResult result) {
        return switch (result.getStatus()) {
            case SUCCESSFUL -> ended.hadProcess ? "passed" : "no cluster";
            case ABORTED -> "skipped";
            case FAILED -> ended.missing != null ? "not runnable" : "failed";
        };
    }

    private void record(Case ended, String name, String outcome, String displayName, Throwable thrown) {
        String reason = "";
        try {
            if (thrown == null) {
                Utils.delete(ended.dir.toFile());
            } else {
                Files.createDirectories(ended.dir);
                try (PrintWriter trace = new PrintWriter(ended.dir.resolve("trace").toFile())) {
                    trace.println(displayName);
                    thrown.printStackTrace(trace);
                }
                reason = ended.missing != null ? ended.missing : String.join(" ", ended.notes) + " " + thrown;
            }
            reason = reason.substring(0, Math.min(reason.length(), MAX_REASON)).replaceAll("\\s+", " ").trim();
            String millis = Long.toString(System.currentTimeMillis() - ended.startMillis);
            append(String.join("\t", outcome, className, name, millis, ended.dir.toString(), reason) + "\n");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static synchronized void append(String line) throws IOException {
        Files.writeString(Runner.outputDir().resolve("results.tsv"), line, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    }
}
