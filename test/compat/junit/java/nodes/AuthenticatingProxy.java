package shim;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.function.Supplier;

/**
 * A plaintext port whose connections reach a node as the user that a test's KafkaPrincipalBuilder names. It takes the place of
 * that builder, since kbroker cannot load Java classes.
 */
final class AuthenticatingProxy implements Closeable {
    private final ServerSocket server;
    private final int target;
    private final Supplier<String> user;

    AuthenticatingProxy(int port, int target, Supplier<String> user) throws IOException {
        this.server = new ServerSocket(port, 50, InetAddress.getLoopbackAddress());
        this.target = target;
        this.user = user;
        untilClosed(this::accept);
    }

    private void accept() throws IOException {
        while (true) {
            Socket client = server.accept();
            untilClosed(() -> forward(client));
        }
    }

    private void forward(Socket client) throws IOException {
        try (client; Wire node = new Wire(target, user.get())) {
            client.setTcpNoDelay(true);
            node.socket.setSoTimeout(0);
            untilClosed(() -> {
                try (client) {
                    node.socket.getInputStream().transferTo(client.getOutputStream());
                }
            });
            client.getInputStream().transferTo(node.socket.getOutputStream());
        }
    }

    private interface SocketWork {
        void run() throws IOException;
    }

    private static void untilClosed(SocketWork work) {
        Thread thread = new Thread(() -> {
            try {
                work.run();
            } catch (IOException closed) {
                // The test's client sees the same as if the node had closed the connection.
            }
        }, "shim-proxy");
        thread.setDaemon(true);
        thread.start();
    }

    @Override
    public void close() throws IOException {
        server.close();
    }
}
