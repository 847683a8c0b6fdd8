import java.nio.ByteBuffer;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Loads any broker with Kafka's Java client at its default settings. Each input line is one workload as KEY=VALUE words (see same-client/everyday.ts),
 * and each output line is its result as JSON. A key with a dot is a producer setting, or a topic config after "topic:". With readers, latency is from send to receipt.
 */
public class Workload {
  static Map<String, String> options;
  static final int[] micros = new int[20_000_000];
  static final AtomicInteger timed = new AtomicInteger();
  static final AtomicReference<Throwable> failure = new AtomicReference<>();
  static final byte[] text = jsonLikeText();

  public static void main(String[] args) {
    for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
      options = new HashMap<>();
      for (String word : in.nextLine().trim().split(" +")) options.put(word.split("=")[0], word.split("=")[1]);
      timed.set(0);
      failure.set(null);
      try {
        System.out.println(options.containsKey("create") ? create() : options.containsKey("replay") ? replay() : options.containsKey("backlog") ? drain() : produce());
      } catch (Throwable error) {
        System.out.println("{\"error\":\"" + error.toString().replaceAll("[\"\\\\\n]", " ") + "\"}");
      }
    }
  }

  static int number(String key, int otherwise) { return Integer.parseInt(options.getOrDefault(key, "" + otherwise)); }

  static Map<String, Object> settings() {
    Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", options.get("bootstrap"), "enable.metrics.push", false));
    if (options.containsKey("ca")) settings.putAll(Map.of("security.protocol", "SSL", "ssl.truststore.type", "PEM", "ssl.truststore.location", options.get("ca")));
    return settings;
  }

  static void time(long sinceNs) { micros[timed.getAndIncrement()] = (int) ((System.nanoTime() - sinceNs) / 1000); }

  static byte[] jsonLikeText() {
    StringBuilder all = new StringBuilder();
    for (Random random = new Random(1); all.length() < 4 << 20; )
      all.append("{\"order\":\"").append(Long.toHexString(random.nextLong())).append("\",\"status\":\"paid\",\"cents\":").append(random.nextInt(99999)).append("}");
    return all.toString().getBytes();
  }

  static double cpuSeconds() throws Exception {
    double seconds = 0;
    for (String pid : options.get("pids").split(",")) {
      String[] field = Files.readString(Path.of("/proc/" + pid + "/stat")).replaceAll(".*\\) ", "").split(" ");
      seconds += (Long.parseLong(field[11]) + Long.parseLong(field[12])) / 100.0;
    }
    return seconds;
  }

  static String report(long records, long startNs, double cpuBefore) throws Exception {
    double seconds = (System.nanoTime() - startNs) / 1e9, cpu = cpuSeconds() - cpuBefore;
    int count = timed.get();
    Arrays.sort(micros, 0, count);
    return String.format(Locale.ROOT, "{\"rate\":%.0f,\"p50\":%.1f,\"p99\":%.1f,\"cpu\":%.3f,\"records\":%d}", records / seconds, count == 0 ? 0 : micros[count / 2] / 1e3, count == 0 ? 0 : micros[(int) (count * 0.99)] / 1e3, cpu * 1e6 / records, records);
  }

  static String create() throws Exception {
    try (Admin admin = Admin.create(settings())) {
      var configs = new HashMap<>(Map.of("min.insync.replicas", "" + Math.min(2, number("replicas", 3))));
      options.forEach((key, value) -> { if (key.startsWith("topic:")) configs.put(key.substring(6), value); });
      admin.createTopics(List.of(new NewTopic(options.get("topic"), number("partitions", 6), (short) number("replicas", 3)).configs(configs))).all().get();
    }
    // Only a leader that has created its log responds.
    for (long start = System.nanoTime(); System.nanoTime() - start < 60e9; Thread.sleep(100))
      try (var consumer = consumer()) {
        if (consumer.endOffsets(consumer.assignment()).size() == number("partitions", 6)) return "{}";
      }
    throw new TimeoutException("create");
  }

  static KafkaConsumer<byte[], byte[]> consumer() {
    var settings = settings();
    settings.put("allow.auto.create.topics", false);
    settings.put("isolation.level", options.containsKey("transaction") ? "read_committed" : "read_uncommitted");
    if (options.containsKey("replay")) settings.put("fetch.max.wait.ms", 10); // A seek waits for the fetch in flight.
    var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.assign(consumer.partitionsFor(options.get("topic")).stream().filter(info -> info.partition() < number("assigned", 1 << 30)).map(info -> new TopicPartition(info.topic(), info.partition())).toList());
    return consumer;
  }

  /** Reads the last `replay` offsets of each partition, repeatedly for `seconds`, and at least once. */
  static String replay() throws Exception {
    try (var consumer = consumer()) {
      var ends = consumer.endOffsets(consumer.assignment());
      double cpu = cpuSeconds();
      long start = System.nanoTime(), records = 0;
      while (records == 0 || System.nanoTime() - start < number("seconds", 2) * 1e9) {
        ends.forEach((partition, end) -> consumer.seek(partition, Math.max(0, end - number("replay", 0))));
        long goal = records + ends.values().stream().mapToLong(end -> Math.min(end, number("replay", 0))).sum();
        while (records < goal) {
          records += consumer.poll(Duration.ofSeconds(1)).count();
          if (System.nanoTime() - start > 60e9) throw new TimeoutException("replay");
        }
      }
      return report(records, start, cpu);
    }
  }

  /** Writes `backlog` records, and reads them until it has caught up with a live producer. The latency is that of the live producer. */
  static String drain() throws Throwable {
    String topic = options.get("topic");
    byte[] value = Arrays.copyOf(text, number("bytes", 200));
    try (var consumer = consumer(); var producer = new KafkaProducer<>(settings(), new ByteArraySerializer(), new ByteArraySerializer())) {
      consumer.endOffsets(consumer.assignment()).forEach(consumer::seek);
      int backlog = number("backlog", 0), rate = number("rate", 1000);
      for (int i = 0; i < backlog; i++) producer.send(new ProducerRecord<>(topic, ("key-" + i).getBytes(), value), (metadata, error) -> { if (error != null) failure.set(error); });
      producer.flush();
      double cpu = cpuSeconds();
      long start = System.nanoTime(), records = 0;
      AtomicBoolean finished = new AtomicBoolean();
      Thread live = new Thread(() -> {
        for (long sent = 0; !finished.get(); sent++) {
          long due = start + sent * 1_000_000_000L / rate;
          if (due > System.nanoTime()) LockSupport.parkNanos(Math.max(1_000_000, due - System.nanoTime()));
          producer.send(new ProducerRecord<>(topic, ("key-" + sent).getBytes(), value), (metadata, error) -> {
            if (error != null) failure.set(error);
            time(due);
          });
        }
      });
      live.start();
      try {
        // Caught up means less than 100 ms behind.
        while (records < backlog + Math.max(0, timed.get() - rate / 10) && failure.get() == null) {
          records += consumer.poll(Duration.ofMillis(100)).count();
          if (System.nanoTime() - start > 90e9) throw new TimeoutException("drain");
        }
      } finally {
        finished.set(true);
        live.join();
      }
      producer.flush();
      if (failure.get() != null) throw failure.get();
      return report(records, start, cpu);
    }
  }

  static String produce() throws Throwable {
    String topic = options.get("topic");
    int rate = number("rate", 0), bytes = number("bytes", 200), readers = number("readers", 0), transaction = number("transaction", 0), keys = number("keys", 1_000_000);
    int count = number("count", 0), seconds = number("seconds", 3);
    String everyTenth = options.getOrDefault("tenth", topic);
    List<KafkaProducer<byte[], byte[]>> producers = new ArrayList<>();
    for (int i = 0; i < number("producers", 1); i++) {
      var settings = settings();
      options.forEach((key, value) -> { if (key.contains(".") && !key.startsWith("topic:")) settings.put(key, value); });
      if (transaction > 0) settings.put("transactional.id", topic + i);
      var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
      if (transaction > 0) producer.initTransactions();
      else for (int partition = 0; partition < Math.min(6, number("partitions", 6)); partition++) producer.send(new ProducerRecord<>(topic, partition, new byte[1], new byte[8]));
      producer.flush();
      producers.add(producer);
    }
    AtomicBoolean finished = new AtomicBoolean();
    List<Thread> threads = new ArrayList<>();
    for (int i = 0; i < readers; i++) {
      var consumer = consumer();
      consumer.endOffsets(consumer.assignment()).forEach(consumer::seek);
      threads.add(new Thread(() -> {
        try (consumer) {
          while (!finished.get()) for (var record : consumer.poll(Duration.ofMillis(100))) time(ByteBuffer.wrap(record.value()).getLong());
        } catch (Throwable error) { failure.set(error); }
      }));
      threads.get(i).start();
    }
    Thread.sleep(readers > 0 ? 600 : 100);
    Random random = new Random();
    double cpu = cpuSeconds();
    long start = System.nanoTime(), sent = 0;
    try {
      for (; ; sent++) {
        long due = rate == 0 ? System.nanoTime() : start + sent * 1_000_000_000L / rate;
        if ((count > 0 ? sent >= count : due - start > seconds * 1e9) && (transaction == 0 || sent % transaction == 0)) break;
        if (due > System.nanoTime()) LockSupport.parkNanos(Math.max(1_000_000, due - System.nanoTime()));
        var producer = producers.get((int) (sent / Math.max(1, transaction) % producers.size()));
        int from = random.nextInt(2 << 20);
        byte[] value = ByteBuffer.wrap(Arrays.copyOfRange(text, from, from + bytes)).putLong(due).array();
        if (transaction > 0 && sent % transaction == 0) producer.beginTransaction();
        var result = producer.send(new ProducerRecord<>(sent % 10 == 0 ? everyTenth : topic, ("key-" + random.nextInt(keys)).getBytes(), value), (metadata, error) -> {
          if (error != null) failure.set(error);
          if (readers == 0) time(due);
        });
        if (options.containsKey("await")) result.get();
        if (transaction > 0 && (sent + 1) % transaction == 0) producer.commitTransaction();
      }
      for (var producer : producers) producer.flush();
      while (timed.get() < sent * readers && failure.get() == null) {
        if (System.nanoTime() - start > 90e9) throw new TimeoutException("readers got " + timed.get() + " of " + sent * readers);
        Thread.sleep(2);
      }
      if (failure.get() != null) throw failure.get();
      return report(sent, start, cpu);
    } finally {
      finished.set(true);
      for (var thread : threads) thread.join();
      for (var producer : producers) producer.close();
    }
  }
}
