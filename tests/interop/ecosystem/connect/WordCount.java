import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/**
 * Counts the words of `lines` into `counts`, exactly once. Arguments: bootstrap, state folder, and perhaps
 * the group protocol and a port for queries.
 */
public class WordCount {
    public static void main(String[] arguments) throws InterruptedException {
        var settings = new Properties();
        settings.putAll(Map.of(
                "application.id", "word-count",
                "bootstrap.servers", arguments[0],
                "state.dir", arguments[1],
                "processing.guarantee", "exactly_once_v2",
                "default.key.serde", Serdes.StringSerde.class,
                "default.value.serde", Serdes.StringSerde.class,
                // Every count is written, so that a doubled or lost one shows.
                "statestore.cache.max.bytes", 0,
                "topic.segment.ms", 2_000));
        var protocol = arguments.length > 2 ? arguments[2] : "classic";
        settings.put("group.protocol", protocol);
        if (protocol.equals("classic")) settings.put("session.timeout.ms", 6_000);
        if (arguments.length > 3) settings.put("application.server", "localhost:" + arguments[3]);
        var builder = new StreamsBuilder();
        builder.<String, String>stream("lines")
                .flatMapValues(line -> List.of(line.split(" ")))
                .groupBy((key, word) -> word)
                .count()
                .toStream()
                .mapValues(count -> count.toString())
                .to("counts");
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
        streams.start();
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        while (arguments.length > 3) {
            Thread.sleep(500);
            if (streams.state() != KafkaStreams.State.RUNNING) continue;
            // At Kafka a query fails while a task moves.
            if (streams.metadataForAllStreamsClients().stream().mapToInt(it -> it.topicPartitions().size()).sum() < 2) continue;
            var where = streams.queryMetadataForKey("KSTREAM-AGGREGATE-STATE-STORE-0000000003", "word", Serdes.String().serializer());
            if (where != null && where.activeHost().port() > 0 && where.standbyHosts().size() == 1) {
                System.out.println("the key has a host and a standby");
            }
        }
    }
}
