import java.io.StringReader;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.errors.StreamsException;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * An instance of a Kafka Streams application stops, another one deletes a key, the tombstone is removed, and the first returns with its
 * state directory. The program prints its table. Arguments: the application id, KTable or GlobalKTable, a directory, client properties.
 */
public final class OldState {
    private final String name;
    private final boolean global;
    private final Path directory;
    private final Properties common = new Properties();

    private OldState(String[] args) throws Exception {
        name = args[0];
        global = args[1].equals("GlobalKTable");
        directory = Path.of(args[2]);
        common.load(new StringReader(args[3]));
    }

    public static void main(String[] args) throws Exception {
        System.out.println("table: " + new OldState(args).run());
        System.exit(0);
    }

    private String run() throws Exception {
        try (var admin = Admin.create(common); var producer = new KafkaProducer<>(common, new StringSerializer(), new StringSerializer())) {
            var input = new NewTopic(name, 1, (short) 1).configs(Map.of("cleanup.policy", global ? "compact" : "delete"));
            admin.createTopics(List.of(input)).all().get();
            for (String key : List.of("deleted", "a", "b")) {
                producer.send(new ProducerRecord<>(name, key, "1")).get();
            }
            runUntil("first", "b");
            producer.send(new ProducerRecord<>(name, "deleted", null)).get();
            producer.send(new ProducerRecord<>(name, "c", "1")).get();
        }
        runUntil("second", "c");
        awaitRemoval(new TopicPartition(global ? name : name + "-table-changelog", 0));
        try {
            return runUntil("first", "c").toString();
        } catch (StreamsException e) {
            if (!global) {
                throw e;
            }
            // Kafka Streams wipes a global store after OFFSET_OUT_OF_RANGE, and asks to be started again.
            return "after a restart: " + runUntil("first", "c");
        }
    }

    /** Runs an instance until its table has a key, and returns the table. */
    private Map<String, String> runUntil(String instance, String key) throws InterruptedException {
        var builder = new StreamsBuilder();
        if (global) {
            builder.globalTable(name, Materialized.as("table"));
        } else {
            builder.table(name, Materialized.as("table"));
        }
        var properties = new Properties();
        properties.putAll(common);
        // As a static member, each instance takes the place of the last without waiting for its session to end.
        properties.putAll(Map.of("application.id", name, "state.dir", directory.resolve(instance).toString(),
            "main.consumer.group.instance.id", "only", "commit.interval.ms", 100, "statestore.cache.max.bytes", 0,
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
        // Without exactly-once, Kafka Streams restores a KTable into its old store.
        properties.put("processing.guarantee", global ? "at_least_once" : "exactly_once_v2");
        var table = new TreeMap<String, String>();
        var streams = new KafkaStreams(builder.build(), properties);
        try {
            // In 4.4.0, start() returns although the global thread has died while it wiped its store.
            var failure = new AtomicReference<Throwable>();
            Thread.setDefaultUncaughtExceptionHandler((thread, e) -> failure.set(e));
            streams.start();
            await(() -> {
                if (failure.get() != null) {
                    throw new StreamsException(failure.get());
                }
                var query = StoreQueryParameters.fromNameAndType("table", QueryableStoreTypes.<String, String>keyValueStore());
                table.clear();
                try (var rows = streams.store(query).all()) {
                    rows.forEachRemaining(row -> table.put(row.key, row.value));
                } catch (InvalidStateStoreException e) {
                    return false;
                }
                return table.containsKey(key);
            });
        } finally {
            streams.close(Duration.ofSeconds(table.isEmpty() ? 2 : 60));
        }
        return table;
    }

    private void awaitRemoval(TopicPartition partition) throws InterruptedException {
        try (var consumer = new KafkaConsumer<>(common, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(partition));
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            await(() -> {
                boolean gone = true;
                consumer.seek(partition, 0);
                while (consumer.position(partition) < end) {
                    for (var r : consumer.poll(Duration.ofMillis(100))) {
                        gone &= !r.key().equals("deleted");
                    }
                }
                return gone;
            });
        }
    }

    private static void await(BooleanSupplier done) throws InterruptedException {
        while (!done.getAsBoolean()) {
            Thread.sleep(100);
        }
    }
}
