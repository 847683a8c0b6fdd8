/**
 * Fetches from one source broker, like a `read_uncommitted` consumer, for the mirror partitions that this broker leads.
 * It appends the same batches at the same offsets. The next fetch is in flight while the followers replicate the
 * previous response. For lagging partitions it is sent even before that response is validated.
 *
 * Invariants:
 * - A batch is appended only if it arrived over the connection, and under the source leader epoch, for which the
 *   histories were compared.
 * - A batch's source epoch is in the metadata log before the batch is in the partition's log.
 */
import { type Moment } from '../../../base/ages.ts'
import { assert } from '../../../base/assert.ts'
import { type RateLimiter } from '../../../base/rate-limiter.ts'
import { offset, type Offset } from '../../../base/id.ts'
import { addressText } from '../../../client/core/address.ts'
import { nextOffsetOf, withEpochRanges } from '../core/history.ts'
import {
  validateImported,
  declaredEndOffset,
  type ImportedBatches,
} from '../../../protocol/core/record/imported-batches.ts'
import { encodeGap } from '../../../protocol/core/record/producer-reset.ts'
import { noTopicId } from '../../../protocol/kafka/core/apis/plan.ts'
import { type Read } from '../../../protocol/kafka/core/schema.ts'
import { fetchApi } from '../../../protocol/kafka/core/schemas/log.ts'
import { StorageFault, TransportFault } from '../../../ports/fault.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { compareHistories, type LocatedPartition, sourceErrorMessage } from './compare-histories.ts'
import {
  haltUpdate,
  type MirrorPartition,
  type MirrorUpdate,
  progressTime,
  storeUpdates,
} from './mirror-partition.ts'
import { type MirrorDeps } from './mirror-deps.ts'
import { byTopic, partitionName } from './source-cluster.ts'
import { orFault, type SourceLink } from './source-link.ts'
import { responseBytesAt } from '../../../client/core/link-state.ts'

/** The dependencies shared by all fetchers of one mirror on one broker. */
export interface FetcherDeps extends MirrorDeps {
  readonly budget: RateLimiter
  /** This broker's share of the mirror's bandwidth limit, or `Infinity` if there is none. */
  readonly bytesPerSecond: () => number
  /** Called when the source's metadata appears to be stale. */
  readonly refreshMetadata: () => void
}

type Fetched = Read<typeof fetchApi.response>['responses'][number]['partitions'][number]

interface RequestedPartition extends LocatedPartition {
  /** The log end offset that the partition must have for the response to be appended. */
  readonly endOffset: Offset
  readonly requestedAt: Moment
}

interface FetchResult {
  readonly requested: readonly RequestedPartition[]
  readonly partitions: ReadonlyMap<string, Fetched>
  readonly bytes: number
  readonly throttleMs: number
}

interface ValidatedFetch {
  readonly requested: RequestedPartition
  readonly checked: ImportedBatches
}

const responseBytesMax = 16 * 1024 * 1024
const partitionBytesMax = 4 * 1024 * 1024
/** No fetch is sent while this many bytes are waiting for replication. */
const uncommittedBytesMax = 2 * responseBytesMax
/** After this time, an uncommitted append holds back only its own partition. */
const commitMsMax = 5000
const waitMsMax = 500
/** The maximum wait of a fetch while other partitions are about to become fetchable. */
const shortWaitMs = 10
const idleTimeoutMs = 15_000
/** From this version on, Fetch identifies topics by ID (KIP-516). */
const topicIdVersionMin = 13
const noBytes = new Uint8Array(0)

export class MirrorFetcher {
  readonly #deps: FetcherDeps
  readonly #link: SourceLink
  readonly #changed = new Notifier()
  #partitions: readonly MirrorPartition[] = []
  #uncommittedBytes = 0
  #roundCount = 0
  /** Follows the speed of the link, because nothing is appended until a whole response has arrived. */
  #linkBytesMax = 256 * 1024

  constructor(deps: FetcherDeps, link: SourceLink) {
    this.#deps = deps
    this.#link = link
  }

  /** Sets the partitions whose source leader is this fetcher's broker. */
  assign(mirrored: readonly MirrorPartition[]): void {
    this.#partitions = mirrored
    this.#changed.notify()
  }

