/**
 * The leader's end of the replica fetch streams: takes the followers' positions, counts their durable
 * offsets, and answers a parked fetch in the same turn in which its partitions change: by an append (before
 * the leader's own disk has it) or by an image. A move of the high watermark is told a moment later.
 *
 * Invariants:
 * - A stream has at most one request parked; a newer request of the stream ends the older one.
 * - The offsets that a fetch acknowledges are counted before any request is answered.
 * - A position confirms only a round that began before the stream's last answer left: the follower sent it after that answer.
 */
import { unreachable } from '../../base/assert.ts'
import { type NodeId } from '../../base/id.ts'
import { refuse, type Outcome } from '../../core/api/error-code.ts'
import {
  type ReplicaFetched,
  type ReplicaFetchRequest,
  type ReplicaFetchResponse,
  type ReplicaPosition,
} from '../../core/api/replica-fetch.ts'
import { type RequestContext } from '../../core/api/request-context.ts'
import { type Confirmations } from '../../core/replica/confirmations.ts'
import { checkReplicaFetch, type FetchVerdict } from '../../core/replica/fetch-check.ts'
import { LeaderSession, partitionKey } from '../../core/replica/fetch-plan.ts'
import { StorageFault } from '../ports/fault.ts'
import { type Clock } from '../ports/clock.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'
import { type TimerWheel, type WheelEntry } from '../runtime/timer-wheel.ts'
import { type LogRead } from '../storage/log-query.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Partitions } from '../partitions/partitions.ts'
import { type Purgatory } from '../partitions/purgatory.ts'
import { type StorageFailures } from '../partitions/storage-failures.ts'
import { type CopyThrottle } from './copy-throttle.ts'
import { type IsrChanges } from './isr-changes.ts'

export interface ReplicaSessionsParts {
  readonly clock: Clock
  readonly wheel: TimerWheel
  readonly purgatory: Purgatory
  readonly background: Lifecycle
  readonly partitions: Partitions
  readonly isr: IsrChanges
  readonly storage: StorageFailures
  readonly throttle: CopyThrottle
}

interface Parked {
  readonly bytesMax: number
  /** From then on the follower takes records that its throttle slows down; 0: it always does. */
  readonly takesAtMs: number
  readonly answer: (response: ReplicaFetchResponse) => void
  readonly timer: WheelEntry
}

/** A round of confirmations that had begun when an answer named its partition. */
interface AskedRound {
  readonly confirmations: Confirmations
  readonly round: number
}

interface Collected {
  readonly told: readonly ReplicaFetched[]
  readonly reading?: Promise<ReplicaFetched>
  readonly asked: readonly (readonly [string, AskedRound])[]
}

interface Stream {
  readonly session: LeaderSession
  /** The rounds that the follower's next position confirms, by partition. */
  readonly asked: Map<string, AskedRound>
  parked: Parked | undefined
  /** When the stream is told of a high watermark that moved, unless records come before. */
  telling: WheelEntry | undefined
  /** Partitions whose records a throttle holds back, and when they are looked at again. */
  readonly held: Set<string>
  releasing: WheelEntry | undefined
  seenAtMs: number
}

/**
 * How long a follower that waits for records is not told that the high watermark moved: the next records
 * bring it along. Each commit made every follower fetch twice without it (RF3, fsync, 20 000 rec/s).
 */
const tellAfterMs = 10

/** A throttle may be lifted while it holds records back, so that is looked at again after this time at the latest. */
const holdMsMax = 1000

/** When a follower was last heard of, and whether a fetch of it is parked. */
export interface FollowerContact {
  readonly isWaiting: boolean
  readonly seenAtMs: number
}

export class ReplicaSessions {
  readonly #parts: ReplicaSessionsParts
  readonly #streams = new Map<string, Stream>()
  readonly #due = new Set<Stream>()
  #isFlushing = false

  constructor(parts: ReplicaSessionsParts) {
    this.#parts = parts
  }

  /** Answers one fetch: at once if there is news, else when there is some, or empty when its wait ends. */
  async fetch(
    request: ReplicaFetchRequest,
    context: RequestContext,
  ): Promise<Outcome<ReplicaFetchResponse>> {
    const stream = this.#streamOf(request)
    if (stream === undefined || !stream.session.accept(request)) {
      return refuse('INVALID_REQUEST', 'unknown fetch session: start a new one')
    }
    const nowMs = this.#parts.clock.nowMs()
    stream.seenAtMs = nowMs
    stream.parked?.answer({ partitions: [] })
    const response = this.#park(stream, request, context)
    // The first request of a session waits for no answer: it may be older than the rounds.
    if (request.sequence === 0) stream.asked.clear()
    for (const position of request.positions) {
      // Confirmed first: a follower that owes a confirmation for long may not join the ISR.
      if (stream.asked.size > 0) this.#confirm(stream, position)
      this.#acknowledge(stream, position)
    }
    this.#due.add(stream)
    this.flush()
    return { ok: true, value: await response }
  }

