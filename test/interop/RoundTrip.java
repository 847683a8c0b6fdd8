import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes three records to the topic "orders", then reads four in a group, prints them and commits. Argument: bootstrap
 * servers.
 */
public class RoundTrip {
  public static void main(String[] args) throws Exception {
    Map<String, Object> settings =
        Map.of("bootstrap.servers", args[0], "group.id", "java", "auto.offset.reset", "earliest");
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      for (int partition = 0; partition < 3; partition++)
        producer.send(new ProducerRecord<>("orders", partition, "key", "java")).get();
      consumer.subscribe(List.of("orders"));
      for (int count = 0; count < 4; ) {
        for (var record : consumer.poll(Duration.ofMillis(200))) {
          System.out.println(record.partition() + "@" + record.offset() + " " + record.value());
          count++;
        }
      }
      consumer.commitSync();
    }
  }
}
