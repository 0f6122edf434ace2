import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.function.ObjIntConsumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The applications of the Java client, which ../doc.go describes. The arguments are settings for all clients, as key=value. */
public final class Applications {
    private static final int RECORDS_PER_TENANT = 50;
    private static final Duration LONG_PAUSE = Duration.ofSeconds(10);

    private final String kind;
    private final String name;
    private final String topic;
    private final String group;
    private final Duration pace;
    private final Map<String, Object> commonSettings;
    private int nextNumber;

    private Applications(String line, Map<String, Object> settings) {
        String[] words = line.split(" ");
        kind = words[0];
        name = words[1];
        topic = words[2];
        group = words[3];
        pace = Duration.ofMillis(Long.parseLong(words[6]));
        commonSettings = new HashMap<>(settings);
        commonSettings.put("client.rack", words[4].equals("-") ? "" : words[4]);
        commonSettings.put("bootstrap.servers", words[5]);
    }

    public static void main(String[] args) {
        Map<String, Object> settings = new HashMap<>(login(System.getenv("APPS_CA")));
        for (String setting : args) {
            String[] keyAndValue = setting.split("=", 2);
            settings.put(keyAndValue[0], keyAndValue[1]);
        }
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        input.lines().forEach(line -> new Thread(new Applications(line, settings)::keepRunning).start());
        System.exit(0);
    }

    private static Map<String, Object> login(String authority) {
        if (authority == null) {
            return Map.of();
        }
        return Map.of(
            "security.protocol", "SASL_SSL",
            "ssl.truststore.type", "PEM",
            "ssl.truststore.location", authority,
            "sasl.mechanism", "PLAIN",
            "sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"app\" password=\"app-secret\";");
    }

    private void keepRunning() {
        while (true) {
            try {
                work();
            } catch (RuntimeException e) {
                say("crash", e);
            }
            LockSupport.parkNanos(pace.toNanos());
        }
    }

    private void work() {
        switch (kind) {
            case "producer" -> produce();
            case "tenants" -> produceForTenants();
            case "transactions" -> transact(this::commitNumbered);
            case "table" -> transact(this::changeTable);
            case "cache" -> cache();
            case "consumer" -> consume(Map.of());
            case "group" -> consume(Map.of("group.id", group));
            case "group-848" -> consume(Map.of("group.id", group, "group.protocol", "consumer"));
            default -> throw new IllegalArgumentException(kind);
        }
    }

    private Map<String, Object> withCommonSettings(Map<String, Object> settings) {
        Map<String, Object> all = new HashMap<>(settings);
        all.putAll(commonSettings);
        return all;
    }

    private KafkaProducer<String, String> producer(Map<String, Object> settings) {
        return new KafkaProducer<>(withCommonSettings(settings), new StringSerializer(), new StringSerializer());
    }

    private KafkaConsumer<String, String> consumer(Map<String, Object> settings) {
        return new KafkaConsumer<>(withCommonSettings(settings), new StringDeserializer(), new StringDeserializer());
    }

    private ProducerRecord<String, String> numbered(int number) {
        return new ProducerRecord<>(topic, Integer.toString(number), "v".repeat(2000));
    }

    private void say(String word, Object text) {
        System.out.println(word + " " + name + " " + text);
    }

    private void produce() {
        KafkaProducer<String, String> producer = producer(Map.of());
        while (true) {
            int number = nextNumber++;
            producer.send(numbered(number), (metadata, error) -> say(error == null ? "done" : "error", error == null ? number : error));
            LockSupport.parkNanos(pace.toNanos());
        }
    }

    private void produceForTenants() {
        KafkaProducer<String, String> producer = producer(Map.of());
        while (true) {
            int number = nextNumber++;
            if (number % RECORDS_PER_TENANT == 0) { // send blocks until the topic exists.
                new Thread(() -> producer.send(new ProducerRecord<>(topic + "-" + number, "v"))).start();
            }
            long sent = System.nanoTime();
            producer.send(numbered(number), (metadata, error) -> {
                say(error == null ? "done" : "error", error == null ? number : error);
                Duration took = Duration.ofNanos(System.nanoTime() - sent);
                if (took.compareTo(LONG_PAUSE) > 0) {
                    say("error", "record " + number + " took " + took.toSeconds() + " s");
                }
            });
            LockSupport.parkNanos(pace.toNanos());
        }
    }

    private void commitNumbered(KafkaProducer<String, String> producer, int number) {
        producer.send(numbered(number));
        producer.commitTransaction();
    }

    private void changeTable(KafkaProducer<String, String> producer, int number) {
        producer.send(new ProducerRecord<>(topic, name + "/" + number, "v"));
        if (number % 2 == 1) {
            producer.send(new ProducerRecord<>(topic, name + "/" + (number - 8), null));
        }
        if (number % 5 == 4) {
            producer.flush();
            producer.abortTransaction();
        } else {
            producer.commitTransaction();
        }
    }

    /** Ends at an error. The next producer then aborts the open transaction. */
    private void transact(ObjIntConsumer<KafkaProducer<String, String>> writeAndEnd) {
        KafkaProducer<String, String> producer = producer(Map.of("transactional.id", name));
        try {
            producer.initTransactions();
            while (true) {
                int number = nextNumber++;
                producer.beginTransaction();
                writeAndEnd.accept(producer, number);
                say("done", number);
                LockSupport.parkNanos(pace.toNanos());
            }
        } finally {
            producer.close(Duration.ZERO);
        }
    }

    private void cache() {
        KafkaConsumer<String, String> consumer = consumer(Map.of("isolation.level", "read_committed", "auto.offset.reset", "earliest"));
        consumer.assign(consumer.partitionsFor(topic).stream().map(p -> new TopicPartition(p.topic(), p.partition())).toList());
        while (true) {
            for (ConsumerRecord<String, String> r : consumer.poll(pace)) {
                say("row", r.partition() + " " + r.offset() + " " + r.key() + " " + (r.value() == null));
            }
        }
    }

    private void consume(Map<String, Object> settings) {
        boolean inGroup = settings.containsKey("group.id");
        KafkaConsumer<String, String> consumer = consumer(settings);
        if (inGroup) {
            consumer.subscribe(List.of(topic));
        } else {
            consumer.assign(List.of(new TopicPartition(topic, 0)));
        }
        while (true) {
            try {
                ConsumerRecords<String, String> records = consumer.poll(pace);
                if (records.isEmpty()) {
                    continue;
                }
                if (inGroup) {
                    records.forEach(r -> say("read", r.partition() + " " + r.offset()));
                    consumer.commitSync();
                }
                say("done", nextNumber++);
            } catch (KafkaException e) {
                say("error", e);
                LockSupport.parkNanos(pace.toNanos());
            }
        }
    }
}
