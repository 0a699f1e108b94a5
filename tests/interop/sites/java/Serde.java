import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.FileInputStream;
import java.net.URI;
import java.net.http.*;
import java.nio.ByteBuffer;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.apache.avro.Schema;
import org.apache.avro.generic.*;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;

/**
 * Avro with a schema id in front. It sends the same two requests as Confluent's serializer, which
 * Maven Central does not have. It never repeats one, so any error of the registry fails the case.
 */
class Serde {
    static final ObjectMapper JSON = new ObjectMapper();
    final String url;
    final String authorization;
    final HttpClient http;
    final Map<String, Integer> ids = new ConcurrentHashMap<>();
    final Map<Integer, Schema> schemas = new ConcurrentHashMap<>();

    Serde(String url, Properties settings) throws Exception {
        this.url = url;
        byte[] login = settings.getProperty("basic.auth.user.info").getBytes();
        authorization = "Basic " + Base64.getEncoder().encodeToString(login);
        http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY)
                .sslContext(trusting(settings.getProperty("ssl.truststore.location"))).build();
    }

    byte[] encode(String topic, GenericRecord value) throws Exception {
        Schema schema = value.getSchema();
        String key = topic + " " + schema;
        if (!ids.containsKey(key)) {
            String body = JSON.writeValueAsString(Map.of("schema", schema.toString()));
            var request = request("/subjects/" + topic + "-value/versions").POST(HttpRequest.BodyPublishers.ofString(body));
            ids.put(key, send(request).get("id").asInt());
        }
        var bytes = new ByteArrayOutputStream();
        bytes.write(ByteBuffer.allocate(5).put((byte) 0).putInt(ids.get(key)).array());
        new GenericDatumWriter<>(schema).write(value, EncoderFactory.get().directBinaryEncoder(bytes, null));
        return bytes.toByteArray();
    }

    GenericRecord decode(byte[] bytes) throws Exception {
        int id = ByteBuffer.wrap(bytes).getInt(1);
        if (!schemas.containsKey(id)) {
            schemas.put(id, new Schema.Parser().parse(send(request("/schemas/ids/" + id)).get("schema").asText()));
        }
        var decoder = DecoderFactory.get().binaryDecoder(bytes, 5, bytes.length - 5, null);
        return new GenericDatumReader<GenericRecord>(schemas.get(id)).read(null, decoder);
    }

    HttpRequest.Builder request(String path) {
        return HttpRequest.newBuilder(URI.create(url + path)).timeout(Duration.ofSeconds(30))
                .header("Authorization", authorization).header("Content-Type", "application/vnd.schemaregistry.v1+json");
    }

    JsonNode send(HttpRequest.Builder request) throws Exception {
        var response = http.send(request.build(), HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) throw new IllegalStateException(response.uri() + ": " + response.body());
        return JSON.readTree(response.body());
    }

    static SSLContext trusting(String file) throws Exception {
        var store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null, null);
        try (var pem = new FileInputStream(file)) {
            for (var authority : CertificateFactory.getInstance("X.509").generateCertificates(pem)) {
                store.setCertificateEntry("ca-" + store.size(), authority);
            }
        }
        var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        trust.init(store);
        var context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        return context;
    }
}
