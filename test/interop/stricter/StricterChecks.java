import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;

/**
 * Usage: BOOTSTRAP CONTROLLER CASE... Each case provokes one check, continues its work, and prints
 * "CASE: what the application saw".
 */
public class StricterChecks {
  interface Step { void run() throws Exception; }

  static final Duration POLL = Duration.ofMillis(100);
  static String bootstrap, controller;
  static Admin admin;
  /** The name of the case's topic, group and transactional ID. */
  final String name;
  final TopicPartition first, second;
  final KafkaProducer<String, String> producer = producer();

  StricterChecks(String name) throws Exception {
    this.name = name;
    first = new TopicPartition(name, 0);
    second = new TopicPartition(name, 1);
    create(name);
  }

  public static void main(String[] args) throws Exception {
    bootstrap = args[0];
    controller = args[1];
    admin = Admin.create(config());
    var threads = Executors.newCachedThreadPool();
    for (String name : List.of(args).subList(2, args.length))
      threads.execute(() -> {
        try {
          System.out.println(name + ": " + StricterChecks.class.getDeclaredMethod(name).invoke(new StricterChecks("java-" + name)));
        } catch (Exception cause) {
          System.out.println(name + ": cannot continue after " + root(cause));
        }
      });
    threads.shutdown();
    threads.awaitTermination(100, TimeUnit.SECONDS);
    System.exit(0);
  }

  String recreatedTopic() throws Exception {
    sendNumbers(producer);
    recreate();
    sendNumbers(producer);
    return readNumbers();
  }

  String recreatedTransactional() throws Exception {
    var writer = transactional();
    sendNumbers(writer);
    writer.commitTransaction();
    recreate();
    writer.beginTransaction();
    sendNumbers(writer);
    writer.commitTransaction();
    return readNumbers();
  }

  String formerLeader() throws Exception {
    var consumer = consumer();
    consumer.assign(List.of(first));
    receive(consumer, name);
    admin.alterPartitionReassignments(Map.of(first, Optional.of(new NewPartitionReassignment(List.of(2, 1))))).all().get();
    until(() -> {
      errorOf(() -> admin.electLeaders(ElectionType.PREFERRED, Set.of(first)).all().get());
      return admin.describeTopics(List.of(name)).allTopicNames().get().get(name).partitions().get(0).leader().id() == 2;
    });
    return errorOf(() -> receive(consumer, name));
  }

  String operatorAbort() throws Exception {
    var writer = transactional();
    sendNumbers(writer);
    var state = admin.describeProducers(List.of(first)).partitionResult(first).get().activeProducers().get(0);
    var spec = new AbortTransactionSpec(first, state.producerId(), (short) state.producerEpoch(), 0);
    admin.abortTransaction(spec).all().get();
    String error = errorOf(writer::commitTransaction);
    var next = transactional();
    sendNumbers(next);
    next.commitTransaction();
    return error + ", " + errorOf(() -> admin.abortTransaction(spec).all().get()) + ", " + readNumbers();
  }

  String emptyTransactionalId() {
    return errorOf(() -> producer("transactional.id", "").initTransactions());
  }

  String negativeOffset() throws Exception {
    var writer = transactional();
    var group = consumer().groupMetadata();
    String error = errorOf(() -> writer.sendOffsetsToTransaction(Map.of(first, new OffsetAndMetadata(-1)), group));
    writer.commitTransaction();
    return error;
  }

  String pendingOffset() throws Exception {
    var writer = transactional();
    writer.sendOffsetsToTransaction(Map.of(first, new OffsetAndMetadata(1)), consumer().groupMetadata());
    var stable = new ListConsumerGroupOffsetsOptions().requireStable(true);
    String error = errorOf(() -> admin.listConsumerGroupOffsets(name, stable).all().get());
    writer.commitTransaction();
    until(() -> admin.listConsumerGroupOffsets(name, stable).all().get().get(name).containsKey(first));
    return error;
  }

