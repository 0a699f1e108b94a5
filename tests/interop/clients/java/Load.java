import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The producer and the consumer of the Java client for playbooks.
 * crates/soak/load/src/work/library.rs describes the lines that it reads and writes.
 */
public final class Load {
    private static final Duration COMMIT_EVERY = Duration.ofMillis(500);
    private static final Duration CALL_MAX = Duration.ofSeconds(5);
    private static final Duration SETTLE_MAX = Duration.ofSeconds(20);
    /** A tombstone has its value in this header. */
    private static final String TOMBSTONE_HEADER = "id";

    private static volatile boolean hasEnded;

    private Load() {}

    public static void main(String[] words) throws IOException {
        Map<String, Object> config = new HashMap<>();
        for (String word : List.of(words).subList(2, words.length)) {
            String[] pair = word.split("=", 2);
            config.put(pair[0], pair[1]);
        }
        Object user = config.remove("sasl.username");
        if (user != null) {
            config.put("security.protocol", "SASL_PLAINTEXT");
            config.put("sasl.mechanism", "PLAIN");
            config.put("sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required"
                    + " username=\"" + user + "\" password=\"" + System.getenv("WALRUS_LOAD_PASSWORD") + "\";");
        }
        if (words[0].equals("produce")) {
            produce(words[1], config);
        } else {
            consume(words[1], config);
        }
    }

    private static void produce(String topic, Map<String, Object> config) throws IOException {
        config.putIfAbsent("delivery.timeout.ms", Integer.MAX_VALUE);
        var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] words = line.split(" ");
            byte[] key = words[2].equals("-") ? null : words[2].getBytes(StandardCharsets.UTF_8);
            byte[] value = HexFormat.of().parseHex(words[4]);
            boolean isTombstone = words[3].equals("tombstone");
            var record = new ProducerRecord<>(topic, Integer.valueOf(words[0]), key, isTombstone ? null : value);
            if (isTombstone) {
                record.headers().add(TOMBSTONE_HEADER, value);
            }
            String which = words[0] + " " + words[1] + " ";
            producer.send(record, (stored, error) -> System.out.println(error == null
                    ? "acked " + which + stored.offset()
                    : "failed " + which + error.toString().replace('\n', ' ')));
        }
        producer.close(SETTLE_MAX);
    }

    private static void consume(String topic, Map<String, Object> config) {
        new Thread(Load::awaitEnd).start();
        config.put("enable.auto.commit", false);
        config.putIfAbsent("auto.offset.reset", "earliest");
        config.putIfAbsent("isolation.level", "read_committed");
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            var member = new Member(consumer);
            if (config.containsKey("group.id")) {
                consumer.subscribe(List.of(topic), member);
            } else {
                var partitions = consumer.partitionsFor(topic).stream();
                consumer.assign(partitions.map(one -> new TopicPartition(topic, one.partition())).toList());
                consumer.assignment().forEach(one -> System.out.println("starts " + one.partition() + " 0"));
            }
            long committed = System.nanoTime();
            while (!hasEnded) {
                try {
                    var records = consumer.poll(COMMIT_EVERY);
                    records.forEach(Load::print);
                    member.next.putAll(records.nextOffsets());
                    if (config.containsKey("group.id") && System.nanoTime() - committed >= COMMIT_EVERY.toNanos()) {
                        committed = System.nanoTime();
                        member.commit();
                    }
                } catch (KafkaException error) {
                    System.err.println(error);
                }
            }
        }
    }

    private static void awaitEnd() {
        try {
            System.in.transferTo(OutputStream.nullOutputStream());
        } catch (IOException error) {
            System.err.println(error);
        }
        hasEnded = true;
    }

    private static void print(ConsumerRecord<byte[], byte[]> record) {
        var header = record.headers().lastHeader(TOMBSTONE_HEADER);
        byte[] value = record.value() != null ? record.value() : header != null ? header.value() : new byte[0];
        System.out.println((record.value() == null ? "tombstone " : "record ") + record.partition() + " "
                + record.offset() + " " + record.timestamp() + " " + HexFormat.of().formatHex(value));
    }

    /** Reports where a member starts and stops, and commits offsets with their leader epochs. */
    private static final class Member implements ConsumerRebalanceListener {
        private final KafkaConsumer<byte[], byte[]> consumer;
        private final Map<TopicPartition, OffsetAndMetadata> next = new HashMap<>();

        Member(KafkaConsumer<byte[], byte[]> consumer) {
            this.consumer = consumer;
        }

        void commit() {
            consumer.commitSync(next, CALL_MAX);
            next.forEach((one, at) -> System.out.println("committed " + one.partition() + " " + at.offset()));
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> given) {
            while (!hasEnded) {
                try {
                    var offsets = consumer.committed(java.util.Set.copyOf(given), CALL_MAX);
                    for (TopicPartition one : given) {
                        OffsetAndMetadata at = offsets.get(one);
                        if (at != null) {
                            consumer.seek(one, at);
                        }
                        System.out.println("starts " + one.partition() + " " + (at == null ? 0 : at.offset()));
                    }
                    return;
                } catch (TimeoutException error) {
                    System.err.println(error);
                }
            }
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> taken) {
            next.keySet().removeAll(taken);
            taken.forEach(one -> System.out.println("stops " + one.partition()));
        }
    }
}