  /** Fetches until `signal` aborts. The owner of the link then closes it. */
  async run(signal: AbortSignal): Promise<void> {
    const { ports, budget } = this.#deps
    const { clock } = ports
    while (!signal.aborted) {
      const fetchable = this.#fetchable()
      const waitMs = budget.waitMs(clock.nowMs())
      if (waitMs > 0) await sleep(clock, Math.min(waitMs, waitMsMax), signal)
      else if (!fetchable.some(hasCapacity) || this.#uncommittedBytes >= uncommittedBytesMax) {
        const timeout = this.#partitions.length > 0 && { timeout: { clock, ms: waitMsMax / 2 } }
        await this.#changed.wait({ signal, ...timeout })
      } else await this.#tryRound(fetchable, signal)
    }
  }

  #fetchable(): readonly LocatedPartition[] {
    return this.#partitions.flatMap((mirror) => {
      const isFetchable =
        mirror.isCopying() && !mirror.isBackingOff() && mirror.appendBlocker() === undefined
      return isFetchable && mirror.source !== undefined ? [{ ...mirror.source, mirror }] : []
    })
  }

  async #tryRound(fetchable: readonly LocatedPartition[], signal: AbortSignal): Promise<void> {
    const fault = await orFault(this.#round(fetchable, signal))
    if (!(fault instanceof TransportFault) || signal.aborted) return
    for (const { mirror } of fetchable)
      if (this.#partitions.includes(mirror)) mirror.backOff(fault.message)
    this.#deps.refreshMetadata()
  }

  async #round(fetchable: readonly LocatedPartition[], signal: AbortSignal): Promise<void> {
    const link = this.#link
    await link.open()
    const connection = this.#connection()
    const isCompared = ({ mirror: { compared }, leaderEpoch }: LocatedPartition): boolean =>
      compared?.connection === this.#connection() && compared.sourceEpoch === leaderEpoch
    const uncompared = fetchable.filter((copy) => !isCompared(copy))
    if (
      uncompared.length > 0 &&
      !(await compareHistories(this.#deps, { link, connection }, uncompared))
    )
      this.#deps.refreshMetadata()
    const ready = fetchable.filter(
      (copy) => isCompared(copy) && hasCapacity(copy) && copy.mirror.isCopying(),
    )
    if (ready.length === 0) return
    const mayAppend = (copy: RequestedPartition): boolean =>
      !signal.aborted &&
      isCompared(copy) &&
      copy.mirror.isCopying() &&
      copy.mirror.appendBlocker() === undefined &&
      copy.mirror.hosted.log.endOffset() === copy.endOffset
    const requested = this.#rotated(ready, this.#roundCount++, ({ mirror }) =>
      mirror.hosted.log.endOffset(),
    )
    const result = await this.#fetch(
      requested,
      fetchable.every(hasCapacity) ? waitMsMax : shortWaitMs,
    )
    const { throttleMs } = await this.#processPipelined(result, mayAppend)
    const { clock } = this.#deps.ports
    if (throttleMs > 0) await sleep(clock, Math.min(throttleMs, idleTimeoutMs), signal)
  }

  /**
   * Processes a response, keeps fetching while the partitions lag, and returns the last response. The source prepares
   * the next response while this one is validated and appended. If a log then does not end where the batch headers
   * claimed, `mayAppend` drops the prefetched data for it.
   */
  async #processPipelined(
    first: FetchResult,
    mayAppend: (copy: RequestedPartition) => boolean,
  ): Promise<FetchResult> {
    for (let result = first; ;) {
      const following = result.requested.every(mayAppend) ? this.#planPrefetch(result) : undefined
      const prefetch = following && orFault(this.#fetch(following, shortWaitMs))
      if (prefetch !== undefined) await sleep(this.#deps.ports.clock, 0) // lets the request go out first
      const [next] = await Promise.all([prefetch, this.#process(result, mayAppend)])
      if (next === undefined) return result
      if (next instanceof TransportFault) throw next
      result = next
    }
  }

  /**
   * Plans the fetch that follows a response that is not processed yet. Returns undefined if `run` must decide on the
   * next fetch.
   */
  #planPrefetch({
    requested,
    partitions,
    bytes,
    throttleMs,
  }: FetchResult): readonly RequestedPartition[] | undefined {
    const isLimited = throttleMs > 0 || this.#deps.bytesPerSecond() < Infinity
    const isFull =
      this.#uncommittedBytes + bytes >= uncommittedBytesMax || !requested.every(hasCapacity)
    if (isLimited || isFull || bytes === 0) return undefined
    const fetchable = new Set(this.#fetchable().map(({ mirror }) => mirror))
    if (
      fetchable.size !== requested.length ||
      !requested.every(({ mirror }) => fetchable.has(mirror))
    )
      return undefined
    const fetchedOf = (copy: LocatedPartition): Fetched | undefined =>
      partitions.get(partitionName(copy))
    const following = this.#rotated(requested, 1, (copy) =>
      declaredEndOffset(fetchedOf(copy)?.records ?? noBytes, copy.endOffset),
    )
    const isBehind = following.some(
      (copy) => copy.endOffset < (fetchedOf(copy)?.highWatermark ?? 0),
    )
    return isBehind ? following : undefined
  }

  /**
   * Orders the partitions of one fetch. The source fills its response in request order, so the partitions take turns
   * being first.
   */
  #rotated<C extends LocatedPartition>(
    mirrored: readonly C[],
    rotation: number,
    endOf: (copy: C) => Offset,
  ): RequestedPartition[] {
    const requestedAt = progressTime(this.#deps)
    const first = rotation % mirrored.length
    const rotated = [...mirrored.slice(first), ...mirrored.slice(0, first)]
    return rotated.map((copy) => ({ ...copy, endOffset: endOf(copy), requestedAt }))
  }

  #connection(): string {
    return `${addressText(this.#link.address)}/${this.#link.connectCount}`
  }

  async #fetch(requested: readonly RequestedPartition[], maxWaitMs: number): Promise<FetchResult> {
    const { budget, bytesPerSecond, ports } = this.#deps
    const maxBytes = Math.ceil(Math.min(responseBytesMax, this.#linkBytesMax, bytesPerSecond() / 4))
    const sentAtMs = ports.clock.nowMs()
    const topics = byTopic(requested).map(([topic, mirrored]) => ({
      topic,
      topicId: mirrored[0]?.topicId ?? noTopicId,
      partitions: mirrored.map(({ partition, leaderEpoch, mirror, endOffset }) => ({
        partition,
        currentLeaderEpoch: leaderEpoch,
        fetchOffset: nextOffsetOf(mirror.stored(), endOffset),
        partitionMaxBytes: Math.min(partitionBytesMax, maxBytes),
      })),
    }))
    const hasIds = topics.every(({ topicId }) => topicId !== noTopicId)
    const result = await this.#link.request(
      fetchApi,
      { maxWaitMs, minBytes: 1, maxBytes, topics, forgottenTopicsData: [] },
      { min: 10, max: hasIds ? topicIdVersionMin : topicIdVersionMin - 1, idleTimeoutMs },
    )
    if (result.errorCode !== 0)
      throw new TransportFault('rejected', sourceErrorMessage(result.errorCode, this.#link))
    const names = new Map(topics.map(({ topic, topicId }) => [topicId, topic]))
    const partitions = new Map<string, Fetched>()
    let bytes = 0
    for (const { topic: named, topicId, partitions: responses } of result.responses) {
      const topic = named === '' ? (names.get(topicId) ?? '') : named
      for (const fetched of responses) {
        bytes += fetched.records?.length ?? 0
        partitions.set(partitionName({ topic, partition: fetched.partitionIndex }), fetched)
      }
    }
    const elapsedMs = Math.max(1, ports.clock.nowMs() - sentAtMs)
    const suitedBytes = responseBytesAt(bytes / elapsedMs)
    // A small, prompt response says nothing about the link.
    if (suitedBytes > this.#linkBytesMax || suitedBytes < bytes) this.#linkBytesMax = suitedBytes
    budget.spend(bytes, ports.clock.nowMs())
    return { requested, partitions, bytes, throttleMs: result.throttleTimeMs }
  }

  /** Appends the batches that need no metadata update immediately, and the rest once their updates are stored. */
  async #process(
    { requested: all, partitions: responses }: FetchResult,
    mayAppend: (copy: RequestedPartition) => boolean,
  ): Promise<void> {
    const updates: MirrorUpdate[] = []
    const deferred: ValidatedFetch[] = []
    for (const requested of all.filter(mayAppend)) {
      const { mirror } = requested
      // A source that throttles the client responds without any partitions.
      const fetched = responses.get(partitionName(requested))
      const checked = fetched && this.#check(requested, fetched)
      if (fetched === undefined || checked === undefined) continue
      const isWithheld =
        (fetched.records ?? noBytes).length === 0 && fetched.highWatermark > mirror.nextOffset()
      // Only the first partition of a request is sure to get a share of the response.
      if (!isWithheld || requested === all[0]) mirror.noteResponse(isWithheld)
      if ('mirror' in checked) updates.push(checked)
      else if (this.#append({ requested, checked }))
        this.#followLogStart(mirror, fetched.logStartOffset)
      else {
        updates.push({
          mirror,
          copy: withEpochRanges(mirror.stored(), checked.ranges, mirror.leaderEpoch),
        })
        deferred.push({ requested, checked })
      }
    }
    this.#deps.announcer.flush()
    await storeUpdates(this.#deps, updates)
    for (const validated of deferred) if (mayAppend(validated.requested)) this.#append(validated)
    this.#deps.announcer.flush()
  }

  /**
   * Returns the batches to append, or the metadata update that stops the partition. Returns undefined if the partition
   * backs off.
   */
  #check(
    requested: RequestedPartition,
    fetched: Fetched,
  ): ImportedBatches | MirrorUpdate | undefined {
    const { mirror, endOffset, requestedAt } = requested
    const { hosted, progress } = mirror
    if (fetched.errorCode !== 0) {
      mirror.backOff(sourceErrorMessage(fetched.errorCode, this.#link))
      this.#deps.refreshMetadata()
      return undefined
    }
    if (fetched.preferredReadReplica >= 0) {
      mirror.backOff(
        `the source redirects fetches to broker ${fetched.preferredReadReplica}, but a mirror reads only from leaders: make its replica.selector.class choose the leader for clients without a rack`,
      )
      return undefined
    }
    const checked = validateImported(fetched.records ?? noBytes, endOffset)
    if (checked.ok) {
      mirror.clearProblem()
      const source = { endOffset: fetched.highWatermark, at: requestedAt }
      progress.onFetchResponse(source, { highWatermark: hosted.state.highWatermark(), endOffset })
      const validated = { ...checked, endOffset, now: progressTime(this.#deps) }
      const halt = progress.checkCompaction(mirror.stored(), hosted.config(), validated)
      if (halt !== undefined) return haltUpdate(mirror, halt)
      const next = mirror.nextOffset()
      // A source whose records were all deleted still has an end offset, and the next record belongs there.
      const isEmptied = endOffset < next && fetched.highWatermark === next
      return isEmptied && checked.batches.length === 0
        ? { ...checked, batches: encodeGap(next) }
        : checked
    }
    const { why, message } = checked
    if (why !== 'damaged')
      return haltUpdate(mirror, { reason: why === 'unusable' ? why : 'diverged', message })
    mirror.backOff(message)
    return undefined
  }

  /** Returns false if the source epochs of the batches are not stored yet. */
  #append({ requested, checked: { batches, ranges } }: ValidatedFetch): boolean {
    const { mirror } = requested
    const { appender, announcer, background, ports } = this.#deps
    const bytes = batches.length
    if (bytes === 0) return true
    const stored = mirror.stored()
    if (withEpochRanges(stored, ranges, mirror.leaderEpoch) !== stored) return false
    assert(mirror.isCopying(), 'batches are appended only to a partition that is being mirrored')
    assert(
      mirror.compared?.connection === this.#connection() &&
        mirror.compared.sourceEpoch === requested.leaderEpoch,
      'batches come from the connection and leader epoch under which the histories were compared',
    )
    assert(
      mirror.hosted.log.endOffset() === requested.endOffset,
      'batches are appended where they were requested',
    )
    const appended = appender.appendImported(mirror.hosted, mirror.leader, batches)
    announcer.partitionChanged(mirror.hosted)
    mirror.requiredHighWatermark = appended.baseOffset
    this.#uncommittedBytes += bytes
    background.spawn('mirror-commit', async () => {
      await appender.awaitCommit(mirror.hosted, appended, ports.clock.nowMs() + commitMsMax)
      this.#uncommittedBytes -= bytes
      assert(this.#uncommittedBytes >= 0, 'each append is counted as uncommitted once')
      this.#changed.notify()
    })
    return true
  }

  /**
   * Deletes the records that the source has deleted. Nothing else would delete them from a topic that its consumers
   * purge.
   */
  #followLogStart({ hosted }: MirrorPartition, sourceStart: number): void {
    const { background, announcer } = this.#deps
    const start = Math.min(sourceStart, hosted.state.highWatermark())
    // With tiered storage, the local start offset may advance only over uploaded records.
    if (start <= hosted.log.startOffset() || hosted.remote() !== undefined) return
    background.spawn('mirror-start', async () => {
      try {
        if (!(await hosted.startAt(offset(start)))) return
      } catch (cause) {
        if (cause instanceof StorageFault) return // the log directory reports the fault, and the next response retries
        throw cause
      }
      announcer.partitionChanged(hosted)
      announcer.flush()
    })
  }
}

function hasCapacity({ mirror }: LocatedPartition): boolean {
  return mirror.hosted.state.highWatermark() >= mirror.requiredHighWatermark
}
