/**
 * Derives the state of a group's jobs from its delivery states and its job statuses. A job that has left its partition
 * is reported as completed only if a status says so, or if it would have a status had it ended in any other way.
 */
import { offset, type Offset, type TopicId, partitionKey } from '../../../../base/id.ts'
import { appendRange, type OffsetRange, packRanges } from '../api/count-records.ts'
import {
  type DescribeJobsRequest,
  jobCountMax,
  type JobDescription,
  type StoredJobState,
  type DescribeJobsResponse,
  type OffsetCounts,
  type JobRange,
  jobRetentionMsMax,
  successorsMax,
  type JobBounds,
  type InferredJobs,
  type JobListing,
} from '../api/jobs.ts'
import { type PartitionId } from '../../../../log/partitions/core/fetch-session.ts'
import { decodeShare, type SavedRange, type SavedShare } from '../partition/saved-share.ts'
import { rangesWithin, rangesWithout, rangeWith } from './evicted-backoffs.ts'
import { type JobPosition, type JobSpan, type JobStatus, type StatusRecord } from './job-records.ts'
import { type JobTable, isPinned, hasMoved } from './job-table.ts'
import { type StoredRecord } from './share-state-machine.ts'

/** The part of the share coordinator's state machine that jobs depend on. */
export interface JobSource {
  readonly jobs: JobTable
  /** By `partitionKey`. */
  readonly statesOf: (groupId: string) => ReadonlyMap<string, StoredRecord>
}

type Progress = Omit<JobDescription, 'partition' | 'offset' | 'originId'>

const responseBytesMax = 4 * 1024 * 1024
/** A restore supplies a window's ranges, which may contradict the delivery state. */
const candidatesPerListing = 200_000
const unknown: Progress = { state: 'unknown', attempts: 0 }

/** Reads one group at one instant. */
export class JobReader {
  readonly #source: JobSource
  readonly #groupId: string
  readonly #wallMs: number
  readonly #shares = new Map<string, SavedShare | undefined>()

  constructor(source: JobSource, groupId: string, wallMs: number) {
    this.#source = source
    this.#groupId = groupId
    this.#wallMs = wallMs
  }