  /** A partition changed; `flush` answers the fetches that wait for it. */
  mark(hosted: HostedPartition): void {
    for (const stream of this.#streams.values()) {
      if (stream.session.mark(hosted.key) && stream.parked !== undefined) this.#due.add(stream)
    }
  }

  /** Answers the parked fetches of marked partitions now. */
  flush(): void {
    if (this.#isFlushing) return
    this.#isFlushing = true
    try {
      for (const stream of this.#due) {
        this.#due.delete(stream)
        this.#answer(stream)
      }
    } finally {
      this.#isFlushing = false
    }
  }

  /** When a follower was last heard of on any of its streams. */
  contact(replicaId: NodeId): FollowerContact | undefined {
    let contact: FollowerContact | undefined
    for (const { session, parked, seenAtMs } of this.#streams.values()) {
      if (session.replicaId !== replicaId) continue
      contact = {
        isWaiting: parked !== undefined || contact?.isWaiting === true,
        seenAtMs: Math.max(seenAtMs, contact?.seenAtMs ?? 0),
      }
    }
    return contact
  }

  /** Ends all waits with an empty answer. */
  close(): void {
    for (const stream of this.#streams.values()) stream.parked?.answer({ partitions: [] })
    this.#streams.clear()
    this.#due.clear()
  }

  #streamOf(request: ReplicaFetchRequest): Stream | undefined {
    const key = `${request.replicaId}/${request.sessionId}`
    const known = this.#streams.get(key)
    if (known !== undefined || request.sequence !== 0) return known
    for (const [otherKey, other] of this.#streams) {
      const { replicaId, brokerEpoch: epoch } = other.session
      if (replicaId === request.replicaId && epoch < request.brokerEpoch) {
        other.parked?.answer({ partitions: [] })
        this.#streams.delete(otherKey)
      }
    }
    const session = new LeaderSession(request)
    const stream = {
      session,
      asked: new Map<string, AskedRound>(),
      parked: undefined,
      telling: undefined,
      seenAtMs: 0,
      held: new Set<string>(),
      releasing: undefined,
    }
    this.#streams.set(key, stream)
    return stream
  }

  async #park(
    stream: Stream,
    request: ReplicaFetchRequest,
    context: RequestContext,
  ): Promise<ReplicaFetchResponse> {
    const { clock, wheel } = this.#parts
    const lateAtMs = Math.min(context.deadlineAtMs, clock.nowMs() + request.waitMsMax)
    return new Promise((resolve) => {
      const answer = (response: ReplicaFetchResponse): void => {
        parked.timer.cancel()
        context.signal?.removeEventListener('abort', giveUp)
        if (stream.parked === parked) stream.parked = undefined
        resolve(response)
      }
      const giveUp = (): void => {
        answer({ partitions: [] })
      }
      const { copyAfterMs } = request
      const takesAtMs = copyAfterMs === 0 ? 0 : clock.nowMs() + copyAfterMs
      const timer = wheel.at(lateAtMs, giveUp)
      const parked = { bytesMax: request.bytesMax, takesAtMs, answer, timer }
      stream.parked = parked
      if (context.signal?.aborted === true) giveUp()
      else context.signal?.addEventListener('abort', giveUp, { once: true })
    })
  }

  /** Counts the durable offset of a position, if the position fits this leader's log. */
  #acknowledge(stream: Stream, position: ReplicaPosition): void {
    const hosted = this.#parts.partitions.withKey(partitionKey(position))
    const leader = hosted?.state.leader()
    if (hosted === undefined || leader === undefined || position.isFull === true) return
    const { replicaId, brokerEpoch: epoch } = stream.session
    const fetcher = { replicaId, brokerEpoch: epoch }
    const verdict = checkReplicaFetch(hosted.state, hosted.log, { position, fetcher })
    const { durableOffset, logStartOffset } = position
    const fetch = { brokerId: replicaId, brokerEpoch: epoch, nowMs: this.#parts.clock.nowMs() }
    const hasMoved =
      verdict.type === 'serve' &&
      leader.followerFetched({ ...fetch, durableOffset, logStartOffset })
    if (isDamagedFor(verdict, position)) leader.followerDamaged(fetch)
    else if (verdict.type !== 'serve') return
    this.#parts.isr.consider(hosted)
    if (!hasMoved) return
    this.#parts.purgatory.moved(hosted)
    this.mark(hosted)
  }

