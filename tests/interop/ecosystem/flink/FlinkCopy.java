import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Copies a topic with an EXACTLY_ONCE sink. Arguments: bootstrap, from, to, folder. It starts from
 * the savepoint that `folder/savepoint` names, and takes one when `folder/take` appears. It stops
 * with that one if `folder/stop` exists.
 */
public class FlinkCopy {
    public static void main(String[] arguments) throws Exception {
        Path folder = Path.of(arguments[3]), named = folder.resolve("savepoint");
        var settings = Configuration.fromMap(Map.of("parallelism.default", "2", "rest.port", "0"));
        if (Files.exists(named)) {
            settings.setString("execution.state-recovery.path", Files.readString(named));
        }
        var job = StreamExecutionEnvironment.getExecutionEnvironment(settings);
        // After a savepoint no checkpoint may follow before the kill: a restore would repeat it.
        job.enableCheckpointing(Files.exists(named) ? 500 : 3_600_000);
        job.getCheckpointConfig().setMinPauseBetweenCheckpoints(job.getCheckpointInterval());
        var source = KafkaSource.<String>builder()
                .setBootstrapServers(arguments[0])
                .setTopics(arguments[1])
                .setValueOnlyDeserializer(new SimpleStringSchema());
        var records = KafkaRecordSerializationSchema.builder()
                .setTopic(arguments[2])
                .setValueSerializationSchema(new SimpleStringSchema());
        var sink = KafkaSink.<String>builder()
                .setBootstrapServers(arguments[0])
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
                .setTransactionalIdPrefix("flink")
                // Flink's default of one hour is more than Kafka's brokers allow.
                .setProperty("transaction.timeout.ms", "600000")
                .setRecordSerializer(records.build());
        job.fromSource(source.build(), WatermarkStrategy.noWatermarks(), "from").uid("from")
                .sinkTo(sink.build()).uid("to");
        var running = job.executeAsync();
        while (!Files.deleteIfExists(folder.resolve("take"))) {
            Thread.sleep(50);
        }
        var target = folder.toUri().toString();
        var path = Files.exists(folder.resolve("stop"))
                ? running.stopWithSavepoint(false, target, SavepointFormatType.CANONICAL)
                : running.triggerSavepoint(target, SavepointFormatType.CANONICAL);
        Files.move(Files.writeString(folder.resolve("new"), path.get()), named);
        running.getJobExecutionResult().get();
    }
}