  respond(request: DescribeJobsRequest): DescribeJobsResponse {
    const { topicId, listing } = request
    const jobs = this.read(request)
    if (listing === undefined || (listing.wantsCounts ?? listing.exactStates) === undefined)
      return { jobs }
    const { counts, entries } = this.#count(topicId, listing)
    const hasEvicted =
      listing.wantsCounts === true &&
      (listing.partitions ?? []).some(({ partition }) => this.#hasEvicted({ topicId, partition }))
    return {
      jobs,
      ...(listing.wantsCounts && { counts }),
      ...(hasEvicted && { hasEvicted }),
      ...(listing.exactStates && { inferred: { entries } }),
    }
  }

  /** Leaves `originId` to the caller, who has the metadata. */
  read({ topicId, jobs, listing }: DescribeJobsRequest): readonly JobDescription[] {
    const positions = listing ? this.#list(topicId, listing) : jobs.slice(0, jobCountMax)
    const descriptions: JobDescription[] = []
    let bytes = 0
    for (const { partition, offset: at } of positions) {
      const { result, ...progress } = this.#describe({ topicId, partition, offset: at })
      const shown = listing === undefined ? result : undefined
      const position = { partition, offset: at, originId: '' }
      descriptions.push({ ...position, ...progress, ...(shown && { result: shown }) })
      bytes += (shown?.length ?? 0) + (progress.progress?.length ?? 0)
      bytes += progress.lastError?.length ?? 0
      if (bytes >= responseBytesMax) break
    }
    return descriptions
  }

  /** The state of a job that has left its partition for the retry topic. Undefined for any other, or if it is lost. */
  retryStateOf(position: JobPosition, status: JobStatus): 'running' | 'retrying' | undefined {
    if (status.outcome !== 'unfinished' || status.retryAtMs === 0) return undefined
    if (status.retry === undefined) {
      const purgedEnd = this.#source.jobs.windowOf(this.#groupId, position)?.purgedEnd ?? 0
      return position.offset < purgedEnd ? undefined : 'retrying'
    }
    const range = this.#rangeAt(status.retry)
    return range && (range.phase === 'held' ? 'running' : 'retrying')
  }

  /** Whether a job will still run: in its partition, in the retry topic, or as its successor. */
  isUnfinished(position: JobPosition): boolean {
    let at = position
    for (let count = 0; count < successorsMax; count++) {
      const status = this.#source.jobs.statusOf(this.#groupId, at)
      if (status?.outcome === 'retried' && status.retry !== undefined) {
        at = { ...status.retry, topicId: at.topicId }
        continue
      }
      if (status !== undefined && status.outcome !== 'unfinished') return false
      if (at.offset >= (this.shareOf(at)?.endOffset ?? 0) || this.#rangeAt(at) !== undefined)
        return true
      return status !== undefined && this.retryStateOf(at, status) !== undefined
    }
    return false
  }

  /** A status outlasts its retention while a record of its job awaits a worker. That record may be lost, so not indefinitely. */
  isKept(position: JobPosition, status: JobStatus): boolean {
    if (status.expiresAtMs > this.#wallMs) return true
    if (status.expiresAtMs + jobRetentionMsMax <= this.#wallMs) return false
    if (!isPinned(status)) return this.isUnfinished(position)
    return this.retryStateOf(position, { ...status, outcome: 'unfinished' }) !== undefined
  }

  /** The unfinished jobs that continue in another record. */
  movedJobs(): readonly (PartitionId & JobSpan)[] {
    const { jobs } = this.#source
    const group = jobs.groups.get(this.#groupId)
    const statuses = [...(group?.statuses.values() ?? [])]
    const moved: (PartitionId & JobSpan)[] = statuses
      .filter((one) => hasMoved(one.status) && this.isUnfinished(one))
      .map(({ topicId, partition, offset: at }) => ({ topicId, partition, first: at, last: at }))
    for (const { topicId, partition, window } of group?.windows.values() ?? []) {
      if (window.backoffs === undefined) continue
      const stored = statuses.filter(
        (one) => one.topicId === topicId && one.partition === partition && jobs.isCurrent(one),
      )
      const unpurged = rangesWithin(window.backoffs.ranges, window.purgedEnd)
      for (const range of rangesWithout(
        unpurged,
        stored.map((one) => one.offset),
      ))
        moved.push({ topicId, partition, ...range })
    }
    return moved
  }

  /** The unfinished jobs below the offsets that a request names. */
  unfinished({ topicId, unfinishedBefore = [] }: DescribeJobsRequest): readonly JobRange[] {
    if (unfinishedBefore.length === 0) return []
    const moved = Map.groupBy(
      this.movedJobs().filter((one) => one.topicId === topicId),
      ({ partition }) => partition,
    )
    const ends = new Map(unfinishedBefore.map((one) => [one.partition, one.offset]))
    return [...ends].flatMap(([partition, end]) => {
      const { open = [], endOffset = 0 } = this.shareOf({ topicId, partition }) ?? {}
      const elsewhere = moved.get(partition) ?? []
      return [...elsewhere, ...open, { first: endOffset, last: Infinity }]
        .filter(({ first }) => first < end)
        .map(({ first, last }) => ({
          partition,
          first: offset(first),
          last: offset(Math.min(last, end - 1)),
        }))
    })
  }

  /** The highest end of a purge in the partitions of `unfinishedBefore`, or 0. */
  purgedEnd({ topicId, unfinishedBefore = [] }: DescribeJobsRequest): Offset {
    const endOf = ({ partition }: Pick<PartitionId, 'partition'>): number =>
      this.#source.jobs.windowOf(this.#groupId, { topicId, partition })?.purgedEnd ?? 0
    return offset(unfinishedBefore.reduce((most, one) => Math.max(most, endOf(one)), 0))
  }

  shareOf(id: PartitionId): SavedShare | undefined {
    const key = partitionKey(id)
    if (!this.#shares.has(key)) {
      const stored = this.#source.statesOf(this.#groupId).get(key)
      this.#shares.set(key, stored && decodeShare(stored.value.state))
    }
    return this.#shares.get(key)
  }

  #describe(position: JobPosition): Progress {
    const { jobs } = this.#source
    const stored = jobs.statusOf(this.#groupId, position)
    const status = stored !== undefined && this.isKept(position, stored) ? stored : undefined
    if (status?.outcome === 'retried') {
      const { retry } = status
      return {
        ...unknown,
        ...(retry && { successor: { partition: retry.partition, offset: retry.offset } }),
      }
    }
    if (status !== undefined && status.outcome !== 'unfinished') {
      const { outcome: state, attempts, changedAtMs: finishedAtMs, cancelledIn } = status
      const cancellation = state === 'cancelled' && { cancelledIn, ...this.#openRetry(status) }
      return { state, attempts, finishedAtMs, ...cancellation, ...contentsOf(status) }
    }
    const share = this.shareOf(position)
    const waiting = { state: 'waiting', attempts: 0, isInferred: true } as const
    if (share === undefined) return { ...waiting, isUnread: true }
    if (position.offset >= share.endOffset) return waiting
    const range = this.#rangeAt(position)
    // A member also acquires the gaps of a compacted batch, and may crash before it has acknowledged them.
    if (range !== undefined)
      return {
        ...progressOf(range, share),
        ...(status ? contentsOf(status) : { isInferred: true }),
      }
    if (this.#isPurged(position, status))
      return status === undefined
        ? { state: 'cancelled', attempts: 0, isInferred: true }
        : { state: 'cancelled', attempts: status.attempts, ...contentsOf(status) }
    const window = jobs.windowOf(this.#groupId, position)
    const isKnown =
      window !== undefined && position.offset >= Math.max(window.knownFrom, window.purgedEnd)
    // After a wait that used no attempt, a job can succeed on its first delivery, which reports nothing.
    if (isKnown && status?.retryAtMs === 0 && status.retry === undefined)
      return { state: 'completed', attempts: 1, isInferred: true }
    if (status !== undefined) return this.#describeRetry(position, status)
    if (
      stored === undefined &&
      position.offset < (window?.knownFrom ?? 0) &&
      this.#hasEvicted(position)
    )
      return { ...unknown, isEvicted: true }
    if (!isKnown || stored !== undefined) return unknown
    return { state: 'completed', attempts: 1, isInferred: true }
  }

  /** Whether a partition lacks statuses that are still within their retention. */
  #hasEvicted(id: PartitionId): boolean {
    return (this.#source.jobs.windowOf(this.#groupId, id)?.evictedUntilMs ?? 0) > this.#wallMs
  }

  /** Whether a purge has ended a job that has left its partition without an outcome. */
  #isPurged(position: JobPosition, status: JobStatus | undefined): boolean {
    const window = this.#source.jobs.windowOf(this.#groupId, position)
    if (window?.purged === undefined || position.offset >= window.purgedEnd) return false
    return status !== undefined && hasMoved(status)
      ? this.retryStateOf(position, status) === undefined
      : rangeWith(window.purged, position.offset) !== undefined
  }

  #describeRetry(position: JobPosition, status: JobStatus): Progress {
    const state = this.retryStateOf(position, status)
    if (state === undefined) return unknown
    const { retry, attempts, retryAtMs } = status
    const [range, share] = retry === undefined ? [] : [this.#rangeAt(retry), this.shareOf(retry)]
    const { nextAttemptAtMs } =
      range && share ? progressOf(range, share) : { nextAttemptAtMs: retryAtMs }
    return {
      state,
      attempts,
      ...(nextAttemptAtMs !== undefined && status.isEvicted !== true && { nextAttemptAtMs }),
      ...this.#openRetry(status),
      ...contentsOf(status),
    }
  }

  #openRetry({ retry }: JobStatus): Pick<JobDescription, 'retry'> {
    return retry !== undefined && this.#rangeAt(retry) !== undefined ? { retry } : {}
  }

  /** A discarded record counts as having left its partition, although its handler may still be running. */
  #rangeAt(position: JobPosition): SavedRange | undefined {
    const range = rangeWith(this.shareOf(position)?.open ?? [], position.offset)
    return range?.isDiscarded === true ? undefined : range
  }

  /**
   * Counts what a listing of each state would yield. The state changes only at the edge of a range, a status or the
   * window, so one offset stands for all up to the next edge.
   */
  #count(
    topicId: TopicId,
    { partitions = [], exactStates = [], isWaitingOnly }: JobListing,
  ): { readonly counts: OffsetCounts; readonly entries: readonly InferredJobs[] } {
    const entries: InferredJobs[] = []
    const counts = { waiting: 0, running: 0, retrying: 0, completed: 0, dead: 0, cancelled: 0 }
    const statuses = this.#statusesOf(topicId)
    for (const [partition, bounds] of new Map(partitions.map((one) => [one.partition, one]))) {
      const id = { topicId, partition }
      const { open = [], endOffset: cursor = 0 } = this.shareOf(id) ?? {}
      const {
        generation,
        knownFrom = 0,
        purgedEnd = 0,
        purged = [],
        backoffs,
      } = this.#source.jobs.windowOf(this.#groupId, id) ?? {}
      const floor = isWaitingOnly === true ? (open[0]?.first ?? cursor) : 0
      // A queue with results has tens of thousands of finished statuses, which are too many to describe.
      const finished: number[] = []
      const stored = new Set<number>()
      for (const { offset: at, status } of statuses.get(partition) ?? []) {
        if (at < floor) continue
        const { outcome } = status
        const isValid = status.generation === generation && status.expiresAtMs > this.#wallMs
        if (isValid && outcome !== 'unfinished' && outcome !== 'retried') {
          counts[outcome] += 1
          finished.push(at)
        } else stored.add(at)
      }
      const inferred = new Map(
        exactStates.map((state): [StoredJobState, OffsetRange[]] => [state, []]),
      )
      const edges = [bounds.startOffset, bounds.endOffset, cursor, knownFrom, purgedEnd]
      for (const { first, last } of [...open, ...purged, ...(backoffs?.ranges ?? [])])
        edges.push(first, last + 1)
      for (const at of stored) edges.push(at, at + 1)
      const describe = (at: number): Progress =>
        at >= floor &&
        (at >= bounds.startOffset ||
          stored.has(at) ||
          rangeWith(backoffs?.ranges ?? [], at) !== undefined)
          ? this.#describe({ topicId, partition, offset: offset(at) })
          : unknown
      let job = unknown
      forEachPart(edges, finished, (from, to, isAfterEdge) => {
        if (isAfterEdge) job = describe(from)
        if (job.state !== 'unknown') counts[job.state] += to - from
        const ranges = job.isInferred && inferred.get(job.state)
        if (ranges !== undefined) appendRange(ranges, from, to)
      })
      for (const [state, ranges] of inferred)
        if (ranges.length > 0) entries.push({ partition, state, ranges: packRanges(ranges) })
    }
    return { counts, entries }
  }

  /** By partition. */
  #statusesOf(topicId: TopicId): ReadonlyMap<number, readonly Required<StatusRecord>[]> {
    const all = [...(this.#source.jobs.groups.get(this.#groupId)?.statuses.values() ?? [])]
    return Map.groupBy(
      all.filter((one) => one.topicId === topicId),
      ({ partition }) => partition,
    )
  }

  /** Takes the partitions' jobs in turn: unfinished ones from the oldest on, finished ones from the newest. */
  #list(topicId: TopicId, listing: JobListing): readonly JobPosition[] {
    const { countMax, partitions = [] } = listing
    if (countMax === 0) return []
    const statuses = this.#statusesOf(topicId)
    const distinct = new Map(partitions.map((bounds) => [bounds.partition, bounds]))
    const mayBeListed = ({ status }: Required<StatusRecord>): boolean =>
      status.outcome !== 'completed' || listing.state === 'completed'
    let sources = Array.from(distinct.values(), (bounds) =>
      this.#jobsIn(
        listing,
        { topicId, ...bounds },
        (statuses.get(bounds.partition) ?? []).filter(mayBeListed).map((one) => one.offset),
      ),
    )
    const found: JobPosition[] = []
    const wantedCount = Math.min(countMax, jobCountMax)
    while (sources.length > 0 && found.length < wantedCount)
      sources = sources.filter((source) => {
        const next = found.length < wantedCount ? source.next() : undefined
        return next?.done === false && found.push(next.value) > 0
      })
    return found
  }

  *#jobsIn(
    { state, exactStates }: JobListing,
    bounds: JobBounds & PartitionId,
    withStatus: readonly number[],
  ): Generator<JobPosition, void> {
    const { topicId, partition } = bounds
    const seen = new Set<Offset>()
    let leftCount = withStatus.length + candidatesPerListing
    const omitsInferred = exactStates !== undefined
    const candidates = omitsInferred
      ? this.#storedCandidates(state, bounds, withStatus)
      : this.#candidates(state, bounds, withStatus)
    for (const at of candidates) {
      if (leftCount-- === 0) return
      const position = { topicId, partition, offset: offset(at) }
      const job = seen.has(position.offset) ? undefined : this.#describe(position)
      if (job?.state !== state || (omitsInferred && job.isInferred === true)) continue
      seen.add(position.offset)
      yield position
    }
  }

  /** For a listing whose inferred jobs the partition leaders select. */
  *#storedCandidates(
    state: StoredJobState,
    bounds: JobBounds & PartitionId,
    withStatus: readonly number[],
  ): Generator<number, void> {
    if (state === 'completed') yield* Float64Array.from(withStatus).sort().reverse()
    if (state !== 'cancelled') return
    yield* withStatus.toReversed()
    yield* this.#evictedOffsets(bounds, true)
  }

  /** Yields few offsets beyond those in the state, because open ranges and gaps between them can hold millions. */
  *#candidates(
    state: StoredJobState,
    bounds: JobBounds & PartitionId,
    withStatus: readonly number[],
  ): Generator<number, void> {
    const share = this.shareOf(bounds)
    const { startOffset, endOffset } = bounds
    const cursor = share?.endOffset ?? 0
    if (state === 'completed') {
      const { knownFrom = Infinity, purgedEnd = 0 } =
        this.#source.jobs.windowOf(this.#groupId, bounds) ?? {}
      const floor = Math.max(startOffset, knownFrom, purgedEnd)
      let at = Math.min(cursor, endOffset) - 1
      for (const { first, last } of (share?.open ?? []).toReversed()) {
        for (; at > last && at >= floor; at--) yield at
        at = Math.min(at, first - 1)
      }
      for (; at >= floor; at--) yield at
    }
    for (const range of share?.open ?? [])
      if (share !== undefined && progressOf(range, share).state === state)
        for (let at = Math.max(range.first, startOffset); at <= range.last; at++) yield at
    if (state === 'retrying') yield* this.#evictedOffsets(bounds, false)
    if (state === 'waiting')
      for (let at = Math.max(cursor, startOffset); at < endOffset; at++) yield at
    else yield* state === 'running' || state === 'retrying' ? withStatus : withStatus.toReversed()
    if (state === 'cancelled') yield* this.#purgedOffsets(bounds)
  }

