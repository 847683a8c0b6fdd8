import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The clients of the `degraded` suite, with default settings. Each broker leads one partition and coordinates one group.
 * Six threads write or commit, one operation at a time, and print `KIND INDEX LATENCY_MS` after each success.
 */
public class Degraded {
  static final String TOPIC = "degraded";
  static final int PAUSE_MS = 50;

  public static void main(String[] args) throws Exception {
    Map<String, Object> options = Map.of("bootstrap.servers", args[0]);
    try (Admin admin = Admin.create(options)) {
      while (admin.describeCluster().nodes().get().size() < 3) Thread.sleep(100);
      var replicas = Map.of(0, List.of(1, 2, 3), 1, List.of(2, 3, 1), 2, List.of(3, 1, 2));
      admin.createTopics(List.of(new NewTopic(TOPIC, replicas).configs(Map.of("min.insync.replicas", "2")))).all().get();
      System.out.println("controller " + admin.describeMetadataQuorum().quorumInfo().get().leaderId());
    }
    for (int index = 0; index < 3; index++) {
      var producer = new KafkaProducer<>(options, new ByteArraySerializer(), new ByteArraySerializer());
      var record = new ProducerRecord<byte[], byte[]>(TOPIC, index, null, new byte[1024]);
      repeat("write " + index, () -> producer.send(record).get());
      // Consecutive group IDs belong to consecutive partitions of the offsets topic.
      Map<String, Object> group = Map.of("bootstrap.servers", args[0], "group.id", "g" + index);
      var consumer = new KafkaConsumer<>(group, new ByteArrayDeserializer(), new ByteArrayDeserializer());
      var offsets = Map.of(new TopicPartition(TOPIC, index), new OffsetAndMetadata(0));
      repeat("commit " + index, () -> {
        consumer.commitSync(offsets);
        return null;
      });
    }
  }

  static void repeat(String name, Callable<?> operation) {
    new Thread(() -> {
      for (long startedAt = 0; ; ) {
        try {
          Thread.sleep(PAUSE_MS);
          if (startedAt == 0) startedAt = System.nanoTime();
          operation.call();
          System.out.println(name + " " + (System.nanoTime() - startedAt) / 1e6);
          startedAt = 0;
        } catch (Exception failure) {
          // The operation counts until a retry succeeds.
          System.err.println(name + ": " + failure);
        }
      }
    }).start();
  }
}
