package shim;

import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CopyOnWriteArraySet;

/** One test case while it runs. */
public final class Case {
    /** The directory for the properties and logs of its nodes. It is kept if the case fails. */
    final Path dir;
    final Thread thread = Thread.currentThread();
    final long startMillis = System.currentTimeMillis();
    final List<Runnable> cleanups = new CopyOnWriteArrayList<>();
    /** What the shim has noticed. It goes in front of the reason for a failure. */
    final Set<String> notes = new CopyOnWriteArraySet<>();
    /** The part of Kafka's broker that the case has asked for in vain, or null. */
    volatile String missing;
    /** A kbroker process of its class has run during the case. */
    volatile boolean hadProcess;

    Case(Path dir) {
        this.dir = dir;
    }

    /** Marks the current case as one that no other broker than Kafka's can run, and returns the exception that ends it. */
    public static RuntimeException notRunnable(String missing) {
        Lane.currentCase().missing = missing;
        return new UnsupportedOperationException("this test needs " + missing);
    }
}
