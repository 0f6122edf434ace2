import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.DltHandler;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.MessageListenerContainer;
import org.springframework.scheduling.annotation.EnableScheduling;

/** A Spring Boot application that turns orders into invoices, and invoices into payments. Every listener runs in a transaction. */
@SpringBootConfiguration
@EnableAutoConfiguration
@EnableScheduling
public class SpringShop {
    private static final List<String> ATTEMPTS = List.of("invoices", "invoices-retry-500", "invoices-retry-1000");

    private final KafkaTemplate<String, String> template;
    private final Set<String> rolledBack = ConcurrentHashMap.newKeySet();

    public SpringShop(KafkaTemplate<String, String> template) {
        this.template = template;
    }

    /** Every tenth order fails once after its invoice is written, so that its transaction is aborted. */
    @KafkaListener(topics = "orders", groupId = "billing")
    public void bill(String order) {
        template.send("invoices", order, order).join();
        if (order.endsWith("0") && rolledBack.add(order)) {
            throw new IllegalStateException("order " + order + " is rolled back");
        }
    }

    /** Invoice n fails n % 4 times, so every fourth one becomes a dead letter. */
    @RetryableTopic(attempts = "3", backOff = @BackOff(delay = 500, multiplier = 2), numPartitions = "2")
    @KafkaListener(topics = "invoices", groupId = "paying")
    public void pay(ConsumerRecord<String, String> invoice) {
        if (ATTEMPTS.indexOf(invoice.topic()) < Integer.parseInt(invoice.value()) % 4) {
            throw new IllegalStateException("invoice " + invoice.value() + " is declined");
        }
        report(invoice);
    }

    @DltHandler
    public void report(ConsumerRecord<String, String> invoice) {
        template.send("payments", invoice.key(), invoice.value() + " from " + invoice.topic());
    }

    /** Serves one command, "stop-listener topic=NAME". */
    public static void main(String[] args) throws Exception {
        KafkaListenerEndpointRegistry listeners = SpringApplication.run(SpringShop.class, args).getBean(KafkaListenerEndpointRegistry.class);
        Commands.serve((verb, options) -> stopListener(listeners, options.get("topic")));
    }

    private static String stopListener(KafkaListenerEndpointRegistry listeners, String topic) {
        for (MessageListenerContainer listener : listeners.getListenerContainers()) {
            if (List.of(listener.getContainerProperties().getTopics()).contains(topic)) {
                listener.stop();
                return "";
            }
        }
        throw new IllegalArgumentException("no listener reads " + topic);
    }
}