  /** Counts a position as the follower's word that it still follows the epoch that is led here. */
  #confirm(stream: Stream, position: ReplicaPosition): void {
    const key = partitionKey(position)
    const asked = stream.asked.get(key)
    if (asked === undefined) return
    stream.asked.delete(key)
    const hosted = this.#parts.partitions.withKey(key)
    if (hosted?.state.checkEpoch(position.leaderEpoch) !== 'right') return
    if (hosted.state.leader()?.confirmations !== asked.confirmations) return
    asked.confirmations.confirm(stream.session.replicaId, asked.round)
    this.#parts.purgatory.moved(hosted)
  }

  #answer(stream: Stream, tellsAll = false): void {
    const { parked } = stream
    if (parked === undefined) return
    const { told, reading, asked } = this.#collect(stream, parked)
    if (told.length === 0 && reading === undefined) return
    if (reading === undefined && !tellsAll && asked.length === 0 && told.every(isWordOnly)) {
      for (const partition of told) stream.session.mark(partitionKey(partition))
      this.#tellSoon(stream)
      return
    }
    stream.parked = undefined
    for (const [key, round] of asked) stream.asked.set(key, round)
    // The answer tells all news up to now; a later move of the high watermark starts its own wait.
    stream.telling?.cancel()
    stream.telling = undefined
    if (reading === undefined) {
      parked.answer({ partitions: told })
      return
    }
    // The news is now taken off the session, so this answer has to carry it.
    parked.timer.cancel()
    this.#parts.background.spawn('replica-read', async () => {
      parked.answer({ partitions: [...told, await reading] })
    })
  }

  #tellSoon(stream: Stream): void {
    const { clock, wheel } = this.#parts
    stream.telling ??= wheel.at(clock.nowMs() + tellAfterMs, () => {
      stream.telling = undefined
      this.#answer(stream, true)
    })
  }

  /**
   * Collects news for the answer, partition by partition. A read from disk ends the round: its size is not
   * known yet.
   */
  #collect(stream: Stream, { bytesMax, takesAtMs }: Parked): Collected {
    const told: ReplicaFetched[] = []
    const asked: [string, AskedRound][] = []
    let bytesLeft = bytesMax
    for (const [key, position] of stream.session.candidates()) {
      if (bytesLeft <= 0) break
      const hosted = this.#parts.partitions.withKey(key)
      // A partition that is not hosted here yet is looked at again when it is.
      const isHeld = hosted !== undefined && this.#hold(stream, hosted, { position, takesAtMs })
      const news =
        isHeld || hosted === undefined
          ? undefined
          : this.#look(stream, hosted, { position, bytesMax: bytesLeft })
      stream.session.settle(key)
      if (news === undefined) continue
      const confirmations = hosted?.state.leader()?.confirmations
      const round = confirmations?.owedBy(stream.session.replicaId)
      if (confirmations && round !== undefined) asked.push([key, { confirmations, round }])
      if (news instanceof Promise) return { told, reading: news, asked }
      told.push(news)
      for (const slice of news.records) bytesLeft -= slice.length
    }
    return { told, asked }
  }

  /** Holds a partition back whose records a throttle slows down; true when it does. */
  #hold(
    stream: Stream,
    hosted: HostedPartition,
    fetch: { readonly position: ReplicaPosition; readonly takesAtMs: number },
  ): boolean {
    const { clock, throttle, wheel } = this.#parts
    const holdMs = throttle.holdMs(hosted, { followerId: stream.session.replicaId, ...fetch })
    if (holdMs <= 0) return false
    stream.held.add(hosted.key)
    stream.releasing ??= wheel.at(clock.nowMs() + Math.min(holdMs, holdMsMax), () => {
      stream.releasing = undefined
      for (const key of stream.held) stream.session.mark(key)
      stream.held.clear()
      this.#due.add(stream)
      this.flush()
    })
    return true
  }

  #look(
    stream: Stream,
    hosted: HostedPartition,
    want: { readonly position: ReplicaPosition; readonly bytesMax: number },
  ): ReplicaFetched | Promise<ReplicaFetched> | undefined {
    const { position, bytesMax } = want
    const { replicaId, brokerEpoch } = stream.session
    if (position.isFull === true) return owes(hosted, replicaId) ? fetchedOf(hosted, {}) : undefined
    const verdict = checkReplicaFetch(hosted.state, hosted.log, {
      position,
      fetcher: { replicaId, brokerEpoch },
    })
    switch (verdict.type) {
      case 'later':
        return undefined
      case 'refuse':
        return fetchedOf(hosted, { error: { code: verdict.code, message: verdict.message } })
      case 'diverging':
        return fetchedOf(hosted, {
          diverging: { epoch: verdict.epoch, endOffset: verdict.endOffset },
          ...(mayRebuild(hosted, replicaId, position) && { mayRebuild: true }),
        })
      case 'serve':
        this.#acknowledgeLate(stream, position, hosted)
        if (mayRebuild(hosted, replicaId, position)) return fetchedOf(hosted, { mayRebuild: true })
        return this.#news(hosted, { position, bytesMax, followerId: replicaId })
      default:
        return unreachable(verdict)
    }
  }

  /** Counts a position that came before this broker led the partition. */
  #acknowledgeLate(stream: Stream, position: ReplicaPosition, hosted: HostedPartition): void {
    const known = hosted.state.leader()?.follower(stream.session.replicaId)
    if (known?.durableOffset === undefined || known.brokerEpoch !== stream.session.brokerEpoch) {
      this.#acknowledge(stream, position)
    }
  }

  #news(
    hosted: HostedPartition,
    want: {
      readonly position: ReplicaPosition
      readonly bytesMax: number
      readonly followerId: NodeId
    },
  ): ReplicaFetched | Promise<ReplicaFetched> | undefined {
    const { fetchOffset, highWatermark, logStartOffset } = want.position
    if (hosted.log.endOffset() <= fetchOffset) {
      const hasMoved =
        hosted.state.highWatermark() > highWatermark || hosted.log.startOffset() > logStartOffset
      return hasMoved || owes(hosted, want.followerId) ? fetchedOf(hosted, {}) : undefined
    }
    try {
      // A follower must not copy damaged records: those read from disk are verified, bodies included.
      const query = { from: fetchOffset, bytesMax: want.bytesMax, provesBodies: true }
      const read = hosted.log.read(query)
      if (read instanceof Promise) return this.#readLater(hosted, read, want)
      return this.#withRecords(hosted, want.followerId, read)
    } catch (cause) {
      return this.#unreadable(hosted, cause)
    }
  }

  async #readLater(
    hosted: HostedPartition,
    reading: Promise<LogRead>,
    {
      position: { leaderEpoch },
      followerId,
    }: { readonly position: ReplicaPosition; readonly followerId: NodeId },
  ): Promise<ReplicaFetched> {
    try {
      const read = await reading
      if (hosted.state.checkEpoch(leaderEpoch) === 'right')
        return this.#withRecords(hosted, followerId, read)
      const message = `leader epoch ${leaderEpoch} ended`
      return fetchedOf(hosted, { error: { code: 'NOT_LEADER_OR_FOLLOWER', message } })
    } catch (cause) {
      return this.#unreadable(hosted, cause)
    }
  }

  #withRecords(hosted: HostedPartition, followerId: NodeId, read: LogRead): ReplicaFetched {
    this.#parts.throttle.count('leader', hosted, { followerId, bytes: read.bytes })
    return fetchedOf(hosted, { records: read.slices })
  }

  #unreadable(hosted: HostedPartition, cause: unknown): ReplicaFetched {
    if (!(cause instanceof StorageFault)) throw cause
    this.#parts.storage.readFailed(hosted, cause)
    return fetchedOf(hosted, { error: { code: 'KAFKA_STORAGE_ERROR', message: cause.message } })
  }
}

