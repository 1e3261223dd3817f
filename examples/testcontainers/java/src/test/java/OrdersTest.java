import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

class OrdersTest {
    @AutoClose
    static final ChronikContainer chronik = new ChronikContainer("chronik:dev");

    @BeforeAll
    static void start() {
        chronik.start();
    }

    @Test
    void orderIsConsumedAndFound() throws Exception {
        // Confluent's serializers would register the schema and add its id. They are not on Maven Central.
        String registered = post(chronik.getSchemaRegistryUrl() + "/subjects/orders-value/versions", """
                {"schemaType": "JSON", "schema": "{\\"type\\": \\"object\\"}"}""");
        var id = Pattern.compile("\"id\":(\\d+)").matcher(registered);
        assertTrue(id.find(), registered);
        byte[] json = "{\"item\":\"blue kettle\"}".getBytes(UTF_8);
        byte[] order = ByteBuffer.allocate(5 + json.length).put((byte) 0).putInt(Integer.parseInt(id.group(1))).put(json).array();

        Map<String, Object> config = Map.of("bootstrap.servers", chronik.getBootstrapServers(),
                "group.id", "shop", "auto.offset.reset", "earliest");
        try (var admin = Admin.create(config);
                var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
                var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            admin.createTopics(List.of(new NewTopic("orders", 1, (short) 1).configs(Map.of("search.enable", "true")))).all().get();
            producer.send(new ProducerRecord<>("orders", order)).get();
            consumer.subscribe(List.of("orders"));
            assertArrayEquals(order, consumer.poll(Duration.ofSeconds(30)).iterator().next().value());
        }

        post(chronik.getUrl() + "/orders/_refresh", "");
        String found = post(chronik.getUrl() + "/orders/_search", """
                {"query": {"match": {"item": "kettle"}}}""");
        assertTrue(found.contains("blue kettle"), found);
    }

    static String post(String url, String body) throws Exception {
        var request = HttpRequest.newBuilder(URI.create(url)).header("Content-Type", "application/json")
                .timeout(Duration.ofSeconds(30)).POST(HttpRequest.BodyPublishers.ofString(body)).build();
        var response = HttpClient.newHttpClient().send(request, HttpResponse.BodyHandlers.ofString());
        assertEquals(200, response.statusCode(), response.body());
        return response.body();
    }
}
