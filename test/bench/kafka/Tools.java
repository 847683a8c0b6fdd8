import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Runs Kafka's tools repeatedly in one JVM, so that the client's JIT compiler does not compete with the brokers.
 * Each input line is a thread count, a tool and its arguments, separated by tabs. Each output line has the last line that
 * each thread printed, separated by tabs.
 */
public class Tools {
  private static final ThreadLocal<ByteArrayOutputStream> printed = ThreadLocal.withInitial(ByteArrayOutputStream::new);

  public static void main(String[] none) throws Exception {
    PrintStream results = System.out;
    System.setOut(new PrintStream(new OutputStream() {
      @Override public void write(int b) { printed.get().write(b); }
    }, true));
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = commands.readLine()) != null; ) {
      String[] words = line.split("\t");
      Class<?> named = words[1].equals("TailLatency") ? TailLatency.class : Class.forName("org.apache.kafka.tools." + words[1]);
      Method tool = named.getMethod("main", String[].class);
      results.println(String.join("\t", run(Integer.parseInt(words[0]), tool, Arrays.copyOfRange(words, 2, words.length))));
    }
  }

  private static List<String> run(int threadCount, Method tool, String[] args) throws Exception {
    Callable<String> once = () -> {
      printed.remove();
      tool.invoke(null, (Object) args);
      String text = printed.get().toString().strip();
      return text.substring(text.lastIndexOf('\n') + 1);
    };
    ExecutorService threads = Executors.newFixedThreadPool(threadCount);
    try {
      List<Future<String>> running = new ArrayList<>();
      for (int i = 0; i < threadCount; i++) running.add(threads.submit(once));
      List<String> lines = new ArrayList<>();
      for (Future<String> each : running) lines.add(each.get());
      return lines;
    } finally {
      threads.shutdownNow();
    }
  }
}

/**
 * Produces at a fixed rate while a consumer group reads at the tail and commits as usual. Prints the p50 and p99, in ms,
 * from the time when a record was due until a member has it. The first fifth of the records is not measured.
 * Arguments: bootstrap, topic, record count, records per second, record bytes, then producer properties as NAME=VALUE.
 */
class TailLatency {
  private static final int MEMBER_COUNT = 2;

  public static void main(String[] args) throws Exception {
    String bootstrap = args[0], topic = args[1];
    int count = Integer.parseInt(args[2]), rate = Integer.parseInt(args[3]);
    long[] latenciesNs = new long[count];
    AtomicInteger receivedCount = new AtomicInteger();
    AtomicIntegerArray assignedCounts = new AtomicIntegerArray(MEMBER_COUNT);
    ExecutorService threads = Executors.newFixedThreadPool(MEMBER_COUNT);
    List<Future<?>> members = new ArrayList<>();
    for (int i = 0; i < MEMBER_COUNT; i++) {
      int member = i;
      members.add(threads.submit(() -> {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", topic, "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
          consumer.subscribe(List.of(topic));
          while (receivedCount.get() < count) {
            for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofMillis(100))) {
              ByteBuffer value = ByteBuffer.wrap(record.value());
              latenciesNs[value.getInt(0)] = System.nanoTime() - value.getLong(4);
              receivedCount.incrementAndGet();
            }
            assignedCounts.set(member, consumer.assignment().size());
          }
        }
      }));
    }
    for (int member = 0; member < MEMBER_COUNT; member++) while (assignedCounts.get(member) == 0) Thread.sleep(20);

    Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", bootstrap));
    for (String property : Arrays.copyOfRange(args, 5, args.length)) settings.put(property.split("=")[0], property.split("=")[1]);
    byte[] payload = new byte[Integer.parseInt(args[4])];
    new Random(1).nextBytes(payload);
    try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
      long startNs = System.nanoTime();
      for (int index = 0; index < count; index++) {
        long dueNs = startNs + index * 1_000_000_000L / rate;
        while (System.nanoTime() < dueNs) LockSupport.parkNanos(500_000);
        producer.send(new ProducerRecord<>(topic, ByteBuffer.wrap(payload.clone()).putInt(index).putLong(dueNs).array()));
      }
    }
    for (Future<?> member : members) member.get();
    threads.shutdown();
    long[] measured = Arrays.stream(latenciesNs, count / 5, count).sorted().toArray();
    System.out.println(measured[measured.length / 2] / 1e6 + " " + measured[measured.length * 99 / 100] / 1e6);
  }
}
