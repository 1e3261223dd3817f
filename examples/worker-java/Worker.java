import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A queue's worker. Start any number of them: they share the jobs. */
public final class Worker {
  public static void main(String[] args) {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers", "127.0.0.1:9092",
            "group.id", "java-workers",
            "share.acknowledgement.mode", "explicit",
            // It takes no more jobs than it can finish before their locks expire.
            "share.acquire.mode", "record_limit",
            "max.poll.records", 10);
    try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("java-jobs"));
      while (true) {
        for (var job : consumer.poll(Duration.ofSeconds(1))) {
          try {
            resize(job.value());
            consumer.acknowledge(job, AcknowledgeType.ACCEPT);
          } catch (IllegalArgumentException e) {
            consumer.acknowledge(job, AcknowledgeType.REJECT); // a retry cannot help
          } catch (IOException e) {
            consumer.acknowledge(job, AcknowledgeType.RELEASE); // it is delivered again after the backoff
          }
        }
        consumer.commitSync().forEach((partition, failure) -> failure.ifPresent(e -> System.err.println("some jobs may run again: " + e)));
      }
    }
  }

  /** Stands for your job, which must be safe to run twice. */
  private static void resize(String file) throws IOException {
    if (file == null || !file.endsWith(".png")) {
      throw new IllegalArgumentException("the file is not an image");
    }
    if (file.equals("locked.png")) {
      throw new IOException("the file is locked");
    }
    System.out.println("resized " + file);
  }
}
