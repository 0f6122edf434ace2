package shim;

import java.io.Closeable;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslAuthenticateResponseData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;

/** One blocking connection to one node. */
final class Wire implements Closeable {
    /** The password of every user that the shim creates. */
    static final String PASSWORD = "shim-secret";
    private static final int TIMEOUT_MILLIS = 20_000;

    final Socket socket;

    /** Connects, and authenticates with PLAIN unless user is null. */
    Wire(int port, String user) throws IOException {
        socket = new Socket(InetAddress.getLoopbackAddress(), port);
        try {
            socket.setTcpNoDelay(true);
            socket.setSoTimeout(TIMEOUT_MILLIS);
            if (user != null) {
                authenticate(user);
            }
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    private void authenticate(String user) throws IOException {
        call(new SaslHandshakeRequestData().setMechanism("PLAIN"), 1);
        byte[] token = ("\0" + user + "\0" + PASSWORD).getBytes(StandardCharsets.UTF_8);
        SaslAuthenticateResponseData response = call(new SaslAuthenticateRequestData().setAuthBytes(token), 1);
        if (response.errorCode() != 0) {
            throw new IOException("authenticate as " + user + ": " + response.errorMessage());
        }
    }

    @SuppressWarnings("unchecked") // The caller knows which response belongs to its request.
    <T> T call(ApiMessage request, int version) throws IOException {
        RequestHeader header = new RequestHeader(ApiKeys.forId(request.apiKey()), (short) version, "shim", 1);
        ByteBuffer body = RequestUtils.serialize(header.data(), header.headerVersion(), request, (short) version);
        socket.getOutputStream().write(ByteBuffer.allocate(4 + body.remaining()).putInt(body.remaining()).put(body).array());
        DataInputStream in = new DataInputStream(socket.getInputStream());
        byte[] response = new byte[in.readInt()];
        in.readFully(response);
        return (T) AbstractResponse.parseResponse(ByteBuffer.wrap(response), header).data();
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
