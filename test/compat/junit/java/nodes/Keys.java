package shim;

import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.NoSuchAlgorithmException;
import java.util.HashMap;
import java.util.Map;

/** One key pair of each algorithm for all certificates. New RSA keys would take most of the time of a TLS test. */
public final class Keys {
    private static final Map<String, KeyPair> PAIRS = new HashMap<>();

    private Keys() {
    }

    /** Takes the place of TestSslUtils.generateKeyPair. */
    public static synchronized KeyPair pair(String algorithm) throws NoSuchAlgorithmException {
        if (!PAIRS.containsKey(algorithm)) {
            KeyPairGenerator generator = KeyPairGenerator.getInstance(algorithm);
            generator.initialize(algorithm.equals("EC") ? 256 : 2048);
            PAIRS.put(algorithm, generator.generateKeyPair());
        }
        return PAIRS.get(algorithm);
    }
}
