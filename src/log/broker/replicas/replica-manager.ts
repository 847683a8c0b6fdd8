/**
 * Applies metadata images to the local replicas, like that part of Kafka's ReplicaManager. It creates and deletes logs,
 * makes each replica leader, follower or idle, and propagates topic and broker changes.
 *
 * Invariants:
 * - Images are applied in order, without waiting for the disk. A replica whose log is still being created is added
 *   later, with the image of that time.
 * - A large image is applied in time slices, so that heartbeats and the quorum keep running. It counts as applied after
 *   the last slice.
 * - A log is deleted because an image shows that its topic was deleted or its replica reassigned, never because a
 *   possibly old image does not mention it.
 * - Only an up-to-date image deletes a reassigned replica. A starting broker first replays old images, and a later one
 *   may assign the replica back.
 * - The cost of an image is proportional to its changes, because unchanged partitions are skipped by identity.
 * - A log is not opened while it is being deleted. If it is needed again, a new one is created afterwards.
 */
import { assert } from '../../../base/assert.ts'
import {
  partitionKey,
  partitionIndex,
  type DirectoryId,
  type NodeId,
  type Offset,
  type TopicId,
} from '../../../base/id.ts'
import {
  clusterResource,
  brokerResource,
  minInsyncReplicas,
  type NodeConfigContext,
  topicConfig,
  topicResource,
} from '../../../config/effective-config.ts'
import { type MovedReplica } from '../../../protocol/core/api/broker-heartbeat.ts'
import { emptyImage } from '../../../cluster/metadata/core/image/empty.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
  type TopicImage,
} from '../../../cluster/metadata/core/image/image.ts'
import { mayHaveLeft, originalReplicas } from '../../../cluster/metadata/core/image/reassignment.ts'
import { hasFollowerReads } from '../../../config/settings/replication-settings.ts'
import { isCompacted, type TopicConfig } from '../../../config/settings/topic-settings.ts'
import { changedBrokers, type MetadataDelta } from '../../../cluster/metadata/core/delta/delta.ts'
import { type PartitionId } from '../../partitions/core/fetch-session.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type Ports } from '../../../ports/ports.ts'
import { type MetadataPublisher } from '../../../cluster/raft/metadata-publisher.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { TimeSlicer } from '../../../runtime/time-slicer.ts'
import { type Lifecycle } from '../../../runtime/lifecycle.ts'
import { tryUnlessHung } from '../../../runtime/disk-hang.ts'
import { type LogDirectories } from '../../storage/log-directories.ts'
import { type PartitionLog } from '../../storage/partition-log.ts'
import { type Announcer } from '../../partitions/announcer.ts'
import { AbsentLogs, directoryOf } from './absent-logs.ts'
import { type BrokerIdentity, isUpToDateImage } from '../broker-identity.ts'
import {
  HostedPartition,
  type HostedPartitionOptions,
  logPolicy,
} from '../../partitions/hosted-partition.ts'
import { type Partitions } from '../../partitions/partitions.ts'
import { type AlterPartitionManager } from '../../replication/alter-partition-manager.ts'
import { LeaderlessLogs } from './leaderless-logs.ts'
import { type ProducerMaintenance } from '../../partitions/producer-maintenance.ts'
import { type ReplicaFetcherManager } from '../../replication/replica-fetcher-manager.ts'
import { type RemovalVerifier } from '../../repair/removal-verifier.ts'
import { type ReplicaCheckpoints } from './replica-checkpoints.ts'
import { restoreKey } from '../../../config/record-origins.ts'

export interface ReplicaManagerDeps {
  readonly ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly identity: BrokerIdentity
  readonly nodeConfig: NodeConfigContext
  readonly directories: LogDirectories
  readonly checkpoints: ReplicaCheckpoints
  readonly metadata: MetadataPublisher
  readonly background: Lifecycle
  readonly partitions: Partitions
  readonly announcer: Announcer
  readonly isr: AlterPartitionManager
  readonly removals: RemovalVerifier
  readonly fetchers: ReplicaFetcherManager
  readonly producerMaintenance: ProducerMaintenance
  readonly remoteLog: () => HostedPartitionOptions['tiers']
  /** Called once no partition follows the broker any more. */
  readonly onBrokerRemoved: (id: NodeId) => void
}

