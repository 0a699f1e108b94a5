import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Creates a topic, writes three records and reads them with a consumer group. */
public class Client {
    public static void main(String[] args) throws Exception {
        String address = args.length > 0 ? args[0] : "127.0.0.1:9091";
        String topic = "letters-" + System.currentTimeMillis();

        try (var admin = Admin.create(Map.of("bootstrap.servers", address))) {
            // Three partitions, with the cluster's default number of replicas.
            var letters = new NewTopic(topic, Optional.of(3), Optional.empty());
            admin.createTopics(List.of(letters)).all().get();
        }
        write(address, topic);
        read(address, topic, 3);
    }

    /** The producer is idempotent and waits for all in-sync replicas: both are defaults. */
    static void write(String address, String topic) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", address);
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(config, text, text)) {
            for (String city : List.of("Tromsø", "Bodø", "Narvik")) {
                var letter = new ProducerRecord<>(topic, city, "a letter from " + city);
                var stored = producer.send(letter).get();
                System.out.printf("stored %s in %s%n", letter.value(), stored);
            }
        }
    }

    static void read(String address, String topic, int count) {
        Map<String, Object> config = Map.of(
                "bootstrap.servers", address,
                "group.id", "readers-of-" + topic,
                "auto.offset.reset", "earliest");
        var text = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(config, text, text)) {
            consumer.subscribe(List.of(topic));
            Instant end = Instant.now().plusSeconds(30);
            while (count > 0) {
                if (Instant.now().isAfter(end)) {
                    throw new IllegalStateException(count + " records did not come");
                }
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.printf("read %s from partition %d%n", record.value(), record.partition());
                    count--;
                }
            }
            consumer.commitSync();
        }
    }
}
