/**
 * Runs one mirror on one broker until the mirror's settings change. It finds the mirror partitions that this broker
 * leads, looks up their source leaders, assigns each to the fetcher for that source broker, and seals the partitions
 * that are being promoted.
 */
import { RateLimiter } from '../../../base/rate-limiter.ts'
import { type NodeId } from '../../../base/id.ts'
import { type MirrorSettings } from '../../../protocol/core/api/mirror-state.ts'
import { type Address, addressText } from '../../../client/core/address.ts'
import { topicsOfMirror } from '../../../cluster/metadata/core/image/mirrors.ts'
import { type MirrorRecord } from '../../../cluster/metadata/core/records/mirror.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { MirrorFetcher, type FetcherDeps } from './mirror-fetcher.ts'
import { haltUpdate, MirrorPartition, type MirrorUpdate, storeUpdates } from './mirror-partition.ts'
import { type MirrorDeps } from './mirror-deps.ts'
import { advanceSealing } from './seal.ts'
import { SourceCluster, type SourceMetadata } from './source-cluster.ts'
import { orFault } from './source-link.ts'
import { MirrorCoordinator } from './mirror-coordinator.ts'

/** The source's metadata is refreshed at least this often, and never more often than `refreshMsMin`. */
const metadataMaxAgeMs = 5000
const refreshMsMin = 200
const sealPauseMs = 20

export class MirrorRunner {
  readonly coordinator: MirrorCoordinator
  readonly #deps: FetcherDeps
  readonly #mirror: MirrorRecord
  readonly #source: SourceCluster
  /** Fetch requests long-poll at the source, so they use separate connections. */
  readonly #fetchSource: SourceCluster
  readonly #fetchers = new Map<string, MirrorFetcher>()
  readonly #abort = new AbortController()
  /** Notified after each `reconcile`, and when a fetcher requests a metadata refresh. */
  readonly #changed = new Notifier()
  #partitions = new Map<string, MirrorPartition>()
  #isMetadataStale = false
  #bytesPerSecond = Infinity

