/**
 * Manages tiered storage on one broker, like Kafka's `RemoteLogManager` (KIP-405). It keeps a `TieredPartition` for
 * each tiered replica, schedules the background work and reports the store's health. A broker without
 * `remote.log.storage.url` uses `missing-store.ts` instead.
 */
import { dynamicSetting, clusterResource } from '../../../../config/effective-config.ts'
import { isStoreRequired } from '../../core/settings/store-marks.ts'
import { type ObjectStoreState } from '../../../../protocol/core/api/log-directories.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { bytesOf } from '../../core/tiered/manifest.ts'
import { storeGeneration, tierPolicy, isLowestBroker } from '../../core/tiered/policy.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { ObjectStoreFault } from '../../../../ports/fault.ts'
import { Semaphore, mapBounded } from '../../../../runtime/semaphore.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { Throttle } from '../../../../runtime/throttle.ts'
import { Bucket } from './bucket.ts'
import {
  InventoryBackup,
  type ShareGroupIds,
  GroupBackup,
  type GroupRevisions,
  type OffsetsByShard,
  type ChangedSchemas,
  SchemaBackup,
} from './metadata-backup.ts'
import { type UntieredState } from './manifest-store.ts'
import { TieredPartition, type TierProblem } from './tiered-partition.ts'
import { ReadCache } from './read-cache.ts'
import { type StoreCheck } from './store-check.ts'
import { type TierDeps, type TierBrokerDeps, type Transfer } from './tier-deps.ts'
import { Ages } from '../../../../base/ages.ts'
import { isUuid, topicId as topicIdOf } from '../../../../base/id.ts'
import { deletedTopicPrefix } from '../../core/settings/remote-settings.ts'
import { decodeDeletion, encodeDeletion } from '../../core/tiered/documents.ts'
import { deletionMarkerName, manifestName, topicPrefix } from '../../core/tiered/keys.ts'

/** The inputs of the tasks that concern the entire broker instead of one partition. */
export interface BrokerTaskDeps {
  readonly groupOffsets: () => Promise<OffsetsByShard>
  readonly groupRevisions: GroupRevisions
  readonly schemas: ChangedSchemas
  readonly shareGroups: ShareGroupIds
  /** Requests that the controller set a cluster config, or remove it if there is no value. It may fail silently. */
  readonly alterCluster: (key: string, value?: string) => Promise<void>
}

interface ReplicaEntry {
  image: MetadataImage | undefined
  config: unknown
  tier: TieredPartition | undefined
  /**
   * The replica's state when it last led while tiered storage was off for its topic. Only a serving leader can know
   * this. A starting broker replays old configs, and a follower takes its local start offset from a leader whose
   * metadata may be newer.
   */
  untiered: UntieredState | undefined
  /** The log's size at the last sample, and its growth rate over the last few minutes. */
  growth: { readonly atMs: number; readonly bytes: number; readonly perSecond: number } | undefined
}

/** Each upload holds its object in memory. */
const uploadConcurrencyMax = 4
const downloadConcurrencyMax = 16
const controlConcurrencyMax = 16
const pollMsMax = 500
const logIntervalMs = 60_000
const verifyAfterMs = 5000
const confirmIntervalRuns = 10
const growthSampleMs = 5000
const growthWindowMs = 300_000
/** The fraction of the cache that is reserved for indexes. */
const indexCacheFraction = 1 / 16

const deleteConcurrencyMax = 8

export class RemoteLogManager {
  readonly #deps: TierDeps
  readonly #replicas = new WeakMap<HostedPartition, ReplicaEntry>()
  /** The current problems of the broker-wide tasks, by task name. */
  readonly #problems = new Map<string, TierProblem>()
  /** When the current failure was last logged. */
  #loggedAtMs = -Infinity
  #verifiedAtMs = -Infinity
  #confirmCount = 0

