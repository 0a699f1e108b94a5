import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.SchemaBuilder;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.generic.GenericRecordBuilder;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.testcontainers.containers.Network;
import org.testcontainers.redpanda.RedpandaContainer;
import org.testcontainers.utility.DockerImageName;

/**
 * The Redpanda container of Testcontainers starts the image; a record with an Avro schema is produced and consumed.
 * Confluent's serializer is not on Maven Central, so the example writes that format itself.
 */
public class RedpandaExample {
    static final Schema GREETING = SchemaBuilder.record("Greeting").fields().requiredString("text").endRecord();
    static final ObjectMapper JSON = new ObjectMapper();
    /** A zero and the id of the schema. */
    static final int HEADER_BYTES = 5;

    public static void main(String[] arguments) throws Exception {
        var image = DockerImageName.parse("walrus-redpanda:latest").asCompatibleSubstituteFor("redpandadata/redpanda");
        try (var redpanda = new RedpandaContainer(image)) {
            redpanda.start();
            roundTrip(redpanda);
        }
        // Tests add a listener for the other containers of their network.
        try (var network = Network.newNetwork();
             var redpanda = new RedpandaContainer(image).withListener("redpanda:19092").withNetwork(network)) {
            redpanda.start();
            var brokers = redpanda.execInContainer("rpk", "cluster", "info", "-X", "brokers=redpanda:19092");
            if (!brokers.getStdout().contains("19092")) {
                throw new AssertionError("the listener advertises another address: " + brokers);
            }
            roundTrip(redpanda);
        }
    }

    static void roundTrip(RedpandaContainer redpanda) throws Exception {
        var servers = redpanda.getBootstrapServers();
        var registry = redpanda.getSchemaRegistryAddress();
        Map<String, Object> writing = Map.of("bootstrap.servers", servers);
        try (var producer = new KafkaProducer<>(writing, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.send(new ProducerRecord<>("greetings", encode(registry, "hello"))).get();
        }
        Map<String, Object> reading =
            Map.of("bootstrap.servers", servers, "group.id", "readers", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of("greetings"));
            for (var record : consumer.poll(Duration.ofSeconds(30))) {
                System.out.println("consumed " + decode(registry, record.value()).get("text"));
            }
        }
    }

    static byte[] encode(String registry, String text) throws Exception {
        var body = JSON.writeValueAsString(Map.of("schema", GREETING.toString()));
        var registered = ask(HttpRequest.newBuilder(URI.create(registry + "/subjects/greetings-value/versions"))
            .header("Content-Type", "application/vnd.schemaregistry.v1+json")
            .POST(HttpRequest.BodyPublishers.ofString(body)));
        var bytes = new ByteArrayOutputStream();
        bytes.write(ByteBuffer.allocate(HEADER_BYTES).putInt(1, registered.get("id").asInt()).array());
        var greeting = new GenericRecordBuilder(GREETING).set("text", text).build();
        new GenericDatumWriter<>(GREETING).write(greeting, EncoderFactory.get().directBinaryEncoder(bytes, null));
        return bytes.toByteArray();
    }

    static GenericRecord decode(String registry, byte[] value) throws Exception {
        var found = ask(HttpRequest.newBuilder(URI.create(registry + "/schemas/ids/" + ByteBuffer.wrap(value).getInt(1))));
        var schema = new Schema.Parser().parse(found.get("schema").asText());
        var decoder = DecoderFactory.get().binaryDecoder(value, HEADER_BYTES, value.length - HEADER_BYTES, null);
        return new GenericDatumReader<GenericRecord>(schema).read(null, decoder);
    }

    static JsonNode ask(HttpRequest.Builder request) throws Exception {
        var response = HttpClient.newHttpClient().send(request.build(), HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) {
            throw new AssertionError(response + ": " + response.body());
        }
        return JSON.readTree(response.body());
    }
}
