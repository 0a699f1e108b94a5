import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Callable;
import org.apache.avro.SchemaBuilder;
import org.apache.avro.SchemaNormalization;
import org.apache.avro.generic.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/**
 * An application with Avro, transactions and a queue. An order and its job are written in one
 * transaction. The group `shop-billing` writes one invoice for each order, and the share group
 * `shop-workers` does the jobs.
 *
 * <p>The arguments are a file with settings, the brokers, the registry and a release. Each release has
 * schemas of its own. A line of input names the next release, or is `end groups` or `end sales`.
 * The end of the input ends the program. Each line of output that begins with `=` is an event.
 */
public class Shop {
    static final String ORDERS = "shop-orders", JOBS = "shop-jobs", INVOICES = "shop-invoices";
    static final Duration POLL = Duration.ofMillis(200);
    static final int ABORTS_ONE_IN = 5;
    final Properties settings = new Properties();
    final Serde serde;
    volatile String release;
    volatile boolean consumes = true;
    volatile boolean sells = true;

    Shop(String[] arguments) throws Exception {
        settings.load(new FileReader(arguments[0]));
        settings.put("bootstrap.servers", arguments[1]);
        serde = new Serde(arguments[2], settings);
    }

    public static void main(String[] arguments) throws Exception {
        var shop = new Shop(arguments);
        shop.release = arguments[3];
        Thread seller = start(shop::sell);
        List<Thread> consumers = List.of(start(shop::bill), start(shop::work));
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            String line = input.nextLine();
            if (line.equals("end groups")) {
                shop.consumes = false;
                for (Thread consumer : consumers) consumer.join();
                System.out.println("= ended groups");
            } else if (line.equals("end sales")) {
                shop.sells = false;
                seller.join();
                System.out.println("= ended sales");
            } else {
                shop.release = line;
            }
        }
        shop.sells = false;
        shop.consumes = false;
        seller.join();
        for (Thread consumer : consumers) consumer.join();
    }

    /** The application has no handling of errors beyond that of the clients, so any exception ends it. */
    static Thread start(Callable<Void> task) {
        var thread = new Thread(() -> {
            try {
                task.call();
            } catch (Exception why) {
                why.printStackTrace();
                Runtime.getRuntime().halt(1);
            }
        });
        thread.start();
        return thread;
    }

    Void sell() throws Exception {
        try (var producer = producer("shop-seller")) {
            for (int number = 1; sells; number++) {
                String current = release;
                String order = current + "/" + number;
                producer.beginTransaction();
                write(producer, ORDERS, order, current);
                write(producer, JOBS, order, current);
                if (number % ABORTS_ONE_IN == 0) {
                    producer.flush();
                    producer.abortTransaction();
                    System.out.println("= aborted " + order);
                } else {
                    producer.commitTransaction();
                    System.out.println("= sold " + order);
                }
                Thread.sleep(100);
            }
        }
        return null;
    }

    Void bill() throws Exception {
        var group = with(Map.of("group.id", "shop-billing", "isolation.level", "read_committed",
                "enable.auto.commit", "false", "auto.offset.reset", "earliest", "session.timeout.ms", "10000"));
        try (var producer = producer("shop-biller");
                var consumer = new KafkaConsumer<>(group, new StringDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(ORDERS));
            while (consumes) {
                var orders = consumer.poll(POLL);
                if (orders.isEmpty()) continue;
                producer.beginTransaction();
                for (var order : orders) {
                    write(producer, INVOICES, serde.decode(order.value()).get("order").toString(), release);
                }
                producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
                producer.commitTransaction();
                for (var order : orders) System.out.println("= billed " + order.key());
            }
        }
        return null;
    }

    Void work() throws Exception {
        var group = with(Map.of("group.id", "shop-workers", "share.acknowledgement.mode", "explicit"));
        try (var worker = new KafkaShareConsumer<>(group, new StringDeserializer(), new ByteArrayDeserializer())) {
            worker.subscribe(List.of(JOBS));
            while (consumes) {
                for (var job : worker.poll(POLL)) {
                    System.out.println("= worked " + serde.decode(job.value()).get("order"));
                    worker.acknowledge(job, AcknowledgeType.ACCEPT);
                }
                for (var error : worker.commitSync().values()) {
                    if (error.isPresent()) System.out.println("an acknowledgement has failed: " + error.get());
                }
            }
        }
        return null;
    }

    /** All schemas have the same encoding, so a foreign one would decode a record without an error. */
    void write(Producer<String, byte[]> producer, String topic, String order, String current) throws Exception {
        var schema = SchemaBuilder.record(topic.replace('-', '_')).fields().requiredString("order")
                .name(current).type().stringType().stringDefault("").endRecord();
        var value = new GenericRecordBuilder(schema).set("order", order).set(current, "of " + order).build();
        System.out.println("= wrote " + topic + " " + described(value));
        producer.send(new ProducerRecord<>(topic, order, serde.encode(topic, value)));
    }

    static String described(GenericRecord value) {
        return value.get("order") + " " + SchemaNormalization.toParsingForm(value.getSchema()) + " " + value;
    }

    KafkaProducer<String, byte[]> producer(String id) {
        var producer = new KafkaProducer<>(with(Map.of("transactional.id", id)), new StringSerializer(), new ByteArraySerializer());
        producer.initTransactions();
        return producer;
    }

    Properties with(Map<String, String> more) {
        var all = new Properties();
        all.putAll(settings);
        all.putAll(more);
        return all;
    }
}