const movedCountMax = 1000
const sliceMsMax = 20

const retryMs = 1000

const noConfigs = {}

export class ReplicaManager {
  readonly #deps: ReplicaManagerDeps
  readonly #partitions: Partitions
  readonly #absent: AbsentLogs
  readonly #creator: LogCreator
  readonly leaderless: LeaderlessLogs
  readonly #opening = new Set<string>()
  readonly #dropping = new Set<string>()
  /** Notified after each applied image. */
  readonly applied = new Notifier()
  /** Notified after each applied image, and when a log has been created. */
  readonly logsChanged = new Notifier()
  /** The image that was applied last or is being applied. Logs that open later start from it. */
  #image: MetadataImage = emptyImage
  #appliedOffset = emptyImage.offset
  readonly #configs: TopicConfigs
  /** Replicas that are in a different directory than the image says. */
  readonly #misplaced = new Set<HostedPartition>()

  constructor(deps: ReplicaManagerDeps) {
    this.#deps = deps
    this.#partitions = deps.partitions
    this.#absent = new AbsentLogs(deps)
    this.#configs = new TopicConfigs(deps.nodeConfig)
    this.#creator = new LogCreator(deps)
    this.leaderless = new LeaderlessLogs(deps.identity.nodeId, deps.checkpoints, (id) =>
      this.isOpening(id) ? 'creating' : this.#partitions.find(id),
    )
  }

  /** The metadata offset that has been applied to the replicas. */
  appliedOffset(): Offset {
    return this.#appliedOffset
  }

  /** Applies images until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      const publication = await this.#deps.metadata.next(this.#image.offset, signal)
      if (publication === undefined) return
      const turns = new TimeSlicer(this.#deps.ports.clock, sliceMsMax)
      for (const _ of this.#replay(publication.image, publication.delta)) {
        if (!turns.isPauseDueAfterStep()) continue
        this.#deps.announcer.flush()
        await turns.pause()
        if (signal.aborted) return
      }
      this.#appliedOffset = publication.image.offset
      this.#deps.announcer.flush()
      this.applied.notify()
      this.logsChanged.notify()
    }
  }

  /** Whether the replicas lag behind the latest image: it is not applied yet, or logs are being created. */
  isBehind(): boolean {
    return this.#opening.size > 0 || this.#appliedOffset < this.#deps.metadata.current().offset
  }

  /** Whether the replica's log is being created. */
  isOpening(id: PartitionId): boolean {
    return this.#opening.size > 0 && this.#opening.has(partitionKey(id))
  }

