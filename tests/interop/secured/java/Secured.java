import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java client; ../python/case.py says what a case is, and how it is answered. */
public final class Secured {
    static final int PAUSE_MS = 200;
    static final Pattern OBJECT = Pattern.compile("\\{[^}]*\\}");
    static final Pattern MEMBER = Pattern.compile("\"(\\w+)\": \"([^\"]*)\"");
    static final List<String> log = Collections.synchronizedList(new ArrayList<>());

    final Map<String, String> one;
    final long began = System.nanoTime();
    long untilNs;

    Secured(Map<String, String> one) {
        this.one = one;
        allow("limit_s");
    }

    void allow(String setting) {
        untilNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(Long.parseLong(one.get(setting)));
    }

    long leftMs() throws TimeoutException {
        long left = TimeUnit.NANOSECONDS.toMillis(untilNs - System.nanoTime());
        if (left <= 0) {
            throw new TimeoutException("no answer in time");
        }
        return left;
    }

    static String quoted(String text) {
        var made = new StringBuilder("\"");
        for (char c : text.toCharArray()) {
            made.append(c < ' ' || c == '"' || c == '\\' ? String.format("\\u%04x", (int) c) : c);
        }
        return made.append('"').toString();
    }

    void say(String outcome, String more) {
        double seconds = (System.nanoTime() - began) / 1e9;
        System.out.println("{\"case\": " + quoted(one.get("case")) + ", \"outcome\": "
            + quoted(outcome) + ", \"seconds\": " + seconds + more + "}");
    }

    Map<String, Object> settings() throws Exception {
        boolean encrypts = one.containsKey("ca");
        boolean logsIn = one.containsKey("mechanism");
        var made = new HashMap<String, Object>(Map.of(
            "bootstrap.servers", one.get("bootstrap"),
            "security.protocol",
            (logsIn ? "SASL_" : "") + (encrypts ? "SSL" : "PLAINTEXT")));
        if (encrypts) {
            made.put("ssl.truststore.type", "PEM");
            made.put("ssl.truststore.location", one.get("ca"));
        }
        if (one.containsKey("certificate")) {
            made.put("ssl.keystore.type", "PEM");
            made.put("ssl.keystore.certificate.chain",
                Files.readString(Path.of(one.get("certificate"))));
            made.put("ssl.keystore.key", Files.readString(Path.of(one.get("key"))));
        }
        if (one.containsKey("token")) {
            // The client reads a token from a file as it would from a provider.
            Path file = Files.writeString(Files.createTempFile("walrus", ".token"), one.get("token"));
            file.toFile().deleteOnExit();
            String url = "file:" + file;
            String classes = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLogin";
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
            made.put("sasl.mechanism", one.get("mechanism"));
            made.put("sasl.oauthbearer.token.endpoint.url", url);
            made.put("sasl.login.callback.handler.class", classes + "CallbackHandler");
            made.put("sasl.jaas.config", classes + "Module required;");
        } else if (logsIn) {
            String mechanism = one.get("mechanism");
            String module = mechanism.equals("PLAIN") ? "plain.Plain" : "scram.Scram";
            made.put("sasl.mechanism", mechanism);
            made.put("sasl.jaas.config", "org.apache.kafka.common.security." + module
                + "LoginModule required username=\"" + one.get("user")
                + "\" password=\"" + one.get("password") + "\";");
        }
        return made;
    }

    void write(KafkaProducer<String, String> producer) throws Exception {
        try {
            producer.send(new ProducerRecord<>(one.get("topic"), one.get("value")))
                .get(leftMs(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException failed) {
            throw failed.getCause() instanceof Exception cause ? cause : failed;
        }
    }

    void read() throws Exception {
        var settings = settings();
        settings.put("group.id", one.get("group"));
        settings.put("auto.offset.reset", "earliest");
        var text = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(settings, text, text)) {
            consumer.subscribe(List.of(one.get("topic")));
            boolean found = false;
            while (!found) {
                leftMs();
                var records = consumer.poll(Duration.ofMillis(100));
                found = StreamSupport.stream(records.spliterator(), false)
                    .anyMatch(record -> record.value().equals(one.get("value")));
            }
        }
    }

    void stay(KafkaProducer<String, String> producer) throws Exception {
        if (!one.containsKey("stay_s")) {
            return;
        }
        say("connected", "");
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(Long.parseLong(one.get("stay_s")));
        while (System.nanoTime() < end) {
            Thread.sleep(PAUSE_MS);
            allow("write_s");
            write(producer);
        }
    }

    void run() {
        log.clear();
        try {
            var settings = settings();
            settings.put("max.block.ms", leftMs());
            var text = new StringSerializer();
            var producer = new KafkaProducer<>(settings, text, text);
            try {
                write(producer);
                read();
                stay(producer);
            } finally {
                producer.close(Duration.ZERO);
            }
            say("done", "");
        } catch (Exception failed) {
            var causes = Stream.iterate((Throwable) failed, Objects::nonNull, Throwable::getCause)
                .map(Throwable::toString).collect(Collectors.joining(", caused by "));
            say("failed", ", \"error\": " + quoted(causes)
                + ", \"log\": " + quoted(String.join("\n", log)));
        }
    }

    static void keepLog() {
        var root = Logger.getLogger("");
        for (var handler : root.getHandlers()) {
            root.removeHandler(handler);
        }
        root.addHandler(new Handler() {
            @Override
            public void publish(LogRecord record) {
                if (record.getLevel().intValue() >= Level.WARNING.intValue()) {
                    log.add(record.getMessage());
                }
            }

            @Override
            public void flush() {}

            @Override
            public void close() {}
        });
    }

    public static void main(String[] args) {
        keepLog();
        OBJECT.matcher(args[0]).results().forEach(object -> {
            var settings = new HashMap<String, String>();
            MEMBER.matcher(object.group()).results()
                .forEach(member -> settings.put(member.group(1), member.group(2)));
            new Secured(settings).run();
        });
        System.exit(0);
    }
}
