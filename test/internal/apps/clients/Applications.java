import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.function.ObjIntConsumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The applications of the Java client, which ../doc.go describes. The arguments are the brokers' addresses, the zone of the
 * cache or nothing, the milliseconds between two records, and any settings for all clients, as key=value.
 */
public final class Applications {
    private final Duration pace;
    private final String brokers;
    private final Map<String, Object> commonSettings = new HashMap<>();

    private Applications(String brokers, Duration pace) {
        this.pace = pace;
        this.brokers = brokers;
    }

    public static void main(String[] args) {
        Applications all = new Applications(args[0], Duration.ofMillis(Long.parseLong(args[2])));
        for (String setting : List.of(args).subList(3, args.length)) {
            String[] keyAndValue = setting.split("=", 2);
            all.commonSettings.put(keyAndValue[0], keyAndValue[1]);
        }
        new Thread(() -> all.produce("java-producer")).start();
        new Thread(() -> all.transact("java-transactions", Applications::commitNumbered)).start();
        new Thread(() -> all.consume("java-group", Map.of("group.id", "java-group"))).start();
        if (!args[1].isEmpty()) {
            for (String zone : List.of("a", "b", "c")) {
                new Thread(() -> all.consume("java-rack-" + zone, Map.of("client.rack", zone))).start();
            }
            new Thread(() -> all.transact("java-table", Applications::changeTable)).start();
            new Thread(() -> all.cache("java-cache", args[1])).start();
        }
        all.consume("java-consumer", Map.of());
    }

    private Map<String, Object> withBrokers(Map<String, Object> settings) {
        Map<String, Object> all = new HashMap<>(settings);
        all.putAll(commonSettings);
        all.put("bootstrap.servers", brokers);
        return all;
    }

    private KafkaProducer<String, String> producer(Map<String, Object> settings) {
        return new KafkaProducer<>(withBrokers(settings), new StringSerializer(), new StringSerializer());
    }

    private static ProducerRecord<String, String> numbered(String topic, int number) {
        return new ProducerRecord<>(topic, Integer.toString(number), "v".repeat(2000));
    }

    private static void report(String name, int number, Exception error) {
        System.out.println(error == null ? "done " + name + " " + number : name + ": " + error);
    }

    private void produce(String name) {
        KafkaProducer<String, String> producer = producer(Map.of());
        for (int next = 0; ; next++) {
            int number = next;
            producer.send(numbered(name, number), (metadata, error) -> report(name, number, error));
            LockSupport.parkNanos(pace.toNanos());
        }
    }

    private static void commitNumbered(KafkaProducer<String, String> producer, int number) {
        producer.send(numbered("java-transactions", number));
        producer.commitTransaction();
    }

    private static void changeTable(KafkaProducer<String, String> producer, int number) {
        producer.send(new ProducerRecord<>("table", "java-table/" + number, "v"));
        if (number % 2 == 1) {
            producer.send(new ProducerRecord<>("table", "java-table/" + (number - 8), null));
        }
        if (number % 5 == 4) {
            producer.flush();
            producer.abortTransaction();
        } else {
            producer.commitTransaction();
        }
    }

    /** Starts over with a new producer after an error, which aborts the open transaction. */
    private void transact(String name, ObjIntConsumer<KafkaProducer<String, String>> writeAndEnd) {
        for (int number = 0; ; number++) {
            KafkaProducer<String, String> producer = producer(Map.of("transactional.id", name));
            try {
                producer.initTransactions();
                for (; ; number++) {
                    producer.beginTransaction();
                    writeAndEnd.accept(producer, number);
                    report(name, number, null);
                    LockSupport.parkNanos(pace.toNanos());
                }
            } catch (KafkaException e) {
                report(name, number, e);
                producer.close(Duration.ZERO);
            }
        }
    }

    private void cache(String name, String zone) {
        Map<String, Object> settings =
            withBrokers(Map.of("client.rack", zone, "isolation.level", "read_committed", "auto.offset.reset", "earliest"));
        KafkaConsumer<String, String> consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.assign(consumer.partitionsFor("table").stream().map(p -> new TopicPartition(p.topic(), p.partition())).toList());
        while (true) {
            for (ConsumerRecord<String, String> r : consumer.poll(pace)) {
                System.out.println("row " + name + " " + r.partition() + " " + r.offset() + " " + r.key() + " " + (r.value() == null));
            }
        }
    }

    private void consume(String name, Map<String, Object> ownSettings) {
        boolean inGroup = ownSettings.containsKey("group.id");
        Map<String, Object> settings = withBrokers(ownSettings);
        KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        if (inGroup) {
            consumer.subscribe(List.of("feed"));
        } else {
            consumer.assign(List.of(new TopicPartition("feed", 0)));
        }
        for (int number = 0; ; number++) {
            try {
                if (consumer.poll(pace).isEmpty()) {
                    continue;
                }
                if (inGroup) {
                    consumer.commitSync();
                }
                report(name, number, null);
            } catch (KafkaException e) {
                report(name, number, e);
            }
        }
    }
}
