import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Runs three share consumers for each given group, on the topic of the same name, until it is killed. They release every
 * seventh record once. Each line of output is a group, an event (start, release or accept), a value and a time in ms.
 */
public class LimitedShareConsumers {
  public static void main(String[] args) {
    for (String group : List.of(args).subList(1, args.length))
      for (int index = 0; index < 3; index++) new Thread(() -> consume(args[0], group)).start();
  }

  static void consume(String bootstrap, String group) {
    Map<String, Object> options =
        Map.of("bootstrap.servers", bootstrap, "group.id", group, "share.acknowledgement.mode", "explicit");
    try (var consumer = new KafkaShareConsumer<>(options, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(group));
      while (true) {
        var records = consumer.poll(Duration.ofMillis(200));
        if (records.isEmpty()) continue;
        for (var record : records) print(group, "start", record.value());
        Thread.sleep(20);
        for (var record : records) {
          boolean fails = record.offset() % 7 == 0 && record.deliveryCount().get() == 1;
          print(group, fails ? "release" : "accept", record.value());
          consumer.acknowledge(record, fails ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
        }
      }
    } catch (Exception cause) {
      cause.printStackTrace();
      System.exit(1);
    }
  }

  static synchronized void print(String group, String event, String value) {
    System.out.println(group + " " + event + " " + value + " " + System.nanoTime() / 1_000_000);
  }
}
