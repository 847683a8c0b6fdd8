/**
 * Lists the Kafka broker keys that are not Sluice settings, so that a node can start with an unmodified
 * server.properties. Some are aliases of a setting, possibly in another unit. The others are accepted but ignored.
 */
import {
  isKafkaSecurityKey,
  kafkaSecurityKeys,
  kafkaSecurityPrefixes,
  stripListenerPrefix,
} from './kafka-security-keys.ts'
import { parseListenerKey } from './settings/listener-settings.ts'
import { type SettingKey } from './settings.ts'
import { isSettingKey } from './settings/topic-settings.ts'

/** The Sluice setting that a key is an alias of. */
export interface SettingAlias {
  readonly key: SettingKey
  /**
   * Converts Kafka's value to the setting's unit. A non-numeric value is returned unchanged, so that the parser rejects
   * it under the key that the user wrote.
   */
  readonly convert: (value: string) => string
}

const same = (value: string): string => value
const times =
  (factor: number) =>
  (value: string): string =>
    /^\d{1,12}$/.test(value.trim()) ? String(Number(value) * factor) : value

const hour = 3_600_000

/**
 * If several keys are aliases of one setting, the first one that is set wins. As in Kafka, ms takes precedence over
 * minutes, and minutes over hours.
 */
export const kafkaAliases: Readonly<Record<string, SettingAlias>> = {
  'broker.id': { key: 'node.id', convert: same },
  'log.dir': { key: 'log.dirs', convert: same },
  'log.retention.minutes': { key: 'log.retention.ms', convert: times(60_000) },
  'log.retention.hours': { key: 'log.retention.ms', convert: times(hour) },
  'log.roll.hours': { key: 'log.roll.ms', convert: times(hour) },
  'log.segment.delete.delay.ms': { key: 'file.delete.delay.ms', convert: same },
  'leader.imbalance.check.interval.seconds': {
    key: 'leader.imbalance.check.interval.ms',
    convert: times(1000),
  },
  /** As in Kafka, this selects the listener that is named after the protocol. */
  'security.inter.broker.protocol': { key: 'inter.broker.listener.name', convert: same },
  /** Drops the ID from `1@host:9093`, because the voter IDs are in the metadata log. */
  'controller.quorum.voters': {
    key: 'controller.quorum.bootstrap.servers',
    convert: (value) => value.replaceAll(/(^|,)\s*\d+@/g, '$1'),
  },
}

/**
 * Keys that are accepted but ignored: thread pools, buffers, indexes, ZooKeeper and the formats of older releases.
 * Remove a key from this list when it becomes a setting.
 */
