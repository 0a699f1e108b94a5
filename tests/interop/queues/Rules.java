import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/** Prints what the share consumer gets, a line for each rule. Each has its own topic and group. */
public class Rules {
    static String bootstrap;
    static Admin admin;
    final String name;
    final TopicPartition partition;
    final List<Object> said = new ArrayList<>();

    interface Rule { void play(Rules it) throws Exception; }

    public static void main(String[] arguments) throws Exception {
        bootstrap = arguments[0];
        admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
        var rules = new TreeMap<String, Rule>(Map.of(
                "modes", Rules::modes, "attempts", Rules::attempts, "locks", Rules::locks, "aborted", Rules::aborted,
                "deleted", Rules::deleted, "window", Rules::window, "types", Rules::types, "close", Rules::close));
        var threads = Executors.newCachedThreadPool();
        var lines = new ArrayList<Future<String>>();
        rules.forEach((name, rule) -> lines.add(threads.submit(() -> {
            var it = new Rules(name);
            rule.play(it);
            return name + " " + it.said;
        })));
        try {
            for (var line : lines) System.out.println(line.get(200, TimeUnit.SECONDS));
        } catch (Exception why) {
            why.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    Rules(String name) throws Exception {
        this.name = name;
        partition = new TopicPartition(name, 0);
        admin.createTopics(List.of(new NewTopic(name, 1, (short) 1))).all().get();
        set("share.auto.offset.reset", "earliest").get();
    }

    void modes() {
        write(100, null);
        take(member("record_limit", 7));
        take(member("batch_optimized", 7));
    }

    void attempts() throws Exception {
        set("share.delivery.count.limit", "3").get();
        write(1, null);
        var member = member("record_limit", 9);
        for (int attempt = 0; attempt < 3; attempt++) answer(member, take(member), AcknowledgeType.RELEASE);
        write(1, null);
        take(member);
    }

    void locks() throws Exception {
        set("share.record.lock.duration.ms", "15000").get();
        write(2, null);
        var first = member("record_limit", 1);
        var renewed = take(first);
        var slow = member("record_limit", 1);
        answer(first, renewed, AcknowledgeType.RENEW);
        var held = take(slow);
        Thread.sleep(3_000);
        answer(first, take(first), AcknowledgeType.RENEW);
        take(member("record_limit", 9));
        answer(slow, held, AcknowledgeType.ACCEPT);
        said.add(first.acquisitionLockTimeoutMs());
    }

    void aborted() throws Exception {
        set("share.isolation.level", "read_committed").get();
        write(3, false);
        write(2, true);
        take(member("batch_optimized", 9));
    }

    void deleted() throws Exception {
        write(10, null);
        var member = member("record_limit", 2);
        var held = take(member);
        admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(10))).all().get();
        write(1, null);
        answer(member, held, AcknowledgeType.RELEASE);
        take(member);
    }

    void window() throws Exception {
        set("share.partition.max.record.locks", "100").get();
        for (int batch = 0; batch < 3; batch++) write(100, null);
        take(member("record_limit", 1));
        var other = member("record_limit", 99);
        answer(other, take(other), AcknowledgeType.ACCEPT);
        var offsets = admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec()));
        said.add("lag " + offsets.all().get().get(name).get(partition).lag());
        said.add(other.poll(Duration.ofSeconds(5)).count() + " more");
    }

    void types() throws Exception {
        write(1, null);
        take(member("record_limit", 1));
        var group = admin.describeShareGroups(List.of(name)).all().get().get(name);
        said.add(group.groupState() + " " + group.members().iterator().next().assignment());
        for (var refused : List.of(
                admin.alterShareGroupOffsets(name, Map.of(partition, 0L)).all(),
                admin.deleteShareGroupOffsets(name, Set.of(name)).all(),
                admin.deleteShareGroups(List.of(name)).all(),
                admin.describeConsumerGroups(List.of(name)).all(),
                admin.describeStreamsGroups(List.of(name)).all(),
                admin.alterConsumerGroupOffsets(name, Map.of(partition, new OffsetAndMetadata(0))).all(),
                set("share.isolation.level", "none"))) {
            try {
                said.add(refused.get());
            } catch (ExecutionException why) {
                said.add(why.getCause().getClass().getSimpleName());
            }
        }
    }

    void close() {
        write(2, null);
        try (var member = member("record_limit", 2)) {
            member.acknowledge(take(member).get(0), AcknowledgeType.REJECT);
        }
        take(member("record_limit", 2));
    }

    KafkaFuture<Void> set(String key, String value) {
        var change = List.of(new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET));
        return admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), change)).all();
    }

    /** One batch; in a transaction unless `commits` is null. */
    void write(int count, Boolean commits) {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap, "linger.ms", 20_000));
        if (commits != null) settings.put("transactional.id", name);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            if (commits != null) {
                producer.initTransactions();
                producer.beginTransaction();
            }
            for (int n = 0; n < count; n++) producer.send(new ProducerRecord<>(name, "x"));
            producer.flush();
            if (commits == null) return;
            if (commits) producer.commitTransaction();
            else producer.abortTransaction();
        }
    }

    ShareConsumer<String, String> member(String mode, int most) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", name, "max.poll.records", most,
                "share.acquire.mode", mode, "share.acknowledgement.mode", "explicit");
        var member = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        member.subscribe(List.of(name));
        return member;
    }

    List<ConsumerRecord<String, String>> take(ShareConsumer<String, String> member) {
        List<ConsumerRecord<String, String>> all = List.of();
        while (all.isEmpty()) all = member.poll(Duration.ofSeconds(1)).records(partition);
        said.add(all.get(0).offset() + "+" + all.size() + "#" + all.get(0).deliveryCount().get());
        return all;
    }

    void answer(ShareConsumer<String, String> member, List<ConsumerRecord<String, String>> all, AcknowledgeType type) {
        all.forEach(record -> member.acknowledge(record, type));
        member.commitSync().values().forEach(why -> said.add(why.map(it -> it.getClass().getSimpleName()).orElse("ok")));
    }
}
