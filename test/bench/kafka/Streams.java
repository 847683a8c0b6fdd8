import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.state.BuiltInDslStoreSuppliers;

/**
 * The Kafka Streams side of the `streams` suite, with the same topologies, measurements and output as load/streams.ts.
 *
 * `count-changes` emits every update of a count, as `sluice/streams` does. By default, Kafka Streams caches updates
 * until it commits, and emits only the last one for each word.
 */
public class Streams {
  static final double MEASURED_SHARE = 0.9;

  record Measured(double rate, double cpuMicros, double compilerShare) {}

  public static void main(String[] args) throws Exception {
    // Log4j then logs only errors. A warning for each late record would dominate the measurement.
    System.clearProperty("log4j2.configurationFile");
    var figures = System.out;
    System.setOut(System.err);
    for (String request; (request = IO.readln()) != null; ) {
      Measured measured = measure(args, request.split(" ")[0], request.endsWith(" all"));
      String peak = Files.readAllLines(Path.of("/proc/self/status")).stream().filter(line -> line.startsWith("VmHWM")).findFirst().get();
      figures.println(measured.rate + " " + measured.cpuMicros + " " + Long.parseLong(peak.replaceAll("\\D", "")) / 1024.0 + " " + measured.compilerShare);
    }
  }

  static KStream<String, String> resultsOf(String work, StreamsBuilder builder, KStream<String, String> lines, Runnable probe) {
    return switch (work) {
      case "map" -> lines.peek((key, line) -> probe.run()).mapValues(line -> line.toUpperCase());
      case "count", "count-changes" ->
        lines
          .flatMapValues(line -> List.of(line.split(" ")))
          .selectKey((key, word) -> word)
          .repartition(Repartitioned.as("words"))
          .peek((key, word) -> probe.run())
          .groupByKey()
          .count()
          .toStream()
          .mapValues(count -> count.toString());
      case "window" ->
        lines
          .selectKey((key, line) -> line.substring(0, line.indexOf(' ')))
          .repartition(Repartitioned.as("words"))
          .peek((key, line) -> probe.run())
          .groupByKey()
          .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofSeconds(5)))
          .count()
          .toStream()
          .map((window, count) -> KeyValue.pair(window.key() + "@" + window.window().start(), count.toString()));
      case "join" ->
        lines
          .peek((key, line) -> probe.run())
          .join(builder.table("names", Consumed.with(Serdes.String(), Serdes.String())), (line, name) -> name + ": " + line);
      case "reorder" ->
        lines
          .leftJoin(
            lines.repartition(Repartitioned.as("keys")).peek((key, line) -> probe.run()).groupByKey().count(),
            (line, count) -> (count == null ? 0 : count) + ": " + line)
          .peek((key, line) -> probe.run());
      case "disk" -> lines.peek((key, line) -> probe.run()).groupByKey().count().toStream().mapValues(count -> count.toString());
      default -> throw new IllegalArgumentException(work);
    };
  }

  static long cpuNanos() {
    return ProcessHandle.current().info().totalCpuDuration().get().toNanos();
  }

  static long compilerNanos() {
    return 1_000_000 * ManagementFactory.getCompilationMXBean().getTotalCompilationTime();
  }

  static Measured measure(String[] args, String id, boolean processesAll) throws InterruptedException {
    String work = args[1];
    long lineCount = Long.parseLong(args[2]);
    long total = work.startsWith("count") ? 8 * lineCount : work.equals("reorder") ? 2 * lineCount : lineCount;
    long measuredCount = Math.round(MEASURED_SHARE * total);
    CountDownLatch done = new CountDownLatch(1);
    // Only the stream thread writes these, and the latch publishes them.
    var run = new Object() { long readCount, count, nanos, cpuNanos, compilerNanos; };
    StreamsBuilder builder = new StreamsBuilder();
    KStream<String, String> lines = builder.<String, String>stream(work.equals("disk") ? "visits" : "lines").peek((key, line) -> {
      if (++run.readCount > 1) return;
      run.cpuNanos = -cpuNanos();
      run.compilerNanos = -compilerNanos();
      run.nanos = -System.nanoTime();
    });
    resultsOf(work, builder, lines, () -> {
      if (++run.count == measuredCount) {
        run.nanos += System.nanoTime();
        run.cpuNanos += cpuNanos();
        run.compilerNanos += compilerNanos();
      }
      if (run.count == (processesAll ? total : measuredCount)) done.countDown();
    }).to(id);
    Properties options = new Properties();
    options.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, args[0]);
    options.put(StreamsConfig.APPLICATION_ID_CONFIG, id);
    options.put(StreamsConfig.STATE_DIR_CONFIG, args[3]);
    options.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.String().getClass());
    options.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.String().getClass());
    options.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
    if (!work.equals("disk"))
      options.put(StreamsConfig.DSL_STORE_SUPPLIERS_CLASS_CONFIG, BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class);
    options.put("auto.offset.reset", "earliest");
    if (work.equals("count-changes")) options.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
    try (KafkaStreams streams = new KafkaStreams(builder.build(), options)) {
      streams.start();
      done.await();
    }
    double measuredLines = MEASURED_SHARE * lineCount;
    return new Measured(1e9 * measuredLines / run.nanos, run.cpuNanos / 1e3 / measuredLines, (double) run.compilerNanos / run.cpuNanos);
  }
}
