import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;

/** Ships each order that is paid within a day. The argument is a folder for its state. */
public class Shipping {
    public static void main(String[] args) {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "error");
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> orders = builder.stream("ordered");
        KStream<String, String> payments = builder.stream("paid");
        JoinWindows day = JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofDays(1));
        orders.join(payments, (item, way) -> item + ", paid by " + way, day).to("shipped");

        Properties config = new Properties();
        config.put("bootstrap.servers", "127.0.0.1:9092");
        config.put("application.id", "shipping");
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("state.dir", args[0]);
        config.put("session.timeout.ms", 6000); // the group waits so long for a process that was killed
        config.put("heartbeat.interval.ms", 1000);
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);

        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}
