import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SerializationSchema;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.*;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Keeps a running total per customer in keyed state, and writes it through two exactly-once sinks. The job fails once,
 * so that it restores a checkpoint and recovers its transactions. Arguments: the bootstrap servers and a directory.
 */
public class FlinkTotals {
  static final AtomicBoolean hasFailed = new AtomicBoolean();

  public static void main(String[] args) throws Exception {
    Configuration config = Configuration.fromMap(Map.of(
      "execution.checkpointing.interval", "1 s",
      "execution.checkpointing.dir", "file://" + args[1] + "/checkpoints",
      "restart-strategy.type", "fixed-delay",
      "restart-strategy.fixed-delay.attempts", "10",
      "rest.bind-port", "0"));
    for (String key : new String[] {"jobmanager.bind-host", "jobmanager.rpc.address", "taskmanager.bind-host",
        "taskmanager.host", "rest.bind-address", "rest.address"})
      config.setString(key, "127.0.0.1");
    StreamExecutionEnvironment environment = StreamExecutionEnvironment.createLocalEnvironment(2, config);

    KafkaSource<String> source = KafkaSource.<String>builder()
      .setBootstrapServers(args[0])
      .setTopics("orders")
      .setGroupId("totals")
      .setStartingOffsets(OffsetsInitializer.earliest())
      .setValueOnlyDeserializer(new SimpleStringSchema())
      .build();
    // A pair is an order and a total.
    DataStream<Tuple2<Long, Long>> totals = environment
      .fromSource(source, WatermarkStrategy.noWatermarks(), "orders")
      .map(FlinkTotals::parse, Types.TUPLE(Types.LONG, Types.LONG))
      .keyBy(FlinkTotals::customerOf, Types.STRING)
      .reduce((before, next) -> Tuple2.of(next.f0, before.f1 + next.f1));
    totals.sinkTo(sink(args[0], "totals-incrementing", TransactionNamingStrategy.INCREMENTING));
    totals.sinkTo(sink(args[0], "totals-pooling", TransactionNamingStrategy.POOLING));
    environment.execute();
  }

  static Tuple2<Long, Long> parse(String value) {
    long order = Long.parseLong(value);
    if (order == 150 && !hasFailed.getAndSet(true)) {
      System.out.println("failing at order " + order);
      throw new IllegalStateException("injected failure");
    }
    return Tuple2.of(order, order);
  }

  static String customerOf(Tuple2<Long, Long> pair) {
    return "customer-" + pair.f0 % 10;
  }

  static KafkaSink<Tuple2<Long, Long>> sink(String bootstrap, String topic, TransactionNamingStrategy naming) {
    return KafkaSink.<Tuple2<Long, Long>>builder()
      .setBootstrapServers(bootstrap)
      .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
      .setTransactionalIdPrefix(topic)
      .setTransactionNamingStrategy(naming)
      // The sink's default of one hour exceeds the brokers' transaction.max.timeout.ms.
      .setProperty("transaction.timeout.ms", "900000")
      .setRecordSerializer(KafkaRecordSerializationSchema.<Tuple2<Long, Long>>builder()
        .setTopic(topic)
        .setKeySerializationSchema(new Key())
        .setValueSerializationSchema(new Value())
        .build())
      .build();
  }

  static class Key implements SerializationSchema<Tuple2<Long, Long>> {
    public byte[] serialize(Tuple2<Long, Long> pair) {
      return customerOf(pair).getBytes(StandardCharsets.UTF_8);
    }
  }

  static class Value implements SerializationSchema<Tuple2<Long, Long>> {
    public byte[] serialize(Tuple2<Long, Long> pair) {
      return (pair.f0 + " " + pair.f1).getBytes(StandardCharsets.UTF_8);
    }
  }
}
