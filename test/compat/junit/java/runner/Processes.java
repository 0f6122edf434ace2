package shim;

import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.concurrent.Callable;

/**
 * Starts processes and finds ports for them. The two exclude each other, because a child holds all open sockets of the JVM
 * between fork and exec, and a port that it holds is not free.
 */
public final class Processes {
    /** The kernel's own choice begins above this range, and the tests' fixed ports are below it. */
    private static final int FIRST_PORT = 10_000;
    private static final int PORTS = 22_000;
    private static int taken;

    private Processes() {
    }

    /**
     * Returns a port of the loopback address on which nothing listens. A port that the kernel has chosen could be given to
     * another socket before the process binds it.
     */
    public static synchronized int freePort() throws IOException {
        for (int attempt = 1; ; attempt++) {
            try (ServerSocket socket = new ServerSocket(FIRST_PORT + taken++ % PORTS, 1, InetAddress.getLoopbackAddress())) {
                return socket.getLocalPort();
            } catch (BindException inUse) {
                if (attempt == PORTS) {
                    throw inUse;
                }
            }
        }
    }

    /** Runs code that opens or closes a listening socket. */
    static synchronized int withoutStarts(Callable<Integer> findPort) throws Exception {
        return findPort.call();
    }

    /** Starts a process. */
    public static synchronized Process start(ProcessBuilder builder) throws IOException {
        Process process = builder.start();
        Lane.started(process);
        return process;
    }
}