  String foreignCommit() throws Exception {
    var consumer = member("consumer");
    share(consumer, member("consumer"));
    String error = errorOf(() -> consumer.commitSync(offsetsOf(Set.of(first, second)), Duration.ofSeconds(10)));
    consumer.commitSync(offsetsOf(consumer.assignment()));
    return error;
  }

  String foreignTransactionalCommit() throws Exception {
    var consumer = member("consumer");
    share(consumer, member("consumer"));
    var writer = transactional();
    String error = errorOf(() -> writer.sendOffsetsToTransaction(offsetsOf(Set.of(first, second)), consumer.groupMetadata()));
    writer.abortTransaction();
    writer.beginTransaction();
    writer.sendOffsetsToTransaction(offsetsOf(consumer.assignment()), consumer.groupMetadata());
    writer.commitTransaction();
    return error;
  }

  String emptyGroupId() throws Exception {
    String error = errorOf(() -> admin.alterConsumerGroupOffsets("", offsetsOf(Set.of(first))).all().get());
    admin.alterConsumerGroupOffsets(name, offsetsOf(Set.of(first))).all().get();
    return error;
  }

  String joinDuringDowngrade() throws Exception {
    var leaving = member("consumer");
    var classic = member("classic");
    share(leaving, classic);
    leaving.close();
    var joining = member("consumer");
    joining.poll(Duration.ofSeconds(2)); // The classic member is not polled, so its rebalance cannot complete.
    return errorOf(() -> share(joining, classic));
  }

  String longPattern() throws Exception {
    var consumer = consumer("group.protocol", "consumer");
    consumer.subscribe(new SubscriptionPattern(name + "|x".repeat(600)));
    String error = errorOf(() -> receive(consumer, name));
    consumer.close(); // Any invalid pattern is fatal to a Java consumer.
    var next = consumer("group.protocol", "consumer");
    next.subscribe(java.util.regex.Pattern.compile(name + "|x".repeat(600)));
    receive(next, name);
    return error;
  }

  String reservedPrefix() throws Exception {
    create("__" + name);
    var consumer = consumer("group.protocol", "consumer");
    consumer.subscribe(new SubscriptionPattern(".*" + name));
    receive(consumer, name);
    int count = consumer.assignment().size();
    consumer.unsubscribe();
    consumer.subscribe(List.of("__" + name));
    receive(consumer, "__" + name);
    return count + " partitions";
  }

  String hostNameAcl() throws Exception {
    String error = errorOf(() -> deny("example.invalid"));
    deny("127.0.0.2");
    return error;
  }

  String unknownQuota() throws Exception {
    String error = errorOf(() -> removeQuota("producer_bite_rate"));
    removeQuota("producer_byte_rate");
    return error;
  }

  String negativeRetention() throws Exception {
    String error = errorOf(() -> alter("retention.bytes", "-5"));
    alter("retention.bytes", "-1");
    return error;
  }

  String unknownConfig() throws Exception {
    String error = errorOf(() -> alter("retention.bites", null));
    alter("retention.bytes", null);
    return error;
  }

  String topicAtController() throws Exception {
    var direct = Admin.create(Map.of("bootstrap.controllers", controller));
    String error = errorOf(() -> direct.deleteTopics(List.of(name)).all().get());
    direct.describeMetadataQuorum().quorumInfo().get();
    return error;
  }

  void deny(String host) throws Exception {
    var resource = new ResourcePattern(ResourceType.TOPIC, name, PatternType.LITERAL);
    var entry = new AccessControlEntry("User:ann", host, AclOperation.READ, AclPermissionType.DENY);
    admin.createAcls(List.of(new AclBinding(resource, entry))).all().get();
  }

