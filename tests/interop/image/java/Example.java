import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.containers.Network;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** The Kafka containers of Testcontainers start the image; a record is produced and consumed with each. */
public class Example {
    public static void main(String[] arguments) throws Exception {
        apache();
        confluent();
        withListener();
        deprecated();
    }

    static void apache() throws Exception {
        var image = DockerImageName.parse("walrus-kafka:8.0.0").asCompatibleSubstituteFor("apache/kafka");
        try (var kafka = new KafkaContainer(image)) {
            kafka.start();
            roundTrip(kafka.getBootstrapServers());
        }
    }

    static DockerImageName confluentImage() {
        return DockerImageName.parse("walrus-kafka:8.0.0").asCompatibleSubstituteFor("confluentinc/cp-kafka");
    }

    static void confluent() throws Exception {
        try (var kafka = new ConfluentKafkaContainer(confluentImage())) {
            kafka.start();
            roundTrip(kafka.getBootstrapServers());
        }
    }

    /** Tests add a listener for the other containers of their network. */
    static void withListener() throws Exception {
        try (var network = Network.newNetwork();
             var kafka = new ConfluentKafkaContainer(confluentImage()).withListener("kafka:19092").withNetwork(network)) {
            kafka.start();
            var brokers = kafka.execInContainer("kafka-broker-api-versions", "--bootstrap-server", "kafka:19092");
            if (!brokers.getStdout().startsWith("kafka:19092 ")) {
                throw new AssertionError("the listener advertises another address: " + brokers);
            }
            roundTrip(kafka.getBootstrapServers());
        }
    }

    /** Many tests still have the older class, which starts ZooKeeper in the same container. */
    @SuppressWarnings("deprecation")
    static void deprecated() throws Exception {
        try (var kafka = new org.testcontainers.containers.KafkaContainer(confluentImage())) {
            kafka.start();
            roundTrip(kafka.getBootstrapServers());
        }
    }

    static void roundTrip(String servers) throws Exception {
        Map<String, Object> writing = Map.of("bootstrap.servers", servers);
        try (var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("greetings", "hello")).get();
        }
        Map<String, Object> reading =
            Map.of("bootstrap.servers", servers, "group.id", "readers", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("greetings"));
            for (var record : consumer.poll(Duration.ofSeconds(30))) {
                System.out.println("consumed " + record.value());
            }
        }
    }
}
