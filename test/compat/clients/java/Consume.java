import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Consumes as ../../matrix/shapereaders.go describes. */
public final class Consume {
    private Consume() {}

    public static void main(String[] args) {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[1], "group.id", args[3], "auto.offset.reset", "earliest",
            "auto.commit.interval.ms", "200", "isolation.level", System.getenv("COMPAT_ISOLATION"));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[2]));
            while (true) {
                consumer.poll(Duration.ofMillis(200)).forEach(r -> System.out.println(Objects.toString(r.value(), "")));
            }
        }
    }
}
