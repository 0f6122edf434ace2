package shim;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.IncrementalAlterConfigsRequestData;
import org.apache.kafka.common.message.IncrementalAlterConfigsResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ListOffsetsRequest;

/** Takes the place of a test's calls that roll a log and wait for the cleaner. A short max.compaction.lag.ms causes both. */
public final class Compaction {
    private static final TopicPartition OFFSETS = new TopicPartition("__consumer_offsets", 0);
    private static final int SECONDS = 60;

    private Compaction() {
    }

    /** Returns when all that is in the first partition of __consumer_offsets has been compacted. */
    public static void compactOffsets(Object servers) throws IOException, InterruptedException {
        Node broker = Metadata.brokersOf(servers).get(0);
        long end = Replicas.offset(broker, OFFSETS, ListOffsetsRequest.LATEST_TIMESTAMP);
        alterLag(broker, OpType.SET);
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(SECONDS);
        while (cleanedBelow(broker) < end) {
            if (System.nanoTime() > deadline) {
                throw new AssertionError(OFFSETS + " is compacted up to " + cleanedBelow(broker) + ", and ends at " + end);
            }
            Thread.sleep(100);
        }
        alterLag(broker, OpType.DELETE);
    }

    private static void alterLag(Node broker, OpType operation) {
        var topic = new IncrementalAlterConfigsRequestData.AlterConfigsResource()
            .setResourceType(ConfigResource.Type.TOPIC.id()).setResourceName(OFFSETS.topic());
        topic.configs().add(new IncrementalAlterConfigsRequestData.AlterableConfig()
            .setName("max.compaction.lag.ms").setConfigOperation(operation.id()).setValue("1"));
        IncrementalAlterConfigsRequestData request = new IncrementalAlterConfigsRequestData();
        request.resources().add(topic);
        IncrementalAlterConfigsResponseData response = broker.ask(request, 1);
        Errors.forCode(response.responses().get(0).errorCode()).maybeThrow();
    }

    private static long cleanedBelow(Node broker) throws IOException {
        String prefix = OFFSETS.topic() + " " + OFFSETS.partition() + " ";
        for (String dir : broker.given.logDirs()) {
            Path checkpoint = Path.of(dir, "cleaner-offset-checkpoint");
            if (!Files.exists(checkpoint)) {
                continue;
            }
            for (String line : Files.readAllLines(checkpoint)) {
                if (line.startsWith(prefix)) {
                    return Long.parseLong(line.substring(prefix.length()));
                }
            }
        }
        return 0;
    }
}