const ignoredKeyList = `
  add.partitions.to.txn.retry.backoff.max.ms add.partitions.to.txn.retry.backoff.ms advertised.host.name
  advertised.port alter.log.dirs.replication.quota.window.num
  alter.log.dirs.replication.quota.window.size.seconds auto.include.jmx.reporter background.threads
  broker.id.generation.enable client.quota.callback.class compression.gzip.level compression.lz4.level
  compression.zstd.level connections.max.idle.ms control.plane.listener.name controlled.shutdown.enable
  controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms controller.message.queue.size
  controller.performance.always.log.threshold.ms controller.performance.sample.period.ms
  controller.quorum.append.linger.ms controller.quorum.auto.join.enable
  controller.quorum.election.backoff.max.ms controller.quorum.fetch.max.bytes
  controller.quorum.fetch.snapshot.max.bytes controller.quorum.retry.backoff.ms controller.quota.window.num
  controller.quota.window.size.seconds controller.socket.timeout.ms
  delete.records.purgatory.purge.interval.requests eligible.leader.replicas.enable
  errors.deadletterqueue.auto.create.topics.enable errors.deadletterqueue.topic.name.prefix
  fetch.purgatory.purge.interval.requests follower.fetch.last.tiered.offset.enable
  group.consumer.assignor.offload.enable group.consumer.assignors group.consumer.max.assignment.interval.ms
  group.consumer.max.heartbeat.interval.ms group.consumer.max.session.timeout.ms group.consumer.max.size
  group.consumer.migration.policy group.consumer.min.assignment.interval.ms
  group.consumer.min.heartbeat.interval.ms group.consumer.min.session.timeout.ms
  group.consumer.regex.refresh.interval.ms group.coordinator.append.linger.ms
  group.coordinator.background.threads group.coordinator.cached.buffer.max.bytes group.coordinator.new.enable
  group.coordinator.rebalance.protocols group.coordinator.threads group.share.assignment.interval.ms
  group.share.assignor.offload.enable group.share.dlq.manager.class.name
  group.share.assignors group.share.enable group.share.initialize.retry.interval.ms
  group.share.max.assignment.interval.ms group.share.max.delivery.count.limit group.share.max.groups
  group.share.max.heartbeat.interval.ms group.share.max.partition.max.record.locks
  group.share.max.record.lock.duration.ms group.share.max.session.timeout.ms group.share.max.share.sessions
  group.share.max.size group.share.min.assignment.interval.ms group.share.min.delivery.count.limit
  group.share.min.heartbeat.interval.ms group.share.min.partition.max.record.locks
  group.share.min.record.lock.duration.ms group.share.min.session.timeout.ms group.share.persister.class.name
  group.streams.acceptable.recovery.lag group.streams.assignor.offload.enable group.streams.assignors
  group.streams.max.assignment.interval.ms group.streams.max.warmup.replicas
  group.streams.max.heartbeat.interval.ms group.streams.max.session.timeout.ms group.streams.max.size
  group.streams.max.standby.replicas group.streams.min.assignment.interval.ms
  group.streams.min.heartbeat.interval.ms group.streams.min.session.timeout.ms
  group.streams.min.task.offset.interval.ms group.streams.num.warmup.replicas
  group.streams.rack.aware.assignment.tags group.streams.task.offset.interval.ms
  group.streams.topology.description.plugin.class host.name
  initial.broker.registration.timeout.ms inter.broker.protocol.version internal.metadata.delete.delay.millis
  internal.metadata.log.segment.bytes internal.metadata.max.batch.size.in.bytes
  internal.metadata.max.fetch.size.in.bytes kafka.metrics.polling.interval.secs kafka.metrics.reporters
  log.cleaner.enable log.cleaner.io.buffer.load.factor log.cleaner.io.buffer.size log.cleaner.threads
  log.dir.failure.timeout.ms log.flush.interval.messages log.flush.offset.checkpoint.interval.ms
  log.flush.scheduler.interval.ms log.flush.start.offset.checkpoint.interval.ms log.index.interval.bytes
  log.index.size.max.bytes log.initial.task.delay.ms log.message.downconversion.enable
  log.message.format.version log.message.timestamp.difference.max.ms log.preallocate
  log.remote.copy.lag.bytes log.remote.copy.lag.ms log.roll.jitter.hours log.roll.jitter.ms
  max.decompressed.message.bytes max.incremental.fetch.session.cache.slots max.request.partition.size.limit
  metadata.log.segment.bytes metadata.log.segment.min.bytes metadata.log.segment.ms
  metadata.max.idle.interval.ms metric.reporters metrics.num.samples metrics.recording.level
  metrics.sample.window.ms num.io.threads num.network.threads num.recovery.threads.per.data.dir
  num.replica.alter.log.dirs.threads num.replica.fetchers offsets.commit.required.acks offsets.commit.timeout.ms
  offsets.load.buffer.size offsets.topic.compression.codec offsets.topic.segment.bytes port
  producer.id.expiration.check.interval.ms producer.purgatory.purge.interval.requests queued.max.request.bytes
  queued.max.requests quota.window.num quota.window.size.seconds remote.fetch.max.wait.ms
  remote.list.offsets.request.timeout.ms replica.fetch.backoff.ms replica.fetch.max.bytes
  replica.fetch.min.bytes replica.high.watermark.checkpoint.interval.ms
  replica.socket.receive.buffer.bytes replica.socket.timeout.ms replication.quota.window.num
  replication.quota.window.size.seconds request.timeout.ms reserved.broker.max.id server.max.startup.time.ms
  share.coordinator.append.linger.ms share.coordinator.cached.buffer.max.bytes
  share.coordinator.cold.partition.snapshot.interval.ms share.coordinator.load.buffer.size
  share.coordinator.snapshot.update.records.per.snapshot share.coordinator.state.topic.compression.codec
  share.coordinator.state.topic.min.isr share.coordinator.state.topic.prune.interval.ms
  share.coordinator.state.topic.segment.bytes share.coordinator.threads share.coordinator.write.timeout.ms
  share.fetch.purgatory.purge.interval.requests socket.connection.setup.timeout.max.ms
  socket.connection.setup.timeout.ms socket.listen.backlog.size socket.receive.buffer.bytes
  socket.request.max.bytes socket.send.buffer.bytes telemetry.max.bytes
  transaction.abort.timed.out.transaction.cleanup.interval.ms transaction.partition.verification.enable
  transaction.remove.expired.transaction.cleanup.interval.ms transaction.state.log.load.buffer.size
  transaction.state.log.min.isr transaction.state.log.segment.bytes transaction.two.phase.commit.enable
  unclean.leader.election.interval.ms unstable.api.versions.enable unstable.feature.versions.enable
  zookeeper.clientCnxnSocket zookeeper.connect zookeeper.connection.timeout.ms zookeeper.max.in.flight.requests
  zookeeper.metadata.migration.enable zookeeper.session.timeout.ms zookeeper.set.acl zookeeper.sync.time.ms`

