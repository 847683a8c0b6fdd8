/**
 * Counts and selects the committed records in offset ranges of the partitions that this broker leads. It reads what its
 * cache lacks for as long as the caller waits, so a repeated request continues where the last one has ended.
 */
import { MalformedBytesError } from '../../../../../base/bytes.ts'
import {
  appendRange,
  bareResult,
  type CountRecordsRequest,
  type CountRecordsResponse,
  type OffsetRange,
  packRanges,
  type RecordQuery,
  type RecordResult,
  unpackRanges,
} from '../../../core/api/count-records.ts'
import { type Outcome, reject } from '../../../../../protocol/core/api/error-code.ts'
import { jobCountMax } from '../../../core/api/jobs.ts'
import { IndexBudget, RecordIndex } from '../../../core/partition/record-index.ts'
import { type HostedPartition } from '../../../../../log/partitions/hosted-partition.ts'
import { type Partitions } from '../../../../../log/partitions/partitions.ts'
import { type Lifecycle } from '../../../../../runtime/lifecycle.ts'
import { mapBounded, Semaphore } from '../../../../../runtime/semaphore.ts'
import { sleep } from '../../../../../runtime/sleep.ts'
import { TimeSlicer } from '../../../../../runtime/time-slicer.ts'
import { type RegistrationState } from '../../../../../log/broker/registration-state.ts'
import { type ScanDeps, scanRecords } from './scan-records.ts'

interface CounterDeps extends ScanDeps {
  readonly partitions: Partitions
  readonly registrationState: RegistrationState
  readonly background: Lifecycle
}

interface Cache {
  readonly hosted: HostedPartition
  readonly version: string
  readonly index: RecordIndex
  /** Concurrent counts would read the same records. */
  reading: Promise<unknown> | undefined
}

/** The progress of one query. */
interface Pass {
  readonly cache: Cache
  readonly untilMs: number
  readonly slicer: TimeSlicer
  readonly readsTiered: boolean
  status: RecordResult['status']
}

const readConcurrency = 4
const pollMs = 10
const markerWaitMs = 100
const readMsMax = 5000
const queryBytesMax = 1024 * 1024
/** A quick count is polled, so a limit on time alone would let it read a log of any size. */
const quickBytesMax = 256 * 1024 * 1024

export class RecordCounter {
  readonly #deps: CounterDeps
  readonly #budget = new IndexBudget()
  readonly #caches = new WeakMap<HostedPartition, Cache>()
  /** Each partition queues at most one read. */
  readonly #reads = new Semaphore({ concurrencyMax: readConcurrency, queueCountMax: Infinity })

  constructor(deps: CounterDeps) {
    this.#deps = deps
  }

