import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.flink.api.common.JobID;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.KafkaSourceBuilder;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.connector.kafka.source.reader.deserializer.KafkaRecordDeserializationSchema;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.runtime.jobgraph.JobGraph;
import org.apache.flink.runtime.jobgraph.SavepointRestoreSettings;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.table.api.bridge.java.StreamTableEnvironment;
import org.apache.flink.types.Row;
import org.apache.flink.util.Collector;
import org.apache.kafka.clients.consumer.ConsumerRecord;

/** A Flink cluster in one JVM. flink_test.go describes its jobs and their options. */
public final class FlinkJobs {
    private static final String HOST = "127.0.0.1";

    private final MiniCluster cluster;

    private FlinkJobs() throws Exception {
        // The timeouts suit a busy machine.
        Configuration config = Configuration.fromMap(Map.of(
            "rest.address", HOST, "rest.bind-address", HOST, "rest.bind-port", "0", "jobmanager.bind-host", HOST,
            "taskmanager.bind-host", HOST, "pekko.ask.timeout", "5 min", "heartbeat.timeout", "5 min"));
        cluster = new MiniCluster(new MiniClusterConfiguration.Builder().setConfiguration(config).setNumSlotsPerTaskManager(12).build());
        cluster.start();
    }

    public static void main(String[] args) throws Exception {
        Commands.serve(new FlinkJobs()::handle);
    }

    private String handle(String verb, Map<String, String> options) throws Exception {
        return switch (verb) {
            case "start" -> start(options);
            case "select" -> select(options);
            default -> control(verb, JobID.fromHexString(options.get("id")), "file://" + options.get("dir"));
        };
    }

    private String control(String verb, JobID job, String dir) throws Exception {
        if (cluster.getJobStatus(job).get().isTerminalState()) {
            cluster.requestJobResult(job).get().toJobExecutionResult(getClass().getClassLoader()); // It throws the job's failure.
            throw new IllegalStateException("the job has finished");
        }
        return switch (verb) {
            case "check" -> "";
            case "checkpoint" -> cluster.triggerCheckpoint(job).get();
            case "savepoint" -> cluster.triggerSavepoint(job, dir, false, SavepointFormatType.CANONICAL).get();
            case "stop" -> cluster.stopWithSavepoint(job, dir, false, SavepointFormatType.CANONICAL).get();
            case "cancel" -> cluster.cancelJob(job).thenCompose(accepted -> cluster.requestJobResult(job)).thenApply(result -> "").get();
            default -> throw new IllegalArgumentException("unknown command " + verb);
        };
    }

    private String start(Map<String, String> options) throws Exception {
        String interval = options.getOrDefault("interval", "1h");
        StreamExecutionEnvironment env = new StreamExecutionEnvironment(Configuration.fromMap(Map.of(
            "parallelism.default", options.getOrDefault("parallelism", "1"),
            "restart-strategy.type", options.getOrDefault("restarts", "none"),
            "execution.checkpointing.interval", interval,
            "execution.checkpointing.min-pause", interval,
            "execution.checkpointing.dir", "file://" + options.get("dir"),
            "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION")));
        env.fromSource(source(options), WatermarkStrategy.noWatermarks(), "source").uid(options.getOrDefault("sourceUid", "source"))
            .keyBy(line -> line.split("=")[0], Types.STRING)
            .map(new CountByKey()).uid("count")
            .sinkTo(sink(options)).uid(options.getOrDefault("sinkUid", "sink"));
        JobGraph graph = env.getStreamGraph().getJobGraph();
        if (options.containsKey("restore")) {
            boolean allowNonRestoredState = Boolean.parseBoolean(options.get("allowNonRestoredState"));
            graph.setSavepointRestoreSettings(SavepointRestoreSettings.forPath(options.get("restore"), allowNonRestoredState));
        }
        return cluster.submitJob(graph).get().getJobID().toHexString();
    }

    private static KafkaSource<String> source(Map<String, String> options) {
        KafkaSourceBuilder<String> source = KafkaSource.<String>builder()
            .setBootstrapServers(options.get("bootstrap"))
            .setTopics(options.get("from").split(","))
            .setProperty("isolation.level", "read_committed")
            .setDeserializer(new KeyAndValue());
        for (String property : List.of("group.id", "client.id.prefix")) {
            if (options.containsKey(property)) {
                source.setProperty(property, options.get(property));
            }
        }
        if (options.containsKey("timestamp")) {
            source.setStartingOffsets(OffsetsInitializer.timestamp(Long.parseLong(options.get("timestamp"))));
        }
        return source.build();
    }

    private static KafkaSink<String> sink(Map<String, String> options) {
        String topic = options.get("to");
        return KafkaSink.<String>builder()
            .setBootstrapServers(options.get("bootstrap"))
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix(topic)
            .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(options.getOrDefault("naming", "INCREMENTING")))
            .setProperty("transaction.timeout.ms", "900000")
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                .setTopic(topic).setValueSerializationSchema(new SimpleStringSchema()).build())
            .build();
    }

    /** Reads a topic up to its present end with a connector of Flink SQL, and returns the final rows. */
    private String select(Map<String, String> options) throws Exception {
        boolean upsert = options.get("connector").equals("upsert-kafka");
        int port = cluster.getRestAddress().get().getPort();
        StreamTableEnvironment tables = StreamTableEnvironment.create(StreamExecutionEnvironment.createRemoteEnvironment(HOST, port, 1));
        tables.executeSql("""
            CREATE TABLE records (k STRING, v STRING %s) WITH (
              'connector' = '%s', 'topic' = '%s', 'properties.bootstrap.servers' = '%s', 'properties.isolation.level' = 'read_committed',
              'key.format' = 'raw', 'value.format' = 'raw', 'value.fields-include' = 'EXCEPT_KEY', 'scan.bounded.mode' = 'latest-offset' %s)
            """.formatted(
                upsert ? ", PRIMARY KEY (k) NOT ENFORCED" : "",
                options.get("connector"), options.get("from"), options.get("bootstrap"),
                upsert ? "" : ", 'key.fields' = 'k', 'scan.startup.mode' = 'earliest-offset'"));
        List<String> rows = new ArrayList<>();
        tables.executeSql("SELECT k, v FROM records").collect().forEachRemaining((Row change) -> {
            String row = change.getField(0) + "=" + change.getField(1);
            switch (change.getKind()) {
                case INSERT, UPDATE_AFTER -> rows.add(row);
                default -> rows.remove(row);
            }
        });
        return String.join(" ", rows);
    }

    private static final class KeyAndValue implements KafkaRecordDeserializationSchema<String> {
        private static final long serialVersionUID = 1;

        @Override
        public void deserialize(ConsumerRecord<byte[], byte[]> record, Collector<String> out) {
            String value = record.value() == null ? "" : new String(record.value(), StandardCharsets.UTF_8);
            out.collect(new String(record.key(), StandardCharsets.UTF_8) + "=" + value);
        }

        @Override
        public TypeInformation<String> getProducedType() {
            return Types.STRING;
        }
    }

    private static final class CountByKey extends RichMapFunction<String, String> {
        private static final long serialVersionUID = 1;

        private transient ValueState<Long> count;

        @Override
        public void open(OpenContext context) {
            count = getRuntimeContext().getState(new ValueStateDescriptor<>("count", Types.LONG));
        }

        @Override
        public String map(String line) throws Exception {
            count.update(count.value() == null ? 1 : count.value() + 1);
            return line + "#" + count.value();
        }
    }
}
