import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.internals.Exit;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.*;
import org.apache.kafka.tools.ConfigCommand;

/**
 * Two instances of a Kafka Streams application count words, using the streams rebalance protocol (KIP-1071). While they
 * run, kafka-configs gives the group a standby replica. Then one leaves, and the other takes over its tasks. Prints the
 * task count of each. Argument: the bootstrap servers. The topics lines and counts must exist.
 */
public class StreamsWordCount {
    static final int WORDS = 20;
    static final Map<String, Long> counts = new ConcurrentHashMap<>();

    public static void main(String[] args) throws Exception {
        configure(args[0], "streams.initial.rebalance.delay.ms=2000,streams.assignment.interval.ms=500,streams.heartbeat.interval.ms=500");
        KafkaStreams one = start(args[0], "one"), two = start(args[0], "two");
        Thread reader = new Thread(() -> read(args[0]));
        reader.setDaemon(true);
        reader.start();
        await(() -> tasksOf(one) == 4 && tasksOf(two) == 4);
        write(args[0]);
        await(() -> areAll(1));
        System.out.println("one " + tasksOf(one) + ", two " + tasksOf(two));
        System.out.println("standbys: one " + standbysOf(one) + ", two " + standbysOf(two));
        configure(args[0], "streams.num.standby.replicas=1");
        await(() -> standbysOf(one) == 2 && standbysOf(two) == 2 && standbyWordsOf(one) + standbyWordsOf(two) == WORDS);
        System.out.println("standbys: one " + standbysOf(one) + ", two " + standbysOf(two));
        two.close(Duration.ofSeconds(10));
        write(args[0]);
        await(() -> areAll(2));
        System.out.println("one " + tasksOf(one));
        System.exit(0);
    }

    static KafkaStreams start(String bootstrap, String name) {
        Properties config = new Properties();
        config.putAll(Map.of("application.id", "java-words", "bootstrap.servers", bootstrap, "group.protocol", "streams",
            "client.id", name, "commit.interval.ms", 200, "statestore.cache.max.bytes", 0,
            "state.dir", System.getProperty("java.io.tmpdir") + "/java-words-" + ProcessHandle.current().pid() + name));
        Serde<String> text = Serdes.String();
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("lines", Consumed.with(text, text)).groupBy((key, word) -> word, Grouped.with(text, text))
            .count(Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("words")).withKeySerde(text))
            .toStream().to("counts", Produced.with(text, Serdes.Long()));
        KafkaStreams app = new KafkaStreams(builder.build(), config);
        app.start();
        return app;
    }

    static int tasksOf(KafkaStreams app) {
        return app.metadataForLocalThreads().stream().mapToInt(thread -> thread.activeTasks().size()).sum();
    }

    static int standbysOf(KafkaStreams app) {
        return app.metadataForLocalThreads().stream().mapToInt(thread -> thread.standbyTasks().size()).sum();
    }

    /** Counts the entries that the instance's standby stores have replicated. */
    static long standbyWordsOf(KafkaStreams app) {
        var query = StoreQueryParameters.fromNameAndType("words", QueryableStoreTypes.keyValueStore()).enableStaleStores();
        try {
            return app.metadataForLocalThreads().stream().flatMap(thread -> thread.standbyTasks().stream())
                .mapToLong(task -> app.store(query.withPartition(task.taskId().partition())).approximateNumEntries()).sum();
        } catch (InvalidStateStoreException notReady) {
            return 0;
        }
    }

    /** Runs kafka-configs, which may end the JVM only if it fails. */
    static void configure(String bootstrap, String configs) {
        Exit.setExitProcedure((status, _) -> {
            if (status != 0) System.exit(status);
        });
        ConfigCommand.main(new String[] {"--bootstrap-server", bootstrap, "--alter", "--group", "java-words", "--add-config", configs});
    }

    static void write(String bootstrap) {
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < WORDS; i++) producer.send(new ProducerRecord<>("lines", "key" + i, "word" + i));
        }
    }

    static void read(String bootstrap) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", "java-reader", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new LongDeserializer())) {
            consumer.subscribe(List.of("counts"));
            while (true) for (var record : consumer.poll(Duration.ofMillis(200))) counts.put(record.key(), record.value());
        }
    }

    static boolean areAll(long count) {
        return counts.size() == WORDS && counts.values().stream().allMatch(each -> each == count);
    }

    static void await(Callable<Boolean> condition) throws Exception {
        for (long end = System.currentTimeMillis() + 90_000; !condition.call(); Thread.sleep(100)) {
            if (System.currentTimeMillis() < end) continue;
            System.out.println("timed out; counts: " + counts);
            System.exit(1);
        }
    }
}
