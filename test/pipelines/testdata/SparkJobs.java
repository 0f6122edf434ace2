import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.spark.api.java.JavaSparkContext;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.Encoders;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.DataStreamWriter;
import org.apache.spark.sql.streaming.StreamingQuery;
import org.apache.spark.sql.streaming.Trigger;
import org.apache.spark.streaming.kafka010.KafkaUtils;
import org.apache.spark.streaming.kafka010.LocationStrategies;
import org.apache.spark.streaming.kafka010.OffsetRange;

/** A Spark session in one JVM. spark_test.go describes its jobs. All options of a command also go to the Kafka source. */
public final class SparkJobs {
    private static final String BOOTSTRAP = "kafka.bootstrap.servers";
    private static final String KEY_AND_VALUE = "concat(string(key), '=', coalesce(string(value), '')) AS value";

    /** The running queries, by their directories. */
    private final Map<String, StreamingQuery> queries = new HashMap<>();
    private final SparkSession spark = SparkSession.builder()
        .master("local[2]")
        .config("spark.ui.enabled", false)
        .config("spark.log.level", "WARN")
        .config("spark.driver.host", "127.0.0.1")
        .config("spark.streaming.kafka.allowNonConsecutiveOffsets", true)
        .config("spark.streaming.kafka.consumer.cache.enabled", false)
        .config("spark.streaming.kafka.consumer.poll.ms", 15000)
        // A cached producer would keep calling the cluster of an earlier test.
        .config("spark.kafka.producer.cache.timeout", "5s")
        .config("spark.kafka.producer.cache.evictorThreadRunInterval", "1s")
        .getOrCreate();

    private SparkJobs() {}

    public static void main(String[] args) throws Exception {
        Commands.serve(new SparkJobs()::handle);
    }

    private String handle(String verb, Map<String, String> options) throws Exception {
        return switch (verb) {
            case "batch" -> collect(spark.read().format("kafka").options(options).load().selectExpr(KEY_AND_VALUE));
            case "files" -> collect(spark.read().text(options.get("dir") + "/output"));
            case "range" -> readRange(options);
            default -> control(verb, options);
        };
    }

    private String control(String verb, Map<String, String> options) throws Exception {
        String dir = options.get("dir");
        switch (verb) {
            case "run" -> stream(options).trigger(Trigger.AvailableNow()).start().awaitTermination();
            case "start" -> queries.put(dir, stream(options).trigger(Trigger.ProcessingTime("3 seconds")).start());
            case "check" -> queries.get(dir).awaitTermination(1); // It throws the query's failure.
            case "stop" -> queries.get(dir).stop();
            default -> throw new IllegalArgumentException("unknown command " + verb);
        }
        return "";
    }

    private DataStreamWriter<Row> stream(Map<String, String> options) {
        DataStreamWriter<Row> writer = spark.readStream().format("kafka").option("startingOffsets", "earliest").options(options).load()
            .selectExpr(KEY_AND_VALUE)
            .writeStream().option("checkpointLocation", options.get("dir") + "/checkpoint");
        if (options.get("to").isEmpty()) {
            return writer.format("text").option("path", options.get("dir") + "/output");
        }
        return writer.format("kafka").option(BOOTSTRAP, options.get(BOOTSTRAP)).option("topic", options.get("to"));
    }

    private static String collect(Dataset<Row> lines) {
        return String.join(" ", lines.as(Encoders.STRING()).collectAsList());
    }

    /** Reads offsets of the first partition as each batch of a DStream does. */
    private String readRange(Map<String, String> options) {
        Map<String, Object> consumer = new HashMap<>(Map.of("bootstrap.servers", options.get(BOOTSTRAP), "group.id", "dstream",
            "key.deserializer", StringDeserializer.class, "value.deserializer", StringDeserializer.class));
        long from = Long.parseLong(options.get("from"));
        long until = Long.parseLong(options.get("until"));
        OffsetRange[] ranges = {OffsetRange.create(options.get("subscribe"), 0, from, until)};
        JavaSparkContext context = JavaSparkContext.fromSparkContext(spark.sparkContext());
        return String.join(" ", KafkaUtils.<String, String>createRDD(context, consumer, ranges, LocationStrategies.PreferConsistent())
            .map(record -> record.key() + "=" + record.value()).collect());
    }
}
