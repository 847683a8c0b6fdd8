import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Prints the offsets of partition 0 of a topic until it is killed. A new record with the key "rewind" makes it seek to
 * offset 0. Arguments: bootstrap servers, topic, rack.
 */
public class RackConsumer {
  public static void main(String[] args) {
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", args[0],
        "client.rack", args[2],
        "isolation.level", "read_committed",
        "auto.offset.reset", "none");
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      var partition = new TopicPartition(args[1], 0);
      consumer.assign(List.of(partition));
      consumer.seek(partition, 0);
      long rewoundAt = -1;
      while (true) {
        for (var record : consumer.poll(Duration.ofMillis(200))) {
          System.out.println(record.offset());
          if (!"rewind".equals(record.key()) || record.offset() <= rewoundAt) continue;
          rewoundAt = record.offset();
          consumer.seek(partition, 0);
        }
      }
    }
  }
}