  async handle({
    topicId,
    queries,
    waitMsMax,
  }: CountRecordsRequest): Promise<Outcome<CountRecordsResponse>> {
    const { partitions, ports, registrationState } = this.#deps
    if (!registrationState.isServing())
      return reject('NOT_LEADER_OR_FOLLOWER', 'This broker is fenced, so it leads no partition.')
    if (
      queries.some(
        ({ ranges, selectCount }) => ranges.length > queryBytesMax || selectCount > jobCountMax,
      )
    )
      return reject(
        'INVALID_REQUEST',
        `A query may have ${queryBytesMax} bytes of ranges, and select ${jobCountMax} records.`,
      )
    const untilMs = ports.clock.nowMs() + Math.min(waitMsMax, readMsMax)
    const found = queries.map(({ partition }) => partitions.find({ topicId, partition }))
    await this.#awaitMarkers(new Set(found), Math.min(markerWaitMs, waitMsMax / 2))
    const slicer = new TimeSlicer(ports.clock)
    try {
      const results = await mapBounded(readConcurrency, queries, async (query, at) => {
        const cache = this.#cacheOf(found[at])
        return cache === undefined
          ? bareResult('pending')
          : this.#run(
              { cache, untilMs, slicer, readsTiered: query.isQuick !== true, status: 'exact' },
              query,
            )
      })
      return { ok: true, value: { results } }
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      return reject('INVALID_REQUEST', `The ranges of a query are malformed: ${cause.message}`)
    }
  }

  /** A commit is acknowledged before its markers are written, and its producer expects to find its jobs. */
  async #awaitMarkers(
    partitions: ReadonlySet<HostedPartition | undefined>,
    waitMs: number,
  ): Promise<void> {
    const { clock } = this.#deps.ports
    const untilMs = clock.nowMs() + waitMs
    const ends = [...partitions].flatMap((hosted) =>
      hosted ? { hosted, end: hosted.state.highWatermark() } : [],
    )
    while (
      clock.nowMs() < untilMs &&
      ends.some(({ hosted, end }) => hosted.lastStableOffset() < end)
    )
      await sleep(clock, pollMs)
  }

  async #run(pass: Pass, query: RecordQuery): Promise<RecordResult> {
    const ranges = unpackRanges(query.ranges)
    if (query.selectCount > 0) {
      const selected = packRanges(await this.#select(pass, ranges, query))
      return { ...bareResult(pass.status), selected }
    }
    if (query.isQuick === true && unreadBytes(pass.cache, ranges) > quickBytesMax)
      pass.status = 'failed'
    let emptyCount = 0
    for (const range of ranges)
      emptyCount += range.to - range.from - (await this.#count(pass, range))
    return { ...bareResult(pass.status), emptyCount }
  }

  /** Advances in steps that widen over empty offsets and narrow over mixed ones, so that it reads little else. */
  async #select(
    pass: Pass,
    ranges: readonly OffsetRange[],
    { selectCount, selectsNewest }: RecordQuery,
  ): Promise<readonly OffsetRange[]> {
    const found: OffsetRange[] = []
    let leftCount = selectCount
    for (let { from, to } of selectsNewest ? ranges.toReversed() : ranges)
      for (let width = leftCount; from < to && leftCount > 0 && pass.status === 'exact';) {
        width = Math.min(width, to - from)
        const step = selectsNewest ? { from: to - width, to } : { from, to: from + width }
        const count = await this.#count(pass, step)
        if (count > 0 && (count < width || count > leftCount)) {
          width = Math.floor(width / 2)
          continue
        }
        if (count > 0) found.push(step)
        leftCount -= count
        if (selectsNewest) to = step.from
        else from = step.to
        width *= 2
      }
    const selected: OffsetRange[] = []
    for (const { from, to } of selectsNewest ? found.toReversed() : found)
      appendRange(selected, from, to)
    return selected
  }

  /** Returns an upper limit if the status of the pass is no longer `exact`. */
  async #count(pass: Pass, range: OffsetRange): Promise<number> {
    const { hosted, index } = pass.cache
    const to = Math.min(range.to, hosted.state.highWatermark())
    let sum = 0
    for (let { from } = range; ;) {
      const { count, next } = index.count({ from: Math.max(from, hosted.firstOffset()), to })
      sum += count
      from = next
      if (pass.slicer.isPauseDue()) await pass.slicer.pause()
      if (from >= to) return sum
      if (pass.status !== 'exact') return sum + to - from
      pass.status = await this.#read(pass, { from, to })
    }
  }

  /** Returns `exact` if the count can continue. */
  async #read({ cache, untilMs, readsTiered }: Pass, range: OffsetRange): Promise<Pass['status']> {
    const { ports, background } = this.#deps
    const { hosted, index } = cache
    const isValid = (): boolean =>
      !background.isClosing && this.#versionOf(hosted) === cache.version
    if (!isValid() || ports.clock.nowMs() >= untilMs) return 'pending'
    if (cache.reading !== undefined || index.count(range).next > range.from) {
      await cache.reading
      return 'exact'
    }
    if (!readsTiered && range.from < hosted.log.startOffset()) return 'failed'
    const reading = this.#reads.run(async () =>
      isValid() ? scanRecords(this.#deps, hosted, range) : 'pending',
    )
    cache.reading = reading
    const scanned = await reading
    cache.reading = undefined
    if (!isValid()) return 'pending'
    if (scanned === 'failed') return scanned
    const open = openOf(hosted)
    if (scanned === 'pending') await sleep(ports.clock, pollMs, background.signal)
    // A transaction that has ended during the scan must be visible to the requests that have begun since.
    else if (scanned.open.every((first) => open.has(first))) index.add(scanned)
    return 'exact'
  }

  #cacheOf(hosted: HostedPartition | undefined): Cache | undefined {
    const version = hosted && this.#versionOf(hosted)
    if (hosted === undefined || version === undefined) return undefined
    let cache = this.#caches.get(hosted)
    cache?.index.prune(cache.version === version ? hosted.firstOffset() : Infinity, openOf(hosted))
    if (cache?.version !== version) {
      cache = { hosted, version, index: new RecordIndex(this.#budget), reading: undefined }
      this.#caches.set(hosted, cache)
    }
    return cache
  }

  /** Changes whenever committed records may have changed. Undefined while this broker cannot count them. */
  #versionOf(hosted: HostedPartition): string | undefined {
    const { state, producers } = hosted
    const leader = state.leader()
    const isReady =
      leader !== undefined &&
      leader.highWatermark() >= leader.epochStartOffset &&
      this.#deps.registrationState.isServing() &&
      producers.isCurrent() &&
      hosted.remote()?.firstOffsetProblem() === undefined
    return isReady
      ? `${leader.registration().leaderEpoch} ${producers.generation()} ${hosted.compactionCount}`
      : undefined
  }
}

/** Estimates what a count would read of the local log, from the average size of its offsets. */
function unreadBytes({ hosted, index }: Cache, ranges: readonly OffsetRange[]): number {
  const [start, end] = [hosted.log.startOffset(), hosted.state.highWatermark()]
  let unreadCount = 0
  for (const { from, to } of ranges)
    unreadCount += index.unreadCount({ from: Math.max(from, start), to: Math.min(to, end) })
  if (unreadCount === 0) return 0
  const segments = hosted.log.segments()
  const logBytes = segments.reduce((sum, { bytes }) => sum + bytes, 0)
  return (unreadCount * logBytes) / (end - (segments[0]?.base ?? start))
}

/** The first offsets of the open transactions. */
function openOf({ producers }: HostedPartition): ReadonlySet<number> {
  return new Set(producers.openTransactions().map(({ first }) => first))
}
