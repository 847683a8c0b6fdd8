import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Produced;

/**
 * The clients of a team that migrates to another cluster: producers, an exactly-once Kafka Streams application, and a
 * consumer group that reads its results. Each input line is a bootstrap address: all clients connect to it, do one round of
 * work and stop. The argument is a directory for Streams state, none of which is reused between rounds.
 */
public class MigratingClients {
  static final List<String> WORDS = List.of("tea", "milk", "sugar");
  static final int LINES = 20;

  public static void main(String[] args) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    int round = 0;
    for (String address; (address = input.readLine()) != null; round++) {
      if (round == 0) {
        try (Admin admin = Admin.create(options(address))) {
          admin.createTopics(List.of(new NewTopic("lines", 2, (short) 1), new NewTopic("counts", 2, (short) 1))).all().get();
        }
      }
      write(address);
      try (KafkaStreams streams = count(address, args[0] + "/" + round)) {
        streams.start();
        String counts = read(address);
        streams.close();
        System.out.println("counts " + counts);
      }
    }
  }

  /** Writes half of the lines idempotently, half in a committed transaction, and as many again in an aborted one. */
  static void write(String address) {
    Properties options = options(address, "compression.type", "zstd");
    try (var producer = new KafkaProducer<>(options, new StringSerializer(), new StringSerializer())) {
      send(producer);
    }
    options = options(address, "transactional.id", "writer", "compression.type", "lz4");
    try (var producer = new KafkaProducer<>(options, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      producer.beginTransaction();
      send(producer);
      producer.abortTransaction();
      producer.beginTransaction();
      send(producer);
      producer.commitTransaction();
    }
  }

  static void send(KafkaProducer<String, String> producer) {
    for (int line = 0; line < LINES / 2; line++)
      producer.send(new ProducerRecord<>("lines", line % 2, null, String.join(" ", WORDS)));
    producer.flush();
  }

  static KafkaStreams count(String address, String state) {
    StreamsBuilder builder = new StreamsBuilder();
    builder
      .stream("lines", Consumed.with(Serdes.String(), Serdes.String()))
      .flatMapValues(line -> List.of(line.split(" ")))
      .groupBy((key, word) -> word, Grouped.with(Serdes.String(), Serdes.String()))
      .count()
      .toStream()
      .mapValues(String::valueOf)
      .to("counts", Produced.with(Serdes.String(), Serdes.String()));
    return new KafkaStreams(builder.build(), options(
      address, "application.id", "word-count", "state.dir", state, "processing.guarantee", "exactly_once_v2",
      "statestore.cache.max.bytes", "0", "session.timeout.ms", "6000"));
  }

  /** Consumes one round's worth of counts from the group's committed offsets, and commits. */
  static String read(String address) {
    Properties options = options(address, "group.id", "readers", "isolation.level", "read_committed", "auto.offset.reset", "earliest");
    Map<String, List<String>> counts = new TreeMap<>();
    try (var consumer = new KafkaConsumer<>(options, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("counts"));
      for (int left = LINES * WORDS.size(); left > 0; ) {
        for (var record : consumer.poll(Duration.ofMillis(200))) {
          counts.computeIfAbsent(record.key(), word -> new ArrayList<>()).add(record.value());
          left--;
        }
      }
      consumer.commitSync();
    }
    return counts.toString();
  }

  static Properties options(String address, String... more) {
    Properties options = new Properties();
    options.put("bootstrap.servers", address);
    for (int at = 0; at < more.length; at += 2) options.put(more[at], more[at + 1]);
    return options;
  }
}
