import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Behaves as hanging.py does. The arguments are the topic, which is also the group, the brokers and the acquire mode. */
public class Hanging {
  public static void main(String[] args) throws InterruptedException {
    Map<String, Object> config = Map.of(
        "group.id", args[0], "bootstrap.servers", args[1], "max.poll.records", 1, "share.acquire.mode", args[2]);
    try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(args[0]));
      while (true) {
        for (var record : consumer.poll(Duration.ofMillis(200))) {
          String job = record.value() + ":" + record.deliveryCount().orElseThrow();
          System.out.println(job);
          if (job.equals("hangs:1")) {
            Thread.sleep(600_000);
          }
        }
      }
    }
  }
}
