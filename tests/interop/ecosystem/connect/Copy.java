import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Copies a topic in transactions, as a member with the consumer protocol. It writes each poll twice
 * and aborts the first copy. Arguments: bootstrap, from, to.
 */
public class Copy {
    public static void main(String[] arguments) {
        Map<String, Object> reading = Map.of(
                "bootstrap.servers", arguments[0],
                "group.id", arguments[2],
                "group.protocol", "consumer",
                "isolation.level", "read_committed",
                "enable.auto.commit", false,
                "auto.offset.reset", "earliest",
                "max.poll.records", 20);
        Map<String, Object> writing =
                Map.of("bootstrap.servers", arguments[0], "transactional.id", arguments[2]);
        var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(arguments[1]));
        while (true) {
            var records = consumer.poll(Duration.ofMillis(100));
            if (records.isEmpty()) {
                continue;
            }
            var offsets = new HashMap<TopicPartition, OffsetAndMetadata>(records.nextOffsets());
            for (boolean commits : List.of(false, true)) {
                producer.beginTransaction();
                records.forEach(one -> producer.send(new ProducerRecord<>(arguments[2], one.value())));
                producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
                if (commits) {
                    producer.commitTransaction();
                } else {
                    producer.flush();
                    producer.abortTransaction();
                }
            }
        }
    }
}