  void removeQuota(String key) throws Exception {
    var entity = new ClientQuotaEntity(Map.of("client-id", name));
    admin.alterClientQuotas(List.of(new ClientQuotaAlteration(entity, List.of(new ClientQuotaAlteration.Op(key, null))))).all().get();
  }

  void alter(String key, String value) throws Exception {
    var change = new AlterConfigOp(new ConfigEntry(key, value), value == null ? AlterConfigOp.OpType.DELETE : AlterConfigOp.OpType.SET);
    admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, name), List.of(change))).all().get();
  }

  void recreate() throws Exception {
    admin.deleteTopics(List.of(name)).all().get();
    create(name);
  }

  void sendNumbers(Producer<String, String> writer) throws Exception {
    var sent = new ArrayList<Future<RecordMetadata>>();
    for (int number = 0; number < 200; number++) sent.add(writer.send(new ProducerRecord<>(name, number % 2, null, "" + number / 2)));
    for (var result : sent) result.get();
  }

  String readNumbers() throws Exception {
    var consumer = consumer("isolation.level", "read_committed");
    consumer.assign(List.of(first, second));
    int[] next = {0, 0};
    until(() -> {
      for (var record : consumer.poll(POLL))
        if (!record.value().equals("" + next[record.partition()]++)) throw new IllegalStateException("out of order: " + record);
      return next[0] + next[1] == 200;
    });
    return "all in order";
  }

  void receive(Consumer<String, String> consumer, String topic) throws Exception {
    producer.send(new ProducerRecord<>(topic, 0, null, "x")).get();
    until(() -> !consumer.poll(POLL).isEmpty());
  }

  KafkaProducer<String, String> transactional() {
    var writer = producer("transactional.id", name);
    writer.initTransactions();
    writer.beginTransaction();
    return writer;
  }

  KafkaConsumer<String, String> member(String protocol) {
    var consumer = consumer("group.protocol", protocol);
    consumer.subscribe(List.of(name));
    return consumer;
  }

  KafkaConsumer<String, String> consumer(String... pairs) {
    var settings = config(pairs);
    settings.putAll(Map.of("group.id", name, "auto.offset.reset", "earliest", "enable.auto.commit", "false"));
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }

  static KafkaProducer<String, String> producer(String... pairs) {
    var settings = config(pairs);
    settings.put("batch.size", "150");
    return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
  }

  /** Polls two members until each has one partition. */
  static void share(Consumer<?, ?> one, Consumer<?, ?> other) throws Exception {
    until(() -> {
      one.poll(POLL);
      other.poll(POLL);
      return one.assignment().size() == 1 && other.assignment().size() == 1;
    });
  }

  static Map<TopicPartition, OffsetAndMetadata> offsetsOf(Set<TopicPartition> partitions) {
    var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
    for (var partition : partitions) offsets.put(partition, new OffsetAndMetadata(0));
    return offsets;
  }

  static void create(String topic) throws Exception {
    var id = admin.createTopics(List.of(new NewTopic(topic, Map.of(0, List.of(1), 1, List.of(1))))).topicId(topic).get();
    until(() -> admin.listTopics(new ListTopicsOptions().listInternal(true)).listings().get().stream().anyMatch(one -> one.topicId().equals(id)));
  }

  static Map<String, Object> config(String... pairs) {
    var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap));
    for (int at = 0; at < pairs.length; at += 2) settings.put(pairs[at], pairs[at + 1]);
    return settings;
  }

  static void until(Callable<Boolean> isDone) throws Exception {
    for (long endMs = System.currentTimeMillis() + 45_000; !isDone.call(); Thread.sleep(50))
      if (System.currentTimeMillis() > endMs) throw new IllegalStateException("no progress");
  }

  static String errorOf(Step step) {
    try {
      step.run();
      return "no error";
    } catch (Exception cause) {
      return root(cause).getClass().getSimpleName();
    }
  }

  static Throwable root(Throwable cause) {
    return cause.getCause() == null ? cause : root(cause.getCause());
  }
}