  /** The replicas whose actual directory must be reported to the controller. */
  movedReplicas(): readonly MovedReplica[] {
    return [...this.#misplaced].slice(0, movedCountMax).flatMap(({ topicId, partition, log }) => {
      const known = this.#image.topics.get(topicId)?.partitions[partition]
      if (known === undefined) return []
      const { directoryId } = log.directory()
      return [{ topicId, partition, directoryId, partitionEpoch: known.partitionEpoch }]
    })
  }

  /**
   * Waits until an up-to-date image shows the log's actual directory. Returns false if the replica is removed or
   * `signal` aborts first.
   */
  async awaitDirectoryAssignment(hosted: HostedPartition, signal: AbortSignal): Promise<boolean> {
    const isAssigned = (): boolean =>
      this.#isUpToDate(this.#image) &&
      this.#directoryOf(this.#image, hosted) === hosted.log.directory().directoryId
    const isDone = await this.applied.until(() => hosted.isDropped() || isAssigned(), { signal })
    return isDone && !hosted.isDropped()
  }

  /** True if this broker's replica is in the ISR or is no longer assigned to this broker. */
  isRecovered(id: PartitionId): boolean {
    const registration = this.#image.topics.get(id.topicId)?.partitions[id.partition]
    const { nodeId } = this.#deps.identity
    if (registration?.replicas.includes(nodeId) !== true) return true
    return registration.isr.includes(nodeId)
  }

  /** Whether `isRecovered` holds for every replica that the metadata assigns to a directory. */
  isDirectoryRecovered(directoryId: DirectoryId): boolean {
    for (const { id: topicId, partitions } of this.#image.topics.values())
      for (const partition of partitions.keys()) {
        const id = { topicId, partition: partitionIndex(partition) }
        const isInDirectory = this.#directoryOf(this.#image, id) === directoryId
        if (isInDirectory && !this.isRecovered(id)) return false
      }
    return true
  }

  /**
   * Deletes the logs that the metadata does not assign to this broker, after `afterMs`. Call it once the broker is
   * serving, when its image is up to date. This includes future logs, which outlive their source if their directory was
   * offline when it was deleted.
   */
  async removeStrays(afterMs: number, signal: AbortSignal): Promise<void> {
    await sleep(this.#deps.ports.clock, afterMs, signal)
    if (signal.aborted) return
    const image = this.#image
    const { directories } = this.#deps
    const all = [...directories.logs(), ...directories.futureLogs()]
    for (const [key, log] of new Map(all.map((one) => [partitionKey(one), one]))) {
      if (this.#partitions.find(log) !== undefined) continue
      if (this.#opening.has(key) || this.#dropping.has(key) || this.#isReplica(image, log)) continue
      const { topicId, partition } = log
      await tryUnlessHung(directories.withCopyOf(log), async () => {
        this.#deps.ports.telemetry.log('warn', 'stray-log-removed', { topicId, partition })
        await this.#dropLog(log, signal)
      })
    }
    const fileCount = await directories.removeStrays()
    if (fileCount > 0) this.#deps.ports.telemetry.log('warn', 'stray-files-removed', { fileCount })
  }

  /** Yields after each partition. */
  *#replay(image: MetadataImage, delta: MetadataDelta | 'reload'): Generator<undefined> {
    const before = this.#image
    this.#image = image
    const isAll = delta === 'reload' || this.#affectsAll(before, delta)
    if (isAll) this.#configs.clear()
    const fullyReplayed = new Set(isAll ? image.topics.keys() : configuredTopics(image, delta))
    for (const topicId of new Set([...fullyReplayed, ...(isAll ? [] : delta.topicIdsChanged)])) {
      const topic = image.topics.get(topicId)
      const known = fullyReplayed.has(topicId) ? undefined : before.topics.get(topicId)
      if (topic !== undefined) yield* this.#replayTopic(image, topic, known)
    }
    for (const topicId of delta === 'reload' ? before.topics.keys() : delta.topicIdsRemoved)
      if (!image.topics.has(topicId)) yield* this.#dropTopic(before.topics.get(topicId))
    const brokerIds = changedBrokers(before, image, delta)
    if (brokerIds.length > 0) yield* this.#replayBrokers(image, brokerIds)
  }

  /**
   * Whether every replica may need a new role or configuration, because this broker's epoch or configuration changed.
   */
  #affectsAll(before: MetadataImage, delta: MetadataDelta): boolean {
    const { nodeId } = this.#deps.identity
    return (
      this.#image.brokers.get(nodeId)?.epoch !== before.brokers.get(nodeId)?.epoch ||
      delta.configsChanged.has(clusterResource) ||
      delta.configsChanged.has(brokerResource(nodeId))
    )
  }

  /** Called when a directory stops or resumes accepting writes, or a log has moved between directories. */
  directoriesChanged(): void {
    for (const hosted of this.#partitions.all()) {
      this.#deps.fetchers.refresh(hosted)
      this.#trackDirectory(hosted)
      if (hosted.isPolicyDue())
        this.#deps.background.spawn('configure-log', async () => hosted.applyPolicy())
      // A directory that reopens may bring records back: followers must fetch them, and coordinators wait for their commit.
      const leader = hosted.state.leader()
      if (leader === undefined) continue
      leader.advanceHighWatermark()
      this.#deps.announcer.partitionChanged(hosted)
    }
    this.#deps.announcer.flush()
  }

  /** Applies the partitions that differ from `known`, or all of them if it is undefined. */
  *#replayTopic(
    image: MetadataImage,
    topic: TopicImage,
    known: TopicImage | undefined,
  ): Generator<undefined> {
    const { nodeId } = this.#deps.identity
    const isUpToDate = this.#isUpToDate(image)
    for (const [index, registration] of topic.partitions.entries()) {
      if (registration === known?.partitions[index]) continue
      const id = { topicId: topic.id, partition: partitionIndex(index) }
      const hosted = this.#partitions.find(id)
      this.leaderless.update(id, registration)
      if (isUpToDate) this.#deps.checkpoints.update(id, registration)
      if (!registration.replicas.includes(nodeId)) {
        if (hosted !== undefined) this.#handleReassigned(hosted)
      } else if (hosted === undefined) this.#open(topic.name, id)
      else this.#replayPartition(image, topic, hosted)
      yield
    }
  }

  *#dropTopic(topic: TopicImage | undefined): Generator<undefined> {
    if (topic === undefined) return
    for (const index of topic.partitions.keys()) {
      const id = { topicId: topic.id, partition: partitionIndex(index) }
      const hosted = this.#partitions.find(id)
      this.leaderless.update(id, undefined)
      this.#deps.checkpoints.update(id, undefined)
      if (hosted !== undefined) this.#drop(hosted)
      yield
    }
  }

  #trackDirectory(
    hosted: HostedPartition,
    assigned = this.#directoryOf(this.#image, hosted),
  ): void {
    if (assigned === hosted.log.directory().directoryId) this.#misplaced.delete(hosted)
    else this.#misplaced.add(hosted)
  }

  #replayPartition(image: MetadataImage, topic: TopicImage, hosted: HostedPartition): void {
    const registration = topic.partitions[hosted.partition]
    if (registration === undefined) return
    const { ports, announcer, fetchers, removals, background } = this.#deps
    const { config, isRestoring } = this.#configs.of(image, topic.name)
    // Compaction may have been enabled after the replica was reassigned away.
    const mayBeCompacted = isCompacted(hosted.config()) || isCompacted(config)
    if (this.#isLeftOver(hosted, registration, mayBeCompacted)) {
      this.#drop(hosted)
      return
    }
    const { directories, replicas } = registration
    assert(replicas.includes(this.#deps.identity.nodeId), 'a role is given to a removed replica')
    this.#trackDirectory(hosted, directories[replicas.indexOf(this.#deps.identity.nodeId)])
    hosted.isRestoring = isRestoring
    hosted.hasUpToDateImage = this.#isUpToDate(image)
    if (hosted.configure(config))
      background.spawn('configure-log', async () => hosted.applyPolicy())
    const replicaCount = originalReplicas(registration).length
    const minIsrCount = minInsyncReplicas(image, { name: topic.name, replicaCount })
    const [isUpToDate, nowMs] = [hosted.hasUpToDateImage, ports.clock.nowMs()]
    const changed = hosted.replay({ registration, minIsrCount, isUpToDate, nowMs })
    fetchers.assign(hosted)
    removals.start(hosted)
    announcer.partitionChanged(hosted)
    if (changed) this.#logRole(hosted)
  }

  *#replayBrokers(image: MetadataImage, brokerIds: readonly NodeId[]): Generator<undefined> {
    const nowMs = this.#deps.ports.clock.nowMs()
    for (const hosted of this.#partitions.all()) {
      const leader = hosted.state.leader()
      if (leader === undefined) continue
      for (const id of brokerIds) {
        const broker = image.brokers.get(id)
        if (broker !== undefined) leader.brokerRegistered(id, broker.epoch, nowMs)
      }
      this.#deps.isr.maybeUpdateIsr(hosted)
      yield
    }
    for (const id of brokerIds)
      if (image.brokers.has(id)) this.#deps.fetchers.brokerChanged(id)
      else this.#deps.onBrokerRemoved(id)
  }

  #open(topicName: string, id: PartitionId): void {
    const key = partitionKey(id)
    if (this.#dropping.has(key) || this.#absent.has(this.#image, id)) return
    const found = this.#deps.directories.find(id.topicId, id.partition)
    if (found !== undefined) {
      this.#host(topicName, found)
      return
    }
    if (this.#opening.has(key)) return
    this.#opening.add(key)
    this.#deps.background.spawn('open-log', async (signal) => {
      const plan = (): LogPlan | undefined =>
        this.#isReplica(this.#image, id)
          ? {
              directoryId: this.#directoryOf(this.#image, id),
              config: this.#configs.of(this.#image, topicName).config,
            }
          : undefined
      const log = await this.#creator
        .create({ topicName, id, plan }, signal)
        .finally(() => this.#opening.delete(key))
      if (log === undefined) return
      if (this.#isReplica(this.#image, log)) this.#host(topicName, log)
      else await this.#dropLog(log, signal)
      this.logsChanged.notify()
    })
  }

  #host(topicName: string, log: PartitionLog): void {
    const image = this.#image
    const topic = image.topics.get(log.topicId)
    if (topic === undefined) return
    const { identity } = this.#deps
    const { config } = this.#configs.of(image, topicName)
    const { clock } = this.#deps.ports
    const hosted = new HostedPartition({
      localId: identity.nodeId,
      topicName,
      log,
      committed: this.#deps.checkpoints.committedOf(log),
      appendTimes: this.#deps.checkpoints.takeAppendTimes(log),
      isInDoubt: () => this.#deps.checkpoints.doubtOf(log) !== undefined,
      config,
      clock,
      hasFollowerReads: hasFollowerReads(this.#deps.nodeConfig.settings),
      tiers: this.#deps.remoteLog(),
    })
    this.#deps.producerMaintenance.load(hosted)
    this.#partitions.add(hosted)
    this.#replayPartition(image, topic, hosted)
    this.#deps.announcer.flush()
  }

  /** Handles a replica that this image assigns to other brokers. */
  #handleReassigned(hosted: HostedPartition): void {
    if (this.#isUpToDate(this.#image)) this.#drop(hosted)
    else this.#release(hosted)
  }

  #drop(hosted: HostedPartition): void {
    const isDeleted = !this.#image.topics.has(hosted.topicId)
    assert(isDeleted || this.#isUpToDate(this.#image), 'an old image deletes a reassigned replica')
    this.#release(hosted)
    this.#dropping.add(hosted.key)
    this.#deps.background.spawn('drop-log', async (signal) => {
      await hosted.awaitUnpaused()
      await this.#dropLog(hosted.log, signal)
    })
  }

  /** Stops hosting a partition but leaves its log on disk. */
  #release(hosted: HostedPartition): void {
    this.#partitions.remove(hosted)
    this.#misplaced.delete(hosted)
    hosted.drop()
    this.#deps.fetchers.remove(hosted)
    this.#deps.announcer.partitionChanged(hosted)
  }

  /**
   * Deletes a log as soon as its directory accepts writes, then creates a new one if it is needed again. If the node
   * stops first, the next start removes the log as a stray.
   */
  async #dropLog({ topicId, partition }: PartitionId, signal: AbortSignal): Promise<void> {
    const { directories, ports } = this.#deps
    const key = partitionKey({ topicId, partition })
    this.#dropping.add(key)
    for (let isLogged = false, isDropped = false; !signal.aborted && !isDropped; isLogged = true) {
      try {
        await directories.dropLog(topicId, partition)
        isDropped = true
      } catch (cause) {
        if (!(cause instanceof StorageFault)) throw cause
        if (!isLogged) ports.telemetry.log('warn', 'log-not-dropped', { topicId, partition, cause })
        await directories.stateChanged.wait({ signal, timeout: { clock: ports.clock, ms: 1000 } })
      }
    }
    if (signal.aborted) return
    this.#dropping.delete(key)
    const topic = this.#image.topics.get(topicId)
    if (topic !== undefined && this.#isReplica(this.#image, { topicId, partition }))
      this.#open(topic.name, { topicId, partition })
  }

  /**
   * Whether the log is left over from an earlier assignment and cannot be reused. That is the case if:
   * - the other replicas may have compacted records away since then,
   * - its directory has failed, or
   * - the image assigns a different directory. If the log's directory were removed before the controller learned of it,
   *   an empty log in the assigned directory would be considered complete.
   */
  #isLeftOver(
    { log, state, hasUpToDateImage }: HostedPartition,
    registration: PartitionRegistration,
    mayBeCompacted: boolean,
  ): boolean {
    if (!this.#isUpToDate(this.#image)) return false
    const before = hasUpToDateImage ? state.registration() : undefined
    if (!mayHaveLeft(this.#deps.identity.nodeId, before, registration)) return false
    if (this.#directoryOf(this.#image, log) !== log.directory().directoryId) return true
    return (
      log.directory().state() === 'offline' ||
      (mayBeCompacted && log.endOffset() > log.startOffset())
    )
  }

  #isUpToDate(image: MetadataImage): boolean {
    return isUpToDateImage(image, this.#deps.identity)
  }

  #isReplica(image: MetadataImage, id: PartitionId): boolean {
    const registration = image.topics.get(id.topicId)?.partitions[id.partition]
    return registration?.replicas.includes(this.#deps.identity.nodeId) === true
  }

  #directoryOf(image: MetadataImage, id: PartitionId): DirectoryId | undefined {
    return directoryOf(image, id, this.#deps.identity.nodeId)
  }

  #logRole(hosted: HostedPartition): void {
    const registration = hosted.state.registration()
    this.#deps.ports.telemetry.log('debug', 'partition-role', {
      topic: hosted.topicName,
      partition: hosted.partition,
      isLeader: hosted.state.leader() !== undefined,
      leader: registration?.leader,
      leaderEpoch: registration?.leaderEpoch,
    })
  }
}

