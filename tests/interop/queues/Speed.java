import java.io.*;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/** Members with their defaults, and records of 100 bytes. `speed.py` sends the commands. */
public class Speed {
    static final int BACKLOG = 400_000, STEADY_PER_S = 500;
    final String name = "q" + System.nanoTime();
    final KafkaProducer<byte[], byte[]> producer, filler;
    final int partitions;
    final AtomicLong acknowledged = new AtomicLong();
    /** Nanoseconds until the first delivery, by the time of sending. */
    final Map<Long, Long> delays = new ConcurrentHashMap<>();
    volatile CountDownLatch gate = new CountDownLatch(0);
    volatile boolean ends;

    public static void main(String[] arguments) throws Exception {
        var all = new HashMap<String, Speed>();
        var input = new BufferedReader(new InputStreamReader(System.in));
        try {
            for (String line; (line = input.readLine()) != null; ) {
                var words = line.split(" ");
                var it = all.get(words[1]);
                switch (words[0]) {
                    case "fill" -> System.out.println("=" + it.fill());
                    case "drain" -> System.out.println("=" + it.drain());
                    case "steady" -> System.out.println("=" + it.steady(Integer.parseInt(words[2]), Double.parseDouble(words[3])));
                    default -> {
                        if (it != null) it.end();
                        all.put(words[1], new Speed(words[1], Integer.parseInt(words[2]), Integer.parseInt(words[3])));
                    }
                }
            }
        } catch (Exception why) {
            why.printStackTrace();
        }
        System.exit(0);
    }

    Speed(String bootstrap, int members, int partitions) throws Exception {
        this.partitions = partitions;
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", name, "linger.ms", 0);
        try (var admin = Admin.create(settings)) {
            admin.createTopics(List.of(new NewTopic(name, partitions, (short) 3))).all().get();
            var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), List.of(earliest))).all().get();
        }
        producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        // Full batches, so that both brokers have the same log.
        filler = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap, "linger.ms", 100), new ByteArraySerializer(), new ByteArraySerializer());
        for (int n = 0; n < members; n++) new Thread(() -> member(settings)).start();
        // A heartbeat later all have their partitions.
        Thread.sleep(5_500);
    }

    void member(Map<String, Object> settings) {
        try (var member = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            member.setAcknowledgementCommitCallback((offsets, error) -> {
                if (error == null) offsets.values().forEach(some -> acknowledged.addAndGet(some.size()));
            });
            member.subscribe(List.of(name));
            for (; !ends; gate.await()) {
                for (var record : member.poll(Duration.ofMillis(200))) {
                    long sent = ByteBuffer.wrap(record.value()).getLong();
                    if (sent != 0) delays.putIfAbsent(sent, System.nanoTime() - sent);
                }
            }
        } catch (InterruptedException why) {
            throw new IllegalStateException(why);
        }
    }

    void end() {
        ends = true;
        gate.countDown();
        producer.close();
        filler.close();
    }

    /** Returns how many records `drain` times. The last acknowledgements wait for a long poll, so they do not count. */
    int fill() throws Exception {
        rest();
        for (int n = 0; n < BACKLOG * 3 / 2; n++) filler.send(new ProducerRecord<>(name, n / 1000 % partitions, null, new byte[100]));
        filler.flush();
        return BACKLOG;
    }

    /** Seconds. */
    double drain() throws Exception {
        long began = System.nanoTime(), goal = acknowledged.get() + BACKLOG;
        gate.countDown();
        until(() -> acknowledged.get() >= goal);
        return (System.nanoTime() - began) / 1e9;
    }

    /** The quantile of the milliseconds from producer to member. */
    double steady(int seconds, double quantile) throws Exception {
        gate.countDown();
        for (long seen = -1; seen != (seen = acknowledged.get()); ) Thread.sleep(600);
        delays.clear();
        long began = System.nanoTime(), count = seconds * STEADY_PER_S;
        for (int n = 0; n < count; n++) {
            LockSupport.parkNanos(began + n * 1_000_000_000L / STEADY_PER_S - System.nanoTime());
            producer.send(new ProducerRecord<>(name, n % partitions, null, ByteBuffer.allocate(100).putLong(System.nanoTime()).array()));
        }
        until(() -> delays.size() >= count);
        Thread.sleep(300);
        rest();
        return delays.values().stream().sorted().toList().get((int) (quantile * (count - 1))) / 1e6;
    }

    void rest() {
        if (gate.getCount() == 0) gate = new CountDownLatch(1);
    }

    static void until(Callable<Boolean> holds) throws Exception {
        for (int waited = 0; !holds.call(); waited++) {
            if (waited > 90_000) throw new TimeoutException("records are missing");
            Thread.sleep(1);
        }
    }
}
