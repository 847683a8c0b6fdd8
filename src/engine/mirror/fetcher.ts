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
import { type Moment } from '../../base/ages.ts'
import { assert } from '../../base/assert.ts'
import { type Budget } from '../../base/budget.ts'
import { offset, type Offset } from '../../base/id.ts'
import { addressText } from '../../core/client/address.ts'
import { nextOffsetOf, withEpochRanges } from '../../core/mirror/history.ts'
import {
  validateImported,
  declaredEndOffset,
  type ImportedBatches,
} from '../../core/record/copied-batches.ts'
import { encodeGap } from '../../core/record/producer-reset.ts'
import { noTopicId } from '../../core/wire/apis/step.ts'
import { type Read } from '../../core/wire/schema.ts'
import { fetchApi } from '../../core/wire/schemas/log.ts'
import { StorageFault, TransportFault } from '../ports/fault.ts'
import { Notifier } from '../runtime/bell.ts'
import { sleep } from '../runtime/sleep.ts'
import { compareHistories, type LocatedPartition, sourceErrorMessage } from './compare.ts'
import { haltNote, type MirrorPartition, type Note, progressTime, storeNotes } from './led-copy.ts'
import { type MirrorDeps } from './mirror-parts.ts'
import { byTopic, nameOf } from './source-cluster.ts'
import { orFault, type SourceLink } from './source-link.ts'