const ignoredKeys: ReadonlySet<string> = new Set(
  ignoredKeyList.split(/\s+/).filter((key) => key !== ''),
)

/** Prefixes of keys that are accepted but ignored. */
const ignoredPrefixes = ['remote.log.', 'zookeeper.ssl.']

/** Sluice detects the type of a keystore or truststore from the file. */
export const needlessKeys: readonly string[] = ['ssl.keystore.type', 'ssl.truststore.type']

/** Any key with one of these prefixes is accepted. */
export const kafkaKeyPrefixes: readonly string[] = [...ignoredPrefixes, ...kafkaSecurityPrefixes]

/** All Kafka keys known here, used to suggest a correction for a misspelled key. */
export const kafkaKeys: readonly string[] = [
  ...Object.keys(kafkaAliases),
  ...ignoredKeys,
  ...kafkaSecurityKeys,
]

/**
 * Classifies a Kafka key that is not a Sluice setting, and returns undefined for any other key.
 * - `security`: the key concerns authentication or authorization.
 * - `needless`: the type of a keystore or truststore, which Sluice detects from the file.
 * - `idle`: the key is accepted but ignored.
 */
export function classifyKafkaKey(text: string): 'idle' | 'security' | 'needless' | undefined {
  if (isSettingOrAlias(text) || parseListenerKey(text) !== undefined) return undefined
  const { key, hasListenerPrefix } = stripListenerPrefix(text)
  if (needlessKeys.includes(key)) return 'needless'
  if (isKafkaSecurityKey(text)) return 'security'
  const isIgnored = ignoredKeys.has(key) || ignoredPrefixes.some((prefix) => key.startsWith(prefix))
  // Kafka accepts any setting with a listener prefix, but applies only a few of them per listener.
  return isIgnored || (hasListenerPrefix && isSettingOrAlias(key)) ? 'idle' : undefined
}

/**
 * Whether an ignored key may be stored as a dynamic config. Any user who may describe configs can read the value, so
 * this excludes secrets and keys that appear to restrict access.
 */
export function isIgnoredDynamicKey(text: string): boolean {
  const { key } = stripListenerPrefix(text)
  if (/^sasl\.(kerberos|login\.refresh)\./.test(key)) return true
  return classifyKafkaKey(text) === 'idle' && !key.endsWith('password')
}

function isSettingOrAlias(key: string): boolean {
  return isSettingKey(key) || Object.hasOwn(kafkaAliases, key)
}
