import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.state.BuiltInDslStoreSuppliers;

/**
 * The Kafka Streams side of the `streams` suite, with the same topologies as load/streams.ts. It reads the topic `lines`
 * from its beginning and prints the lines per second, measured from the first to the last record that reaches the
 * stateful operator.
 *
 * `count-changes` emits every update of a count, as `sluice/streams` does. By default, Kafka Streams caches updates
 * until it commits, and emits only the last one for each word.
 */
public class Streams {
  public static void main(String[] args) {
    String work = args[1];
    long lineCount = Long.parseLong(args[2]);
    long total = work.startsWith("count") ? 8 * lineCount : lineCount;
    AtomicLong count = new AtomicLong();
    AtomicLong startedAt = new AtomicLong();
    StreamsBuilder builder = new StreamsBuilder();
    KStream<String, String> lines = builder.stream("lines");
    Runnable probe = () -> {
      long now = count.incrementAndGet();
      if (now == 1) startedAt.set(System.nanoTime());
      if (now < total) return;
      System.out.println(1e9 * lineCount / (System.nanoTime() - startedAt.get()));
      System.out.flush();
      Runtime.getRuntime().halt(0);
    };
    switch (work) {
      case "count", "count-changes" ->
        lines
          .flatMapValues(line -> List.of(line.split(" ")))
          .selectKey((key, word) -> word)
          .repartition(Repartitioned.as("words"))
          .peek((key, word) -> probe.run())
          .groupByKey()
          .count()
          .toStream()
          .to("results", Produced.valueSerde(Serdes.Long()));
      case "window" ->
        lines
          .peek((key, line) -> probe.run())
          .groupByKey()
          .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofMinutes(1)))
          .aggregate(() -> 0L, (key, line, sum) -> sum + line.length(), Materialized.with(Serdes.String(), Serdes.Long()))
          .toStream()
          .selectKey((window, sum) -> window.key())
          .to("results", Produced.with(Serdes.String(), Serdes.Long()));
      case "join" ->
        lines
          .peek((key, line) -> probe.run())
          .join(builder.table("names", Consumed.with(Serdes.String(), Serdes.String())), (line, name) -> name + ": " + line)
          .to("results");
      default -> throw new IllegalArgumentException(work);
    }
    Properties options = new Properties();
    options.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, args[0]);
    options.put(StreamsConfig.APPLICATION_ID_CONFIG, args[3]);
    options.put(StreamsConfig.STATE_DIR_CONFIG, args[4]);
    options.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.String().getClass());
    options.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.String().getClass());
    options.put(StreamsConfig.DSL_STORE_SUPPLIERS_CLASS_CONFIG, BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class);
    options.put("auto.offset.reset", "earliest");
    if (work.equals("count-changes")) options.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
    new KafkaStreams(builder.build(), options).start();
  }
}
