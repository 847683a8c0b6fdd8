import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/**
 * Repartitions the orders and keeps a running total per customer in RocksDB, on two threads. One thread fails once and
 * is replaced, which aborts its transaction, rebalances the group and restores state from the changelog. Arguments: the
 * bootstrap servers, a directory and the group protocol.
 */
public class StreamsTotals {
  static final AtomicBoolean hasFailed = new AtomicBoolean();

  public static void main(String[] args) {
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream("orders")
      .groupBy((customer, order) -> customer.toUpperCase())
      .aggregate(() -> "0 0", (customer, order, before) -> add(Long.parseLong(order), before))
      .toStream()
      .to("totals");
    KafkaStreams streams = new KafkaStreams(builder.build(), new StreamsConfig(Map.of(
      "bootstrap.servers", args[0],
      "state.dir", args[1] + "/state",
      "group.protocol", args[2],
      "application.id", "totals",
      "processing.guarantee", "exactly_once_v2",
      "num.stream.threads", 2,
      "default.key.serde", Serdes.StringSerde.class,
      "default.value.serde", Serdes.StringSerde.class,
      // Emit every update of a total, so that the test can detect a skipped or repeated one.
      "statestore.cache.max.bytes", 0)));
    streams.setUncaughtExceptionHandler(error -> {
      if (error.getCause() instanceof InjectedFailure) return StreamThreadExceptionResponse.REPLACE_THREAD;
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
      return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    streams.start();
  }

  static String add(long order, String before) {
    if (order == 150 && !hasFailed.getAndSet(true)) {
      System.out.println("failing at order " + order);
      throw new InjectedFailure();
    }
    return order + " " + (Long.parseLong(before.split(" ")[1]) + order);
  }

  static class InjectedFailure extends RuntimeException {}
}