  constructor(deps: MirrorDeps, mirror: MirrorRecord) {
    const { ports } = deps
    const { settings, sourceId } = mirror
    this.#mirror = mirror
    this.#source = new SourceCluster(ports, settings, sourceId)
    this.#fetchSource = new SourceCluster(ports, settings, sourceId)
    this.coordinator = new MirrorCoordinator(deps, mirror)
    this.#deps = {
      ...deps,
      budget: new RateLimiter({ burstMs: 250, waitMsMax: 600_000 }),
      bytesPerSecond: () => this.#bytesPerSecond,
      refreshMetadata: () => {
        this.#isMetadataStale = true
        this.#changed.notify()
      },
    }
  }

  /** Whether this runner was created with the settings and the stopped state of this record. */
  matches({ settings, phase }: MirrorRecord): boolean {
    const isStopped = this.#mirror.phase === 'stopped'
    return isStopped === (phase === 'stopped') && isSame(settings, this.#mirror.settings)
  }

  start(): void {
    const { background } = this.#deps
    const { signal } = this.#abort
    background.spawn('mirror-seals', async () => this.#seal(signal))
    background.spawn('mirror-coordinator', async () => this.coordinator.run(signal))
    if (this.#mirror.phase === 'stopped') return
    background.spawn('mirror-layout', async () => this.#refreshLoop(signal))
  }

  close(): void {
    this.#abort.abort()
    this.#source.close()
    this.#fetchSource.close()
    this.coordinator.close()
  }

  /** The mirror partitions that this broker leads, including promoted ones. */
  partitions(): readonly MirrorPartition[] {
    return [...this.#partitions.values()].filter((mirrored) => mirrored.isLeader())
  }

  /** Must be called whenever partition leadership may have changed. */
  reconcile(): void {
    const { metadata, partitions, budget } = this.#deps
    const { mirrors, topics } = metadata.current()
    const { sourceId, settings } = this.#mirror
    const previous = this.#partitions
    this.#partitions = new Map()
    for (const hosted of partitions.all()) {
      const leader = hosted.state.leader()
      if (leader === undefined || mirrors.topics.get(hosted.topicId)?.sourceId !== sourceId)
        continue
      const known = previous.get(hosted.key)
      const mirrored =
        known?.leader === leader ? known : new MirrorPartition(this.#deps, hosted, leader)
      this.#partitions.set(hosted.key, mirrored)
    }
    this.#changed.notify()
    if (settings.bytesPerSecondMax === undefined) return
    const leaders = new Set<NodeId>()
    for (const { topicId, phase } of topicsOfMirror(mirrors, sourceId))
      for (const { leader } of topics.get(topicId)?.partitions ?? [])
        if (phase === 'copying' && leader !== undefined) leaders.add(leader)
    this.#bytesPerSecond = settings.bytesPerSecondMax / Math.max(1, leaders.size)
    budget.setRate(this.#bytesPerSecond)
  }

  async #refreshLoop(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps.ports
    const isDue = (): boolean =>
      this.#isMetadataStale ||
      this.partitions().some((mirrored) => mirrored.source === undefined && mirrored.isCopying())
    while (!signal.aborted) {
      if (this.#isMetadataStale) this.#source.rotateBroker()
      this.#isMetadataStale = false
      const copying = this.partitions().filter((mirrored) => mirrored.isCopying())
      const areLocated = await this.#assignFetchers(copying, signal)
      if (copying.length > 0)
        await sleep(clock, areLocated ? refreshMsMin : 5 * refreshMsMin, signal)
      await this.#changed.until(isDue, { signal, timeout: { clock, ms: metadataMaxAgeMs } })
    }
  }

  /** Assigns each partition to a fetcher. Returns false if any is left without one. */
  async #assignFetchers(
    partitions: readonly MirrorPartition[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const names = [...new Set(partitions.map(({ hosted }) => hosted.topicName))]
    const sourceMetadata =
      names.length === 0 ? undefined : await orFault(this.#source.fetchMetadata(names))
    if (signal.aborted) return false
    if (sourceMetadata instanceof TransportFault) {
      for (const mirrored of partitions)
        if (mirrored.compared === undefined) mirrored.backOff(sourceMetadata.message)
      return false
    }
    const updates: MirrorUpdate[] = []
    const assigned = new Map<MirrorFetcher, MirrorPartition[]>()
    for (const mirrored of partitions) {
      const address = sourceMetadata && locatePartition(mirrored, sourceMetadata, updates)
      if (address === undefined) continue
      const copy = mirrored.planUpdate()
      // The fetcher stores the first update, which already includes the caught-up time.
      if (copy.beginsAt !== undefined && copy !== mirrored.stored())
        updates.push({ mirror: mirrored, copy })
      const fetcher = this.#fetcherFor(address)
      if (assigned.get(fetcher)?.push(mirrored) === undefined) assigned.set(fetcher, [mirrored])
    }
    for (const fetcher of this.#fetchers.values()) fetcher.assign(assigned.get(fetcher) ?? [])
    await storeUpdates(this.#deps, updates)
    const areLocated = partitions.every(({ source }) => source !== undefined)
    this.#isMetadataStale ||= !areLocated
    return areLocated
  }

  #fetcherFor(address: Address): MirrorFetcher {
    const known = this.#fetchers.get(addressText(address))
    if (known !== undefined) return known
    const fetcher = new MirrorFetcher(this.#deps, this.#fetchSource.link(address))
    this.#fetchers.set(addressText(address), fetcher)
    this.#deps.background.spawn('mirror-fetch', async () => fetcher.run(this.#abort.signal))
    return fetcher
  }

  async #seal(signal: AbortSignal): Promise<void> {
    const due = (): readonly MirrorPartition[] =>
      this.partitions().filter(
        (mirrored) => mirrored.topic()?.phase === 'promoting' && !mirrored.stored().isSealed,
      )
    while (await this.#changed.until(() => due().length > 0, { signal })) {
      if (signal.aborted) return
      await advanceSealing(this.#deps, due())
      await sleep(this.#deps.ports.clock, sealPauseMs, signal)
    }
  }
}

/**
 * Sets a partition's location at the source and returns its source leader's address. If that fails, the partition backs
 * off, or an update that stops it is added to `updates`.
 */
function locatePartition(
  mirrored: MirrorPartition,
  sourceMetadata: SourceMetadata,
  updates: MirrorUpdate[],
): Address | undefined {
  const { topicName, partition } = mirrored.hosted
  const { id, error, partitions = [] } = sourceMetadata.topics.get(topicName) ?? {}
  const source = partitions[partition]
  const address = sourceMetadata.brokers.get(source?.leaderId ?? -1)
  const knownId = mirrored.topic()?.sourceTopicId
  mirrored.source = undefined
  if (id !== undefined && knownId !== undefined && id !== knownId) {
    const message = `the source topic was deleted and recreated: its ID is ${id}, but the mirrored ID is ${knownId}`
    updates.push(haltUpdate(mirrored, { reason: 'recreated', message }))
  } else if (error === 'UNKNOWN_TOPIC_OR_PARTITION')
    mirrored.backOff('the topic no longer exists at the source')
  else if (error !== undefined) mirrored.backOff(`the source returned ${error}`)
  else if (source === undefined) mirrored.backOff('the partition no longer exists at the source')
  else if (address === undefined) mirrored.backOff('it has no leader at the source')
  else mirrored.source = source
  return mirrored.source && address
}

function isSame(one: MirrorSettings, other: MirrorSettings): boolean {
  return one === other || JSON.stringify(one) === JSON.stringify(other)
}
