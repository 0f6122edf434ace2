package shim;

import java.io.OutputStream;
import java.io.PrintStream;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;

/**
 * The state of one of the test classes that run at the same time. The tests of Kafka's tools replace standard output and
 * the exit procedure, which belong to the whole JVM, so {@link Patch} makes them replace those of their lane instead.
 */
public final class Lane {
    /** A thread inherits the lane of the thread that creates it. */
    private static final InheritableThreadLocal<Lane> OWN = new InheritableThreadLocal<>();
    /** The lane of the threads that no test has created. */
    private static final Lane NONE = new Lane();

    volatile Case current;
    private final List<Process> processes = new CopyOnWriteArrayList<>();
    private volatile PrintStream out;
    private volatile PrintStream err;
    private volatile Object exitProcedure;

    private Lane() {
    }

    /** Gives the calling thread a new lane. */
    static Lane begin() {
        OWN.set(new Lane());
        return OWN.get();
    }

    private static Lane own() {
        return OWN.get() == null ? NONE : OWN.get();
    }

    /** Returns the running case. What happens between cases goes to one that is never reported. */
    static Case currentCase() {
        Case current = own().current;
        return current != null ? current : new Case(Runner.outputDir().resolve("between-cases"));
    }

    /** Notes a process that the caller's class has started. */
    static void started(Process process) {
        own().processes.add(process);
        currentCase().hadProcess = true;
    }

    /** Tells whether a process is still running, as in a cluster that all cases of the class share. */
    boolean hasProcess() {
        processes.removeIf(process -> !process.isAlive());
        return !processes.isEmpty();
    }

    /** Replaces standard output and standard error by streams that write to those of the caller's lane. */
    static void routeStandardStreams() {
        System.setOut(routed(lane -> lane.out, System.out));
        System.setErr(routed(lane -> lane.err, System.err));
    }

    private static PrintStream routed(Function<Lane, PrintStream> replacement, PrintStream original) {
        return new PrintStream(new OutputStream() {
            @Override
            public void write(int b) {
                write(new byte[] {(byte) b}, 0, 1);
            }

            @Override
            public void write(byte[] bytes, int from, int length) {
                PrintStream replaced = replacement.apply(own());
                (replaced != null ? replaced : original).write(bytes, from, length);
            }
        });
    }

    /** Takes the place of System.setOut. */
    public static void setOut(PrintStream stream) {
        own().out = unlessRouted(stream);
    }

    /** Takes the place of System.setErr. */
    public static void setErr(PrintStream stream) {
        own().err = unlessRouted(stream);
    }

    /** A test restores what it has found in System.out, and that stream must not write to itself. */
    private static PrintStream unlessRouted(PrintStream stream) {
        return stream == System.out || stream == System.err ? null : stream;
    }

    /** Takes the place of Exit.setExitProcedure. The procedure's class differs between Kafka's releases. */
    public static void setExitProcedure(Object procedure) {
        own().exitProcedure = procedure;
    }

    /** Returns the lane's exit procedure. Without one it throws, because an exit would end all lanes. */
    public static Object exitProcedure(int status) {
        Object procedure = own().exitProcedure;
        if (procedure == null) {
            throw new IllegalStateException("the test tried to exit with status " + status);
        }
        return procedure;
    }
}
