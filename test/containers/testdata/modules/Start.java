import java.io.IOException;
import java.util.function.Function;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts the image with Testcontainers, prints its address, and stops it when the input ends. */
public final class Start {
    @SuppressWarnings("deprecation") // many projects still use the old class
    public static void main(String[] args) throws IOException {
        var apache = DockerImageName.parse("kbroker").asCompatibleSubstituteFor("apache/kafka");
        var confluent = DockerImageName.parse("kbroker").asCompatibleSubstituteFor("confluentinc/cp-kafka");
        switch (args[0]) {
            case "apache" -> run(new KafkaContainer(apache), c -> c.getBootstrapServers());
            case "confluent" -> run(new ConfluentKafkaContainer(confluent), c -> c.getBootstrapServers());
            case "zookeeper" -> run(new org.testcontainers.containers.KafkaContainer(confluent), c -> c.getBootstrapServers());
            case "kraft" -> run(new org.testcontainers.containers.KafkaContainer(confluent).withKraft(), c -> c.getBootstrapServers());
            default -> throw new IllegalArgumentException(args[0]);
        }
    }

    private static <C extends GenericContainer<C>> void run(C container, Function<C, String> address) throws IOException {
        try (container) {
            container.start();
            System.out.println(address.apply(container));
            System.in.readAllBytes();
        }
    }
}
