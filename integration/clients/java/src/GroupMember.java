import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** One member of a group: BOOTSTRAP NAME PROTOCOL. See groupMember in consumer_members_test.go. */
public class GroupMember implements ConsumerRebalanceListener {
  public static void main(String[] args) throws IOException {
    String name = args[1];
    boolean classic = !args[2].equals("consumer");
    Properties config = new Properties();
    config.put("bootstrap.servers", args[0]);
    config.put("group.id", name);
    config.put("auto.offset.reset", "earliest");
    config.put("auto.commit.interval.ms", "300");
    config.put("group.protocol", classic ? "classic" : "consumer");
    if (classic) {
      config.put("heartbeat.interval.ms", "200");
      config.put("partition.assignment.strategy", (args[2].equals("range") ? RangeAssignor.class : CooperativeStickyAssignor.class).getName());
    }
    try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      if (classic) {
        consumer.subscribe(List.of(name), new GroupMember());
      } else {
        consumer.subscribe(new SubscriptionPattern(name + ".*"), new GroupMember());
      }
      while (System.in.available() == 0) {
        consumer.poll(Duration.ofMillis(100)).forEach(r -> System.out.println("read " + r.partition() + " " + r.offset()));
      }
    }
  }

  @Override
  public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
    say("assigned", partitions);
  }

  @Override
  public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
    say("revoked", partitions);
  }

  @Override
  public void onPartitionsLost(Collection<TopicPartition> partitions) {
    say("lost", partitions);
  }

  private static void say(String what, Collection<TopicPartition> partitions) {
    partitions.forEach(p -> System.out.println(what + " " + p.partition() + " 0"));
  }
}
