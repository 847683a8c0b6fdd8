import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Produced;

/**
 * The Kafka Streams word count with exactly-once semantics. Arguments: the bootstrap servers and the state directory.
 */
public class ExactlyOnceWordCount {
  public static void main(String[] args) {
    StreamsBuilder builder = new StreamsBuilder();
    KStream<String, String> lines = builder.stream("lines");
    lines
      .flatMapValues(line -> List.of(line.split(" ")))
      .groupBy((key, word) -> word)
      .count()
      .toStream()
      .to("counts", Produced.with(Serdes.String(), Serdes.Long()));
    Properties options = new Properties();
    options.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, args[0]);
    options.put(StreamsConfig.STATE_DIR_CONFIG, args[1]);
    options.put(StreamsConfig.APPLICATION_ID_CONFIG, "word-count");
    options.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
    options.put(StreamsConfig.REPLICATION_FACTOR_CONFIG, 3);
    options.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.String().getClass());
    options.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.String().getClass());
    // Emit every update of a count, so that the test can detect a skipped or repeated one.
    options.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
    options.put("auto.offset.reset", "earliest");
    options.put("session.timeout.ms", 6000);
    new KafkaStreams(builder.build(), options).start();
  }
}