/** The dependencies shared by all fetchers of one mirror on one broker. */
export interface FetcherDeps extends MirrorDeps {
  readonly budget: Budget
  /** This broker's share of the mirror's bandwidth limit, or `Infinity` if there is none. */
  readonly bytesPerSecond: () => number
  /** Called when the source's metadata appears to be stale. */
  readonly doubt: () => void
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

interface Arrived {
  readonly requested: RequestedPartition
  readonly checked: ImportedBatches
}

const responseBytesMax = 16 * 1024 * 1024
const partitionBytesMax = 4 * 1024 * 1024
/** No fetch is sent while this many bytes are waiting for replication. */
const waitingBytesMax = 2 * responseBytesMax
/** After this time, an uncommitted append holds back only its own partition. */
const commitMsMax = 5000
const waitMsMax = 500
/** The maximum wait of a fetch while other partitions are about to become fetchable. */
const shortWaitMs = 10
const silenceMsMax = 15_000
/** From this version on, Fetch identifies topics by ID (KIP-516). */
const idsVersion = 13
const nothing = new Uint8Array(0)

export class Fetcher {
  readonly #deps: FetcherDeps
  readonly #link: SourceLink
  readonly #changed = new Notifier()
  #partitions: readonly MirrorPartition[] = []
  #waitingBytes = 0
  #roundCount = 0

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
      const due = this.#due()
      const waitMs = budget.waitMs(clock.nowMs())
      if (waitMs > 0) await sleep(clock, Math.min(waitMs, waitMsMax), signal)
      else if (!due.some(hasCapacity) || this.#waitingBytes >= waitingBytesMax) {
        const timeout = this.#partitions.length > 0 && { timeout: { clock, ms: waitMsMax / 2 } }
        await this.#changed.wait({ signal, ...timeout })
      } else await this.#tryRound(due, signal)
    }
  }

  #due(): readonly LocatedPartition[] {
    return this.#partitions.flatMap((led) => {
      const isDue = led.isCopying() && !led.isResting() && led.hindrance() === undefined
      return isDue && led.source !== undefined ? [{ ...led.source, led }] : []
    })
  }

  async #tryRound(due: readonly LocatedPartition[], signal: AbortSignal): Promise<void> {
    const fault = await orFault(this.#round(due, signal))
    if (!(fault instanceof TransportFault) || signal.aborted) return
    for (const { led } of due) if (this.#partitions.includes(led)) led.rest(fault.message)
    this.#deps.doubt()
  }

  async #round(due: readonly LocatedPartition[], signal: AbortSignal): Promise<void> {
    const link = this.#link
    await link.open()
    const connection = this.#connection()
    const isCompared = ({ led: { compared }, leaderEpoch }: LocatedPartition): boolean =>
      compared?.connection === this.#connection() && compared.sourceEpoch === leaderEpoch
    const unsure = due.filter((copy) => !isCompared(copy))
    if (unsure.length > 0 && !(await compareHistories(this.#deps, { link, connection }, unsure)))
      this.#deps.doubt()
    const ready = due.filter(
      (copy) => isCompared(copy) && hasCapacity(copy) && copy.led.isCopying(),
    )
    if (ready.length === 0) return
    const mayAppend = (copy: RequestedPartition): boolean =>
      !signal.aborted &&
      isCompared(copy) &&
      copy.led.isCopying() &&
      copy.led.hindrance() === undefined &&
      copy.led.hosted.log.endOffset() === copy.endOffset
    const requested = this.#inTurn(ready, this.#roundCount++, ({ led }) =>
      led.hosted.log.endOffset(),
    )
    const result = await this.#fetch(requested, due.every(hasCapacity) ? waitMsMax : shortWaitMs)
    const { throttleMs } = await this.#takeRow(result, mayAppend)
    const { clock } = this.#deps.ports
    if (throttleMs > 0) await sleep(clock, Math.min(throttleMs, silenceMsMax), signal)
  }

  /**
   * Processes a response, keeps fetching while the partitions lag, and returns the last response. The source prepares
   * the next response while this one is validated and appended. If a log then does not end where the batch headers
   * claimed, `mayAppend` drops the prefetched data for it.
   */
  async #takeRow(
    first: FetchResult,
    mayAppend: (copy: RequestedPartition) => boolean,
  ): Promise<FetchResult> {
    for (let result = first; ;) {
      const following = result.requested.every(mayAppend) ? this.#planAhead(result) : undefined
      const coming = following && orFault(this.#fetch(following, shortWaitMs))
      if (coming !== undefined) await sleep(this.#deps.ports.clock, 0) // lets the request go out first
      const [next] = await Promise.all([coming, this.#take(result, mayAppend)])
      if (next === undefined) return result
      if (next instanceof TransportFault) throw next
      result = next
    }
  }

  /**
   * Plans the fetch that follows a response that is not processed yet. Returns undefined if `run` must decide on the
   * next fetch.
   */
  #planAhead({
    requested,
    partitions,
    bytes,
    throttleMs,
  }: FetchResult): readonly RequestedPartition[] | undefined {
    const isLimited = throttleMs > 0 || this.#deps.bytesPerSecond() < Infinity
    const isFull = this.#waitingBytes + bytes >= waitingBytesMax || !requested.every(hasCapacity)
    if (isLimited || isFull || bytes === 0) return undefined
    const due = new Set(this.#due().map(({ led }) => led))
    if (due.size !== requested.length || !requested.every(({ led }) => due.has(led)))
      return undefined
    const fetchedOf = (copy: LocatedPartition): Fetched | undefined => partitions.get(nameOf(copy))
    const following = this.#inTurn(requested, 1, (copy) =>
      declaredEndOffset(fetchedOf(copy)?.records ?? nothing, copy.endOffset),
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
  #inTurn<C extends LocatedPartition>(
    mirrored: readonly C[],
    turnCount: number,
    endOf: (copy: C) => Offset,
  ): RequestedPartition[] {
    const requestedAt = progressTime(this.#deps)
    const first = turnCount % mirrored.length
    const turned = [...mirrored.slice(first), ...mirrored.slice(0, first)]
    return turned.map((copy) => ({ ...copy, endOffset: endOf(copy), requestedAt }))
  }

  #connection(): string {
    return `${addressText(this.#link.address)}/${this.#link.connectCount}`
  }

  async #fetch(requested: readonly RequestedPartition[], maxWaitMs: number): Promise<FetchResult> {
    const { budget, bytesPerSecond, ports } = this.#deps
    const maxBytes = Math.ceil(Math.min(responseBytesMax, bytesPerSecond() / 4))
    const topics = byTopic(requested).map(([topic, mirrored]) => ({
      topic,
      topicId: mirrored[0]?.topicId ?? noTopicId,
      partitions: mirrored.map(({ partition, leaderEpoch, led, endOffset }) => ({
        partition,
        currentLeaderEpoch: leaderEpoch,
        fetchOffset: nextOffsetOf(led.noted(), endOffset),
        partitionMaxBytes: Math.min(partitionBytesMax, maxBytes),
      })),
    }))
    const hasIds = topics.every(({ topicId }) => topicId !== noTopicId)
    const result = await this.#link.request(
      fetchApi,
      { maxWaitMs, minBytes: 1, maxBytes, topics, forgottenTopicsData: [] },
      { min: 10, max: hasIds ? idsVersion : idsVersion - 1, silenceMsMax },
    )
    if (result.errorCode !== 0)
      throw new TransportFault('rejected', sourceErrorMessage(result.errorCode))
    const names = new Map(topics.map(({ topic, topicId }) => [topicId, topic]))
    const partitions = new Map<string, Fetched>()
    let bytes = 0
    for (const { topic: named, topicId, partitions: responses } of result.responses) {
      const topic = named === '' ? (names.get(topicId) ?? '') : named
      for (const fetched of responses) {
        bytes += fetched.records?.length ?? 0
        partitions.set(nameOf({ topic, partition: fetched.partitionIndex }), fetched)
      }
    }
    budget.spend(bytes, ports.clock.nowMs())
    return { requested, partitions, bytes, throttleMs: result.throttleTimeMs }
  }

  /** Appends the batches that need no metadata update immediately, and the rest once their updates are stored. */
  async #take(
    { requested: all, partitions: responses }: FetchResult,
    mayAppend: (copy: RequestedPartition) => boolean,
  ): Promise<void> {
    const notes: Note[] = []
    const deferred: Arrived[] = []
    for (const requested of all.filter(mayAppend)) {
      const { led } = requested
      // A source that throttles the client responds without any partitions.
      const fetched = responses.get(nameOf(requested))
      const checked = fetched && this.#check(requested, fetched)
      if (fetched === undefined || checked === undefined) continue
      if ('led' in checked) notes.push(checked)
      else if (this.#append({ requested, checked })) this.#followStart(led, fetched.logStartOffset)
      else {
        notes.push({ led, copy: withEpochRanges(led.noted(), checked.stretches, led.leaderEpoch) })
        deferred.push({ requested, checked })
      }
    }
    this.#deps.announcer.flush()
    await storeNotes(this.#deps, notes)
    for (const arrived of deferred) if (mayAppend(arrived.requested)) this.#append(arrived)
    this.#deps.announcer.flush()
  }

  /**
   * Returns the batches to append, or the metadata update that stops the partition. Returns undefined if the partition
   * backs off.
   */
  #check(requested: RequestedPartition, fetched: Fetched): ImportedBatches | Note | undefined {
    const { led, endOffset, requestedAt } = requested
    const { hosted, progress } = led
    if (fetched.errorCode !== 0) {
      led.rest(sourceErrorMessage(fetched.errorCode))
      this.#deps.doubt()
      return undefined
    }
    const checked = validateImported(fetched.records ?? nothing, endOffset)
    if (checked.ok) {
      led.goOn()
      const source = { endOffset: fetched.highWatermark, at: requestedAt }
      progress.heard(source, { highWatermark: hosted.state.highWatermark(), endOffset })
      const arrived = { ...checked, endOffset, now: progressTime(this.#deps) }
      const halt = progress.checkCompaction(led.noted(), hosted.config(), arrived)
      if (halt !== undefined) return haltNote(led, halt)
      const next = led.nextOffset()
      // A source whose records were all deleted still has an end offset, and the next record belongs there.
      const isEmptied = endOffset < next && fetched.highWatermark === next
      return isEmptied && checked.batches.length === 0
        ? { ...checked, batches: encodeGap(next) }
        : checked
    }
    const { why, message } = checked
    if (why !== 'damaged')
      return haltNote(led, { reason: why === 'unusable' ? why : 'diverged', message })
    led.rest(message)
    return undefined
  }

  /** Returns false if the source epochs of the batches are not stored yet. */
  #append({ requested, checked: { batches, stretches: ranges } }: Arrived): boolean {
    const { led } = requested
    const { appender, announcer, background, ports } = this.#deps
    const bytes = batches.length
    if (bytes === 0) return true
    const noted = led.noted()
    if (withEpochRanges(noted, ranges, led.leaderEpoch) !== noted) return false
    assert(led.isCopying(), 'batches are appended only to a partition that is being mirrored')
    assert(
      led.compared?.connection === this.#connection() &&
        led.compared.sourceEpoch === requested.leaderEpoch,
      'batches come from the connection and leader epoch under which the histories were compared',
    )
    assert(
      led.hosted.log.endOffset() === requested.endOffset,
      'batches are appended where they were requested',
    )
    const landed = appender.appendImported(led.hosted, led.leader, batches)
    announcer.partitionChanged(led.hosted)
    led.commitsFirst = landed.baseOffset
    this.#waitingBytes += bytes
    background.spawn('mirror-commit', async () => {
      await appender.awaitCommit(led.hosted, landed, ports.clock.nowMs() + commitMsMax)
      this.#waitingBytes -= bytes
      assert(this.#waitingBytes >= 0, 'each append is counted as uncommitted once')
      this.#changed.notify()
    })
    return true
  }

  /**
   * Deletes the records that the source has deleted. Nothing else would delete them from a topic that its consumers
   * purge.
   */
  #followStart({ hosted }: MirrorPartition, sourceStart: number): void {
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

function hasCapacity({ led }: LocatedPartition): boolean {
  return led.hosted.state.highWatermark() >= led.commitsFirst
}