/** The log's directory and configuration in the latest image. */
interface LogPlan {
  readonly directoryId: DirectoryId | undefined
  readonly config: TopicConfig
}

interface LogCreatorDeps {
  readonly ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly directories: LogDirectories
}

/**
 * Creates the logs of new replicas, retrying until their directory accepts writes. A failing directory is logged once,
 * not for each partition and attempt.
 */
class LogCreator {
  readonly #deps: LogCreatorDeps
  /** Directories in which the last attempt failed. */
  readonly #failing = new Set<DirectoryId>()

  constructor(deps: LogCreatorDeps) {
    this.#deps = deps
  }

  /** Returns undefined if the log is no longer needed or its directory is not open. */
  async create(
    request: {
      readonly topicName: string
      readonly id: PartitionId
      readonly plan: () => LogPlan | undefined
    },
    signal: AbortSignal,
  ): Promise<PartitionLog | undefined> {
    const { directories, ports } = this.#deps
    const { topicName, id } = request
    while (!signal.aborted) {
      const plan = request.plan()
      const directory = directories.withId(plan?.directoryId)
      if (plan === undefined || directory === undefined || directory.state() === 'offline')
        return undefined
      try {
        const log = await directories.createLog(directory, {
          ...id,
          policy: logPolicy(plan.config),
        })
        this.#failing.delete(directory.directoryId)
        return log
      } catch (cause) {
        if (!(cause instanceof StorageFault)) throw cause
        if (!this.#failing.has(directory.directoryId)) {
          const fields = { topic: topicName, ...id, path: directory.path, cause }
          ports.telemetry.log('error', 'log-not-created', fields)
        }
        this.#failing.add(directory.directoryId)
        await directories.stateChanged.wait({
          signal,
          timeout: { clock: ports.clock, ms: retryMs },
        })
      }
    }
    return undefined
  }
}