  *#evictedOffsets(bounds: JobBounds & PartitionId, isPurged: boolean): Generator<number, void> {
    const { backoffs, purgedEnd = 0 } = this.#source.jobs.windowOf(this.#groupId, bounds) ?? {}
    const from = isPurged ? 0 : purgedEnd
    const end = Math.min(bounds.endOffset, isPurged ? purgedEnd : Infinity)
    const ranges = rangesWithin(backoffs?.ranges ?? [], from, end)
    for (const { first, last } of ranges) for (let at = first; at <= last; at++) yield at
  }

  /** From the newest on. */
  *#purgedOffsets(bounds: JobBounds & PartitionId): Generator<number, void> {
    const { purged = [] } = this.#source.jobs.windowOf(this.#groupId, bounds) ?? {}
    for (const { first, last } of purged.toReversed())
      for (let at = last; at >= Math.max(first, bounds.startOffset); at--) yield at
    yield* this.#evictedOffsets(bounds, true)
  }
}

/** Visits the offsets below the last edge in ascending ranges, which end at each edge and omit the `excluded` offsets. */
function forEachPart(
  edges: readonly number[],
  excluded: readonly number[],
  visit: (from: number, to: number, isAfterEdge: boolean) => void,
): void {
  const holes = Float64Array.from(excluded).sort()
  let [from, index] = [0, 0]
  for (const edge of Float64Array.from(edges).sort())
    for (let isAfterEdge = true; from < edge;) {
      const to = Math.min(edge, holes[index] ?? Infinity)
      if (from < to) {
        visit(from, to, isAfterEdge)
        isAfterEdge = false
      } else index += 1
      from = Math.max(to, from + 1)
    }
}

function progressOf({ phase, deliveryCount, waitMs }: SavedRange, share: SavedShare): Progress {
  const attempts = deliveryCount
  if (phase === 'held') return { state: 'running', attempts, isInferred: true }
  if (phase !== 'free') return { state: 'dead', attempts }
  if (attempts === 0 && waitMs === 0) return { state: 'waiting', attempts, isInferred: true }
  return { state: 'retrying', attempts, nextAttemptAtMs: share.savedAtMs + waitMs }
}

function contentsOf(status: JobStatus | undefined): Partial<Progress> {
  if (status === undefined) return {}
  const { lastError, resultError, progress, result } = status
  return {
    ...(status.outcome === 'unfinished' && { reportedAttempts: status.attempts }),
    ...(lastError !== '' && { lastError }),
    ...(resultError !== '' && { resultError }),
    ...(progress.length > 0 && { progress }),
    ...(result.length > 0 && { result }),
  }
}
