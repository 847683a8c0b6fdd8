import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The Kafka side of the `transactions` suite, with the same loop as load/chunks.ts. Each producer writes a chunk of
 * records, commits it as a transaction or flushes it, and repeats. It prints the records per second after the warm-up.
 */
public class Transactions {
  public static void main(String[] args) throws Exception {
    String bootstrap = args[0];
    String topic = args[1];
    boolean isTransactional = args[2].equals("transaction");
    int producerCount = Integer.parseInt(args[3]);
    int chunkCount = Integer.parseInt(args[4]);
    byte[] value = new byte[Integer.parseInt(args[5])];
    long warmUpNanos = (long) (1e9 * Double.parseDouble(args[6]));
    long nanos = (long) (1e9 * Double.parseDouble(args[7]));
    List<KafkaProducer<byte[], byte[]>> producers = new ArrayList<>();
    for (int index = 0; index < producerCount; index++) {
      Properties options = new Properties();
      options.put("bootstrap.servers", bootstrap);
      options.put("key.serializer", ByteArraySerializer.class);
      options.put("value.serializer", ByteArraySerializer.class);
      if (isTransactional) options.put("transactional.id", topic + "-" + index);
      KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(options);
      if (isTransactional) producer.initTransactions();
      producers.add(producer);
    }
    AtomicLong count = new AtomicLong();
    long beginsAt = System.nanoTime() + warmUpNanos;
    List<Thread> threads = new ArrayList<>();
    for (KafkaProducer<byte[], byte[]> producer : producers) {
      Thread thread = new Thread(() -> {
        while (System.nanoTime() < beginsAt + nanos) {
          if (isTransactional) producer.beginTransaction();
          for (int index = 0; index < chunkCount; index++) producer.send(new ProducerRecord<>(topic, value));
          if (isTransactional) producer.commitTransaction();
          else producer.flush();
          long now = System.nanoTime();
          if (now >= beginsAt && now < beginsAt + nanos) count.addAndGet(chunkCount);
        }
      });
      thread.start();
      threads.add(thread);
    }
    for (Thread thread : threads) thread.join();
    for (KafkaProducer<byte[], byte[]> producer : producers) producer.close();
    System.out.println(1e9 * count.get() / nanos);
  }
}