interface ResolvedTopic {
  readonly name: string
  /** The configs that it was resolved from. */
  readonly source: MetadataImage['configs']
  readonly config: TopicConfig
  readonly isRestoring: boolean
}

/**
 * Resolves and caches the topic settings that the replica manager applies to each replica. An image can change all
 * partitions at once, so a setting is resolved once per topic, not once per partition.
 */
class TopicConfigs {
  readonly #nodeConfig: NodeConfigContext
  /** Keyed by a topic's overrides object. All topics without overrides share one entry. */
  #configs = new WeakMap<object, TopicConfig>()
  #last: ResolvedTopic | undefined

  constructor(nodeConfig: NodeConfigContext) {
    this.#nodeConfig = nodeConfig
  }

  /** Must be called when the configuration of the cluster or of this broker changes. */
  clear(): void {
    this.#configs = new WeakMap()
    this.#last = undefined
  }

  of(image: MetadataImage, name: string): ResolvedTopic {
    const { configs } = image
    if (this.#last?.name === name && this.#last.source === configs) return this.#last
    const overrides = configs.get(topicResource(name))
    const config =
      this.#configs.get(overrides ?? noConfigs) ?? topicConfig(image, this.#nodeConfig, name)
    this.#configs.set(overrides ?? noConfigs, config)
    this.#last = {
      name,
      source: configs,
      config,
      isRestoring: overrides?.[restoreKey] !== undefined,
    }
    return this.#last
  }
}

/** The topics whose configuration overrides changed. */
function configuredTopics(image: MetadataImage, delta: MetadataDelta): readonly TopicId[] {
  const prefix = topicResource('')
  return [...delta.configsChanged]
    .filter((resource) => resource.startsWith(prefix))
    .flatMap((resource) => image.topicIds.get(resource.slice(prefix.length)) ?? [])
}
