package shim;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.concurrent.Callable;

/**
 * Starts processes and finds ports for them. The two exclude each other, because a child holds all open sockets of the JVM
 * between fork and exec, and a port that it holds is not free.
 */
public final class Processes {
    private Processes() {
    }

    /** Returns a port of the loopback address on which nothing listens. */
    public static synchronized int freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return socket.getLocalPort();
        }
    }

    /** Runs code that opens or closes a listening socket. */
    static synchronized int withoutStarts(Callable<Integer> findPort) throws Exception {
        return findPort.call();
    }

    /** Starts a process. */
    public static synchronized Process start(ProcessBuilder builder) throws IOException {
        return builder.start();
    }
}
