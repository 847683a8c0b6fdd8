import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * The Kafka side of the `queues` suite, with the same loop as load/queue.ts. It runs the share consumers of a new group,
 * one per thread, with default settings and no work per record. It prints the records per second over the last two
 * thirds of the records.
 */
public class ShareWorkers {
  public static void main(String[] args) throws Exception {
    String bootstrap = args[0];
    String topic = args[1];
    int workerCount = Integer.parseInt(args[2]);
    long recordCount = Long.parseLong(args[3]);
    long warmUpCount = recordCount / 3;
    String group = "workers-" + ProcessHandle.current().pid();
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
      var change = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
      admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), List.of(change))).all().get();
    }
    Map<String, Object> options = Map.of("bootstrap.servers", bootstrap, "group.id", group);
    AtomicLong count = new AtomicLong(), fromNanos = new AtomicLong(), toNanos = new AtomicLong();
    List<Thread> threads = new ArrayList<>();
    for (int index = 0; index < workerCount; index++) {
      threads.add(new Thread(() -> {
        try (var consumer = new KafkaShareConsumer<>(options, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
          consumer.subscribe(List.of(topic));
          while (count.get() < recordCount) {
            for (var record : consumer.poll(Duration.ofMillis(500))) {
              if (record.value().length == 0) throw new IllegalStateException("an empty record");
              long now = count.incrementAndGet();
              if (now == warmUpCount) fromNanos.set(System.nanoTime());
              if (now == recordCount) toNanos.set(System.nanoTime());
            }
          }
        }
      }));
    }
    threads.forEach(Thread::start);
    for (Thread thread : threads) thread.join();
    System.out.println((recordCount - warmUpCount) * 1e9 / (toNanos.get() - fromNanos.get()));
  }
}
