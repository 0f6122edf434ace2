package shim;

import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.apache.kafka.common.config.types.Password;

/** The properties that a test has given to a node, as text. */
final class GivenSettings {
    final Map<String, String> values = new TreeMap<>();

    GivenSettings(Map<String, Object> originals) {
        originals.forEach((key, value) -> {
            if (value != null) {
                values.put(key, text(value));
            }
        });
    }

    private static String text(Object value) {
        if (value instanceof Collection<?> list) {
            return list.stream().map(GivenSettings::text).collect(Collectors.joining(","));
        }
        if (value instanceof Password password) {
            return password.value();
        }
        return value instanceof Class<?> type ? type.getName() : value.toString();
    }

    /** Returns a value, or the empty string. */
    String get(String key) {
        return values.getOrDefault(key, "");
    }

    List<String> list(String key) {
        return get(key).isBlank() ? List.of() : List.of(get(key).trim().split("\\s*,\\s*"));
    }

    boolean hasRole(String role) {
        return list("process.roles").contains(role);
    }

    List<String> logDirs() {
        return list(values.containsKey("log.dirs") ? "log.dirs" : "log.dir");
    }

    String metadataDir() {
        return values.containsKey("metadata.log.dir") ? get("metadata.log.dir") : logDirs().get(0);
    }

    List<String> controllerListeners() {
        return list("controller.listener.names").stream().map(name -> name.toUpperCase(Locale.ROOT)).toList();
    }

    /** Returns the security protocol of a listener. */
    String protocol(String listener) {
        for (String entry : list("listener.security.protocol.map")) {
            if (listenerName(entry).equals(listener)) {
                return entry.substring(entry.indexOf(':') + 1);
            }
        }
        return listener.matches("SSL|SASL_SSL|SASL_PLAINTEXT") ? listener : "PLAINTEXT";
    }

    /** Returns the name at the start of a listener or of an entry of the protocol map. */
    static String listenerName(String entry) {
        return entry.substring(0, entry.indexOf(':')).toUpperCase(Locale.ROOT);
    }
}