  constructor(deps: TierBrokerDeps, check: StoreCheck) {
    const { ports, nodeConfig, background } = deps
    const bucket = new Bucket({
      store: check.store,
      clock: ports.clock,
      entropy: ports.entropy,
      timeoutMs: nodeConfig.settings['remote.log.request.timeout.ms'],
      signal: background.signal,
    })
    const cacheBytes = nodeConfig.settings['remote.log.cache.bytes']
    this.#deps = {
      ...deps,
      bucket,
      ensureChecked: async () => check.ensurePassed(bucket),
      controlRequests: new Semaphore({
        concurrencyMax: controlConcurrencyMax,
        queueCountMax: Infinity,
      }),
      upload: transfers(deps, 'copy', uploadConcurrencyMax),
      download: transfers(deps, 'fetch', downloadConcurrencyMax),
      indexes: new ReadCache(deps, cacheBytes * indexCacheFraction),
      blocks: new ReadCache(deps, cacheBytes * (1 - indexCacheFraction)),
    }
  }

  /** Returns a replica's `TieredPartition`, or undefined if all its records are in the local log. */
  of(hosted: HostedPartition): TieredPartition | undefined {
    const { tier } = this.#entryOf(hosted)
    return tier?.isInUse() === true ? tier : undefined
  }

  /** Returns the store and its upload limits, which whole-cluster backups share. */
  store(): Pick<TierDeps, 'bucket' | 'ensureChecked' | 'upload' | 'storage'> {
    return this.#deps
  }

  /** Starts the background work. */
  start(tasks: BrokerTaskDeps): void {
    const { groupOffsets, groupRevisions, schemas, shareGroups, alterCluster } = tasks
    const { background, nodeConfig, image, ensureChecked } = this.#deps
    const taskMs = nodeConfig.settings['remote.log.manager.task.interval.ms']
    const groups = new GroupBackup(this.#deps, groupOffsets, groupRevisions)
    const registry = new SchemaBackup(this.#deps, schemas)
    const deleted = new DeletedTopicCleaner(this.#deps, alterCluster)
    const inventory = new InventoryBackup(this.#deps, shareGroups, groupRevisions)
    const uploadMs = (): number =>
      dynamicSetting(image(), nodeConfig, 'remote.log.upload.interval.ms')
    background.spawn('tiers', async (signal) => this.#run(Math.min(taskMs, pollMsMax), signal))
    const requireStore = async (): Promise<void> => {
      if (isStoreRequired(image()) || !this.#isInUse()) return
      await alterCluster('remote.log.storage.required', 'true')
    }
    const everyTask = (): number => taskMs
    this.#repeat('store-check', ensureChecked, everyTask)
    this.#repeat('store-required', requireStore, everyTask)
    this.#repeat(
      'store-contents',
      async () => this.#confirmNext(),
      () => confirmIntervalRuns * taskMs,
    )
    this.#repeat('group-backup', async () => groups.runOnce(), uploadMs)
    // Run as often as records may be uploaded, so that their schemas do not lag an upload interval behind them.
    this.#repeat('schema-backup', async () => registry.runOnce(), everyTask)
    this.#repeat('inventory-backup', async () => inventory.runOnce(), everyTask)
    this.#repeat('deleted-topics', async () => deleted.runOnce(), everyTask)
  }

  /** Returns the state of the object store for the logs in one directory. */
  stateOf(path: string): ObjectStoreState {
    const { hosted, bucket, ports, blocks, indexes } = this.#deps
    const here = [...hosted()].filter(({ log }) => log.directory().path === path)
    const entry = here.map((each) => this.#entryOf(each))
    const sizes = entry.flatMap(({ tier }) => tier?.sizes() ?? [])
    const sum = (values: readonly number[]): number =>
      Math.round(values.reduce((all, value) => all + value, 0))
    const problem = this.#oldestProblem()
    const affected = here.filter((each) => {
      const { tier } = this.#entryOf(each)
      return tier?.problem() !== undefined || (this.#problems.size > 0 && tier?.isInUse() === true)
    })
    return {
      url: bucket.url,
      storedBytes: sum(sizes.map(({ storedBytes }) => storedBytes)),
      waitingBytes: sum(sizes.map(({ waitingBytes }) => waitingBytes)),
      growthBytesPerSecond: sum(entry.map(({ growth }) => growth?.perSecond ?? 0)),
      cacheBytes: blocks.bytes() + indexes.bytes(),
      affectedTopics: [...new Set(affected.map(({ topicName }) => topicName))],
      ...(problem !== undefined && {
        problem: problem.message,
        failingMs: Math.round(ports.clock.nowMs() - problem.sinceMs),
      }),
    }
  }

  /** How long the oldest committed record of the partitions that this broker leads has been waiting for its upload. */
  uploadLagMs(): number {
    let lagMs = 0
    for (const each of this.#deps.hosted())
      lagMs = Math.max(lagMs, this.#replicas.get(each)?.tier?.measureUploadLagMs() ?? 0)
    return lagMs
  }

  /** Checks the manifests in turn, so that a store which has lost them is noticed even if all partitions are idle. */
  async #confirmNext(): Promise<void> {
    const led = [...this.#deps.hosted()]
      .filter(({ state }) => state.leader() !== undefined)
      .flatMap((each) => this.of(each) ?? [])
    await led[this.#confirmCount++ % Math.max(1, led.length)]?.confirm()
  }

  #isInUse(): boolean {
    return [...this.#deps.hosted()].some((each) => this.of(each) !== undefined)
  }

  #entryOf(hosted: HostedPartition): ReplicaEntry {
    const image = this.#deps.image()
    const config = hosted.config()
    const entry = this.#replicas.getOrInsertComputed(hosted, () => ({
      image: undefined,
      config,
      tier: undefined,
      untiered: undefined,
      growth: undefined,
    }))
    if (entry.image === image && entry.config === config) return entry
    entry.image = image
    entry.config = config
    // A deleted topic's configs are removed before its replicas are, or already belong to a new topic with the same
    // name.
    if (!image.topics.has(hosted.topicId)) return entry
    const policy = tierPolicy(image, this.#deps.nodeConfig, { name: hosted.topicName, config })
    if (policy !== undefined) entry.tier ??= new TieredPartition(this.#deps, hosted)
    entry.tier?.setPolicy(policy, storeGeneration(image, hosted.topicId))
    this.#detectEnabling(entry, hosted)
    return entry
  }

  /** Notifies the `TieredPartition` when its topic has enabled tiered storage. */
  #detectEnabling(entry: ReplicaEntry, { state, log }: HostedPartition): void {
    const leader = state.leader()
    if (entry.tier?.isInUse() === true) {
      if (entry.untiered !== undefined) entry.tier.onEnabled(entry.untiered)
      entry.untiered = undefined
    } else if (leader !== undefined && this.#deps.isServing())
      entry.untiered = { leader, localStart: log.startOffset() }
  }

  async #run(pollMs: number, signal: AbortSignal): Promise<void> {
    const { ports, hosted, blocks, indexes } = this.#deps
    while (!signal.aborted) {
      for (const each of hosted()) {
        const entry = this.#entryOf(each)
        this.#detectEnabling(entry, each)
        entry.tier?.maintainIfDue()
        entry.tier?.measureUploadLagMs()
        if (entry.tier?.isInUse() === true) measureGrowth(entry, each, ports.clock.nowMs())
      }
      blocks.evictIdle()
      indexes.evictIdle()
      const problem = this.#oldestProblem()
      this.#logHealth(problem)
      this.#verifyAll(problem)
      await sleep(ports.clock, pollMs, signal)
    }
  }

  /**
   * Repeats a broker-wide task while the broker is serving. `everyMs` is called at each poll, because the interval may
   * change.
   */
  #repeat(name: string, work: () => Promise<void>, everyMs: () => number): void {
    const { background, ports, isServing, nodeConfig } = this.#deps
    const { clock } = ports
    const pollMs = nodeConfig.settings['remote.log.manager.task.interval.ms']
    background.spawn(name, async (signal) => {
      for (let doneAtMs = -Infinity; !signal.aborted;) {
        const nowMs = clock.nowMs()
        const isDue = isServing() && nowMs - doneAtMs >= everyMs()
        if (isDue && (await this.#tryTask(name, work))) doneAtMs = nowMs
        await sleep(clock, pollMs, signal)
      }
    })
  }

  async #tryTask(name: string, work: () => Promise<void>): Promise<boolean> {
    const sinceMs = this.#problems.get(name)?.sinceMs ?? this.#deps.ports.clock.nowMs()
    try {
      await work()
      this.#problems.delete(name)
      return true
    } catch (cause) {
      if (!(cause instanceof ObjectStoreFault)) throw cause
      this.#problems.set(name, { message: cause.message, sinceMs })
      return false
    }
  }

  #oldestProblem(): TierProblem | undefined {
    let oldest: TierProblem | undefined
    const tiers = Array.from(this.#deps.hosted(), (each) =>
      this.#replicas.get(each)?.tier?.problem(),
    )
    for (const problem of [...this.#problems.values(), ...tiers])
      if (problem !== undefined && problem.sinceMs < (oldest?.sinceMs ?? Infinity)) oldest = problem
    return oldest
  }

  /**
   * An idle partition sends no requests. So once per persistent problem, all partitions verify their manifests, and
   * every affected topic is reported.
   */
  #verifyAll(problem: TierProblem | undefined): void {
    if (problem === undefined || problem.sinceMs <= this.#verifiedAtMs) return
    const nowMs = this.#deps.ports.clock.nowMs()
    if (nowMs - problem.sinceMs < verifyAfterMs) return
    this.#verifiedAtMs = nowMs
    for (const each of this.#deps.hosted()) this.#replicas.get(each)?.tier?.verify()
  }

  /**
   * Logs once a minute while the store is failing and once when it recovers, regardless of the number of partitions.
   */
  #logHealth(problem: TierProblem | undefined): void {
    const { telemetry, clock } = this.#deps.ports
    if (problem === undefined) {
      if (this.#loggedAtMs > -Infinity) telemetry.log('info', 'object-store-works')
      this.#loggedAtMs = -Infinity
    } else if (clock.nowMs() - this.#loggedAtMs >= logIntervalMs) {
      telemetry.log('warn', 'object-store-failed', { reason: problem.message })
      this.#loggedAtMs = clock.nowMs()
    }
  }
}

/** The queue needs no limit: a partition has one upload at a time, and the cache limits reads. */
function transfers(
  { ports, image, nodeConfig, background }: TierBrokerDeps,
  direction: 'copy' | 'fetch',
  concurrencyMax: number,
): Transfer {
  const semaphore = new Semaphore({ concurrencyMax, queueCountMax: Infinity })
  const throttle = new Throttle(ports.clock, () => {
    const rate = dynamicSetting(
      image(),
      nodeConfig,
      `remote.log.manager.${direction}.max.bytes.per.second`,
    )
    return rate < 0 ? Infinity : rate
  })
  return async (bytes, work) =>
    semaphore.run(async () => {
      await throttle.take(bytes, background.signal)
      return work()
    })
}

/** Updates a log's estimated growth rate. A sample in which the log has shrunk is ignored. */
function measureGrowth(entry: ReplicaEntry, { log }: HostedPartition, nowMs: number): void {
  const previous = entry.growth
  if (previous !== undefined && nowMs - previous.atMs < growthSampleMs) return
  const bytes = bytesOf(log.segments())
  let perSecond = previous?.perSecond ?? 0
  if (previous !== undefined && bytes >= previous.bytes) {
    const elapsedMs = nowMs - previous.atMs
    const weight = perSecond === 0 ? 1 : Math.min(1, elapsedMs / growthWindowMs)
    perSecond += weight * (((bytes - previous.bytes) * 1000) / elapsedMs - perSecond)
  }
  entry.growth = { atMs: nowMs, bytes, perSecond }
}

/**
 * Deletes the objects of a deleted topic, `remote.log.keep.after.delete.ms` after the deletion. Such a topic has no
 * leaders, so the serving broker with the lowest ID does this. It is harmless if two brokers do it at once.
 *
 * Invariant: only topics that the metadata marks as deleted are purged, never unknown ones. So a cluster recreated on
 * the same bucket, even with the same ID, leaves the old cluster's backups intact.
 */
class DeletedTopicCleaner {
  readonly #deps: TierDeps
  readonly #removeConfig: (key: string) => Promise<void>
  readonly #ages = new Ages()
  /** The times in the bucket's deletion markers, by topic ID. */
  readonly #deletedAtMs = new Map<string, number>()

  /** `removeConfig` requests that the controller remove a cluster config. */
  constructor(deps: TierDeps, removeConfig: (key: string) => Promise<void>) {
    this.#deps = deps
    this.#removeConfig = removeConfig
  }

  /** Rejects with `ObjectStoreFault`. */
  async runOnce(): Promise<void> {
    const { nodeConfig, clusterId, time, ports } = this.#deps
    const image = this.#deps.image()
    const configs = image.configs.get(clusterResource) ?? {}
    for (const topicId of this.#deletedAtMs.keys())
      if (configs[deletedTopicPrefix + topicId] === undefined) this.#deletedAtMs.delete(topicId)
    if (!isLowestBroker(image, nodeConfig.nodeId)) return
    const keepMs = (): number =>
      dynamicSetting(this.#deps.image(), nodeConfig, 'remote.log.keep.after.delete.ms')
    for (const [key, topic] of Object.entries(configs)) {
      const topicId = key.slice(deletedTopicPrefix.length)
      if (!key.startsWith(deletedTopicPrefix) || !isUuid(topicId)) continue
      // A topic that disabled tiered storage also has such a config, but its leaders delete its objects.
      if (image.topics.has(topicIdOf(topicId))) continue
      const prefix = topicPrefix({ clusterId, topicId })
      const atMs = this.#deletedAtMs.get(topicId) ?? (await this.#ensureDeletionMarker(prefix))
      if (atMs === undefined) continue
      this.#deletedAtMs.set(topicId, atMs)
      const ageMs = this.#ages.at(time.now())(topicId, atMs)
      if (ageMs < keepMs()) continue
      if (!(await this.#deps.confirmConfigs()) || ageMs < keepMs()) return
      // An unmounted store has nothing to remove, and the objects would stay once it returns.
      const storedAtMs = await this.#ensureDeletionMarker(prefix)
      this.#deletedAtMs.set(topicId, storedAtMs ?? atMs)
      if (storedAtMs !== atMs) continue
      await this.#removeAll(prefix)
      ports.telemetry.log('info', 'deleted-topic-removed', { topic, topicId })
      await this.#removeConfig(key)
    }
    this.#ages.sweep()
  }

  /**
   * Returns the time in the topic's deletion marker, and writes the marker if there is none. Returns undefined if
   * another broker wrote it first.
   */
  async #ensureDeletionMarker(prefix: string): Promise<number | undefined> {
    const { bucket, ports } = this.#deps
    const found = await bucket.get(prefix + deletionMarkerName, decodeDeletion)
    if (found !== undefined) return found.value
    const atMs = ports.clock.wallMs()
    const version = await bucket.swap(prefix + deletionMarkerName, encodeDeletion(atMs))
    return version === undefined ? undefined : atMs
  }

  /** Manifests are deleted first, so that none references a missing object. The deletion marker is deleted last. */
  async #removeAll(prefix: string): Promise<void> {
    const { bucket } = this.#deps
    const directories = (await bucket.list(prefix)).filter((name) => name.endsWith('/'))
    for (const directory of directories) await bucket.remove(prefix + directory + manifestName)
    for (const directory of directories)
      await mapBounded(deleteConcurrencyMax, await bucket.list(prefix + directory), async (name) =>
        bucket.remove(prefix + directory + name),
      )
    await bucket.remove(prefix + deletionMarkerName)
  }
}
