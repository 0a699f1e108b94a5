import java.util.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Prints each committed record of some topics, decoded with the schema that the registry has for its id.
 * The arguments are a file with settings, the brokers, the registry and the topics.
 */
public class Audit {
    public static void main(String[] arguments) throws Exception {
        var shop = new Shop(arguments);
        var settings = shop.with(Map.of("isolation.level", "read_committed", "allow.auto.create.topics", "false"));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new ByteArrayDeserializer())) {
            var partitions = new ArrayList<TopicPartition>();
            for (String topic : List.of(arguments).subList(3, arguments.length)) {
                for (var found : consumer.partitionsFor(topic)) partitions.add(new TopicPartition(topic, found.partition()));
            }
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            var ends = consumer.endOffsets(partitions);
            while (partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
                for (var record : consumer.poll(Shop.POLL)) {
                    System.out.println("= " + record.topic() + " " + Shop.described(shop.serde.decode(record.value())));
                }
            }
        }
    }
}
