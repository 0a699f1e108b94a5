import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The load of ordinary.py: Kafka's Java clients, in one JVM that stays warm.
 *
 * <p>Each line of input is a workload, as KEY=VALUE words. Keys with a dot are the clients'. The
 * program prints "begin" and "end" around the measured time, and then a line of JSON.
 */
public final class Ordinary {
    private static final int RECORD_BYTES = 1024;
    private static final int LATENCIES_MAX = 1 << 22;

    private final Properties words = new Properties();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final LongAdder acknowledged = new LongAdder();
    private final LongAdder oldBytes = new LongAdder();
    private final int[] latenciesUs = new int[LATENCIES_MAX];
    private int latencies;
    private volatile boolean measures;
    private volatile boolean ends;
    private volatile Exception failure;

    public static void main(String[] arguments) {
        try (var input = new BufferedReader(new InputStreamReader(System.in))) {
            for (String line; (line = input.readLine()) != null; ) {
                var workload = new Ordinary();
                workload.words.load(new StringReader(line.replace('\t', '\n')));
                workload.run();
            }
        } catch (Exception failure) {
            failure.printStackTrace();
            System.exit(1);
        }
    }

    private int number(String key, int otherwise) {
        return Integer.parseInt(words.getProperty(key, Integer.toString(otherwise)));
    }

    private void run() throws Exception {
        List<Future<?>> running = new ArrayList<>();
        var joined = new CountDownLatch(number("groups", 0));
        IntStream.range(0, number("groups", 0)).forEach(group -> running.add(threads.submit(() -> follow(group, joined))));
        if (!joined.await(90, TimeUnit.SECONDS)) {
            throw new IllegalStateException("the consumers have not joined their groups");
        }
        List<KafkaProducer<byte[], byte[]>> producers = new ArrayList<>();
        for (int count = number("producers", 1); count > 0; count--) {
            producers.add(new KafkaProducer<>(words, new ByteArraySerializer(), new ByteArraySerializer()));
        }
        producers.forEach(producer -> producer.partitionsFor(words.getProperty("topic")));
        // If a new partition of Kafka refuses a producer's first batch and takes its second, it is stuck.
        for (var one : producers.get(0).partitionsFor(words.getProperty("topic"))) {
            byte[] now = ByteBuffer.allocate(8).putLong(System.nanoTime()).array();
            producers.get(0).send(new ProducerRecord<>(one.topic(), one.partition(), null, now)).get();
        }
        running.add(threads.submit(() -> produce(producers)));
        Thread.sleep(number("warmup_ms", 0));
        if (words.containsKey("old")) {
            running.add(threads.submit(this::readOld));
        }
        System.out.println("begin");
        long began = System.nanoTime();
        measures = true;
        Thread.sleep(number("ms", 0));
        measures = false;
        double seconds = (System.nanoTime() - began) / 1e9;
        System.out.println("end");
        ends = true;
        for (var one : running) {
            one.get();
        }
        producers.forEach(KafkaProducer::close);
        threads.shutdown();
        report(seconds);
    }

    private synchronized void report(double seconds) {
        if (failure != null || latencies == 0) {
            throw new IllegalStateException("records have failed, or none has arrived", failure);
        }
        Arrays.sort(latenciesUs, 0, latencies);
        System.out.printf(Locale.ROOT,
                "{\"records\": %d, \"records_per_s\": %.0f, \"old_mb_per_s\": %.0f, \"latency\": {\"p50_us\": %d, \"p99_us\": %d}}%n",
                acknowledged.sum(), acknowledged.sum() / seconds, oldBytes.sum() / seconds / 1e6,
                latenciesUs[latencies / 2], latenciesUs[(int) (latencies * 0.99)]);
    }

    private synchronized void took(long due) {
        if (measures && latencies < LATENCIES_MAX) {
            latenciesUs[latencies++] = (int) ((System.nanoTime() - due) / 1000);
        }
    }

    /** A value begins with the time at which it was due. Half of it can be compressed. */
    private Void produce(List<KafkaProducer<byte[], byte[]>> producers) throws Exception {
        var random = new Random(1);
        byte[] noise = new byte[1 << 20];
        random.nextBytes(noise);
        byte[] value = new byte[RECORD_BYTES];
        String topic = words.getProperty("topic");
        int rate = number("rate", 0);
        int keys = number("keys", 0);
        boolean waits = words.containsKey("waits");
        boolean isConsumed = words.containsKey("groups");
        long began = System.nanoTime();
        for (long sent = 0; !ends; sent++) {
            long due = rate == 0 ? System.nanoTime() : began + sent * 1_000_000_000L / rate;
            for (long left; rate > 0 && (left = due - System.nanoTime()) > 0; ) {
                LockSupport.parkNanos(left);
            }
            ByteBuffer.wrap(value).putLong(due).put(noise, random.nextInt(noise.length - RECORD_BYTES), RECORD_BYTES / 2);
            byte[] key = keys == 0 ? null : ByteBuffer.allocate(4).putInt(random.nextInt(keys)).array();
            var producer = producers.get((int) (sent % producers.size()));
            var result = producer.send(new ProducerRecord<>(topic, key, value), (place, error) -> {
                if (error != null) {
                    failure = error;
                } else if (measures) {
                    acknowledged.increment();
                    if (!isConsumed) {
                        took(due);
                    }
                }
            });
            if (waits) {
                result.get();
            }
        }
        return null;
    }

    private void follow(int group, CountDownLatch joined) {
        var own = (Properties) words.clone();
        own.put("group.id", words.getProperty("topic") + "-" + group + "-" + System.nanoTime());
        try (var consumer = new KafkaConsumer<>(own, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(words.getProperty("topic")));
            while (consumer.assignment().isEmpty()) {
                consumer.poll(Duration.ofMillis(20));
            }
            // It begins at the end, after the records of earlier runs.
            consumer.assignment().forEach(consumer::position);
            joined.countDown();
            while (!ends) {
                consumer.poll(Duration.ofMillis(100)).forEach(record -> took(ByteBuffer.wrap(record.value()).getLong()));
            }
        }
    }

    /** Reads the topic "old" from its start, at the rate "old_mb". */
    private void readOld() {
        String topic = words.getProperty("old");
        try (var consumer = new KafkaConsumer<>(words, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            var all = consumer.partitionsFor(topic).stream().map(one -> new TopicPartition(topic, one.partition())).toList();
            consumer.assign(all);
            consumer.seekToBeginning(all);
            for (long began = System.nanoTime(); !ends; ) {
                oldBytes.add((long) consumer.poll(Duration.ofMillis(100)).count() * RECORD_BYTES);
                LockSupport.parkNanos(began + oldBytes.sum() * 1000 / number("old_mb", 1) - System.nanoTime());
            }
        }
    }
}