/** Whether the news is only a high watermark and a log start. */
function isWordOnly({ error, diverging, mayRebuild: rebuilds, records }: ReplicaFetched): boolean {
  return error === undefined && diverging === undefined && rebuilds !== true && records.length === 0
}

/** Whether a follower's log is damaged below where it leaves the leader's: a cut there does not mend it. */
function isDamagedFor(verdict: FetchVerdict, position: ReplicaPosition): boolean {
  if (position.isDamaged !== true) return false
  if (verdict.type === 'diverging') return position.durableOffset < verdict.endOffset
  return verdict.type === 'serve'
}

/**
 * Whether to tell a follower that it may rebuild its log. Its durable offset is below the one that it fetches
 * from: either its log is damaged, or it is about to write the records. A leader that is damaged itself cannot send
 * all of them again, and the follower may have the only copy of what the leader lacks.
 */
function mayRebuild(
  { state, log }: HostedPartition,
  replicaId: NodeId,
  { durableOffset, fetchOffset }: ReplicaPosition,
): boolean {
  return (
    durableOffset < fetchOffset &&
    log.damagedFrom() === undefined &&
    state.leader()?.mayRebuild(replicaId, durableOffset) === true
  )
}

function owes(hosted: HostedPartition, followerId: NodeId): boolean {
  return hosted.state.leader()?.confirmations.owedBy(followerId) !== undefined
}

function fetchedOf(
  hosted: HostedPartition,
  news: Pick<ReplicaFetched, 'error' | 'diverging' | 'mayRebuild'> & {
    readonly records?: readonly Uint8Array[]
  },
): ReplicaFetched {
  return {
    topicId: hosted.topicId,
    partition: hosted.partition,
    highWatermark: hosted.state.highWatermark(),
    logStartOffset: hosted.log.startOffset(),
    ...news,
    records: news.records ?? [],
  }
}
