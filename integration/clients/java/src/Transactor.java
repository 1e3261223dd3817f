import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A transactor (see transactors_test.go) for every kafka-clients from 2.8 on: PROPERTIES BOOTSTRAP ID. */
public final class Transactor {
  private final Properties common = new Properties();
  private final Map<String, KafkaProducer<String, String>> producers = new HashMap<>();
  private final String id;

  private Transactor(String properties, String bootstrap, String id) throws Exception {
    this.id = id;
    common.load(new StringReader(properties));
    common.put("bootstrap.servers", bootstrap);
  }

  public static void main(String[] args) throws Exception {
    Transactor transactor = new Transactor(args[0], args[1], args[2]);
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = commands.readLine()) != null; ) {
      try {
        System.out.println("ok " + transactor.obey(line.split(" ")));
      } catch (Exception e) {
        System.out.println("error " + e + ": " + e.getCause());
      }
    }
  }

  private String obey(String[] words) throws Exception {
    KafkaProducer<String, String> producer = producers.get(words[1]);
    switch (words[0]) {
      case "init" -> {
        producer = new KafkaProducer<>(with(Map.of("transactional.id", id)), new StringSerializer(), new StringSerializer());
        producers.put(words[1], producer);
        producer.initTransactions();
      }
      case "write" -> {
        producer.beginTransaction();
        for (int i = 3; i < words.length; i++) {
          producer.send(new ProducerRecord<>(words[i], words[2])).get();
        }
      }
      case "copy" -> copy(producer, words[2], words[3], Integer.parseInt(words[4]));
      case "commit" -> producer.commitTransaction();
      case "abort" -> producer.abortTransaction();
      case "read" -> {
        try (var consumer = join(id + "-reader", words[1])) {
          return String.join(" ", take(consumer, Integer.parseInt(words[2])).stream().map(ConsumerRecord::value).toList());
        }
      }
      default -> throw new IllegalArgumentException(words[0]);
    }
    return "";
  }

  private void copy(KafkaProducer<String, String> producer, String from, String to, int count) throws Exception {
    try (var consumer = join(id, from)) {
      var records = take(consumer, count);
      producer.beginTransaction();
      for (var record : records) {
        producer.send(new ProducerRecord<>(to, record.value().toUpperCase(Locale.ROOT))).get();
      }
      var next = new OffsetAndMetadata(records.get(count - 1).offset() + 1);
      producer.sendOffsetsToTransaction(Map.of(new TopicPartition(from, 0), next), consumer.groupMetadata());
    }
  }

  private KafkaConsumer<String, String> join(String group, String topic) {
    Properties config = with(Map.of("group.id", group, "isolation.level", "read_committed", "auto.offset.reset", "earliest",
        "enable.auto.commit", "false", "fetch.max.wait.ms", "50"));
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    return consumer;
  }

  private static List<ConsumerRecord<String, String>> take(KafkaConsumer<String, String> consumer, int count) {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    while (records.size() < count) {
      consumer.poll(Duration.ofMillis(100)).forEach(records::add);
    }
    return records.subList(0, count);
  }

  private Properties with(Map<String, String> more) {
    Properties config = new Properties();
    config.putAll(common);
    config.putAll(more);
    return config;
  }
}
