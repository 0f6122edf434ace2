import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.KeyValueIterator;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.ReadOnlyKeyValueStore;

/**
 * Runs applications of Kafka Streams that each keep one table. The arguments are BROKERS STATE_DIR AWAITED_KEY APPLICATION..., and an
 * application is named TOPIC.KIND.ANYTHING, where the kind is table, exactly-once or global.
 *
 * <p>Once a store has the awaited key, the program prints "store APPLICATION N", where N counts the keys that begin with "deleted". After
 * all of those it prints "ready". It stops cleanly at the end of its standard input.
 */
public final class Tables {
    private static final String STORE = "store";

    private Tables() {}

    public static void main(String[] args) throws Exception {
        List<String> names = List.of(args).subList(3, args.length);
        List<KafkaStreams> applications = new ArrayList<>();
        for (String name : names) {
            applications.add(start(args[0], args[1], name));
        }
        for (int i = 0; i < names.size(); i++) {
            System.out.println("store " + names.get(i) + " " + countDeletedKeys(applications.get(i), args[2]));
        }
        System.out.println("ready");
        System.in.readAllBytes();
        applications.forEach(KafkaStreams::close);
    }

    private static KafkaStreams start(String brokers, String stateDir, String name) {
        String[] parts = name.split("\\.");
        Properties config = new Properties();
        config.put("bootstrap.servers", brokers);
        config.put("application.id", name);
        config.put("state.dir", stateDir);
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        // Only timers differ from the defaults. A short commit interval also lets each change reach the changelog.
        config.put("commit.interval.ms", "500");
        config.put("session.timeout.ms", "10000");
        if (parts[1].equals("exactly-once")) {
            config.put("processing.guarantee", "exactly_once_v2");
        }
        StreamsBuilder builder = new StreamsBuilder();
        if (parts[1].equals("global")) {
            builder.<String, String>globalTable(parts[0], Materialized.as(STORE));
        } else {
            builder.<String, String>table(parts[0], Materialized.as(STORE));
        }
        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        streams.start();
        return streams;
    }

    private static int countDeletedKeys(KafkaStreams streams, String awaitedKey) throws InterruptedException {
        while (true) {
            try {
                ReadOnlyKeyValueStore<String, String> store =
                        streams.store(StoreQueryParameters.fromNameAndType(STORE, QueryableStoreTypes.<String, String>keyValueStore()));
                if (store.get(awaitedKey) != null) {
                    int count = 0;
                    try (KeyValueIterator<String, String> rows = store.all()) {
                        while (rows.hasNext()) {
                            count += rows.next().key.startsWith("deleted") ? 1 : 0;
                        }
                    }
                    return count;
                }
            } catch (InvalidStateStoreException restoring) {
                // The application is still starting.
            }
            Thread.sleep(200);
        }
    }
}
