import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes a record to a topic and reads it back, with TLS and as a user.
 *
 * <p>Arguments: HOST:PORT TOPIC USER PASSWORD_FILE CA_FILE
 */
public class Secured {
    public static void main(String[] args) throws Exception {
        String topic = args[1];
        String password = Files.readAllLines(Path.of(args[3])).get(0);
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", args[0],
                "security.protocol", "SASL_SSL",
                "ssl.truststore.type", "PEM",
                "ssl.truststore.location", args[4],
                "sasl.mechanism", "SCRAM-SHA-256",
                "sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required"
                        + " username=\"" + args[2] + "\" password=\"" + password + "\";");

        String text = "hello from Java at " + Instant.now();
        var serializer = new StringSerializer();
        try (var producer = new KafkaProducer<>(settings, serializer, serializer)) {
            producer.send(new ProducerRecord<>(topic, text)).get();
        }
        read(settings, topic, text);
        System.out.println("wrote and read: " + text);
    }

    static void read(Map<String, Object> settings, String topic, String text) {
        var more = new HashMap<>(settings);
        more.put("group.id", "readers");
        more.put("auto.offset.reset", "earliest");
        var deserializer = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(more, deserializer, deserializer)) {
            consumer.subscribe(List.of(topic));
            Instant end = Instant.now().plusSeconds(20);
            while (Instant.now().isBefore(end)) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    if (record.value().equals(text)) {
                        return;
                    }
                }
            }
        }
        throw new IllegalStateException("the record did not come back");
    }
}
