import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/** Kafka Streams counts the words of the topic "lines" into "counts", exactly once: BOOTSTRAP STATE-DIR. */
public final class WordCount {
  public static void main(String[] args) {
    Properties config = new Properties();
    config.put("application.id", "word-count");
    config.put("bootstrap.servers", args[0]);
    config.put("state.dir", args[1]);
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);
    config.put("statestore.cache.max.bytes", "0"); // every count is written, so that one too many shows
    config.put("commit.interval.ms", "1000"); // a kill finds a transaction open
    config.put("session.timeout.ms", "6000");
    config.put("heartbeat.interval.ms", "1000");

    StreamsBuilder builder = new StreamsBuilder();
    builder
        .<String, String>stream("lines")
        .flatMapValues(line -> List.of(line.split("\\s+")))
        .filter((key, word) -> !word.isEmpty())
        .groupBy((key, word) -> word)
        .count(Materialized.as(Stores.inMemoryKeyValueStore("counted")))
        .toStream()
        .mapValues((word, count) -> word + " " + count)
        .to("counts");
    new KafkaStreams(builder.build(), config).start();
  }
}
