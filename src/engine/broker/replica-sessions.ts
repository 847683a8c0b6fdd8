/**
 * Serves follower fetches on the leader. It records the followers' durable offsets and completes a delayed fetch in the
 * same turn as the append or metadata change, before the leader's own write is durable. A change of only the high
 * watermark is sent after a short delay.
 *
 * Invariants:
 * - A session has at most one delayed fetch. A newer request completes the older one.
 * - A fetch's acknowledgements are applied before any response with updates is sent.
 * - A position confirms only a round that began before the session's last response was sent, because the follower sent
 *   the position after that response.
 */
import { unreachable } from '../../base/assert.ts'
import { type NodeId } from '../../base/id.ts'
import { reject, type Outcome } from '../../core/api/error-code.ts'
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
import { type ReplicationQuotaManager } from './copy-throttle.ts'
import { type IsrChanges } from './isr-changes.ts'

export interface ReplicaFetchSessionsDeps {
  readonly clock: Clock
  readonly wheel: TimerWheel
  readonly purgatory: Purgatory
  readonly background: Lifecycle
  readonly partitions: Partitions
  readonly isr: IsrChanges
  readonly storage: StorageFailures
  readonly throttle: ReplicationQuotaManager
}

interface Parked {
  readonly bytesMax: number
  /** When the follower accepts throttled records again, or 0 if it accepts them now. */
  readonly takesAtMs: number
  readonly respond: (response: ReplicaFetchResponse) => void
  readonly timer: WheelEntry
}

/** A confirmation round that was pending when a response included its partition. */
interface PendingRound {
  readonly confirmations: Confirmations
  readonly round: number
}

interface Collected {
  readonly updates: readonly ReplicaFetched[]
  readonly reading?: Promise<ReplicaFetched>
  readonly pendingRounds: readonly (readonly [string, PendingRound])[]
}

interface Stream {
  readonly session: LeaderSession
  /** The rounds that the follower's next position confirms, by partition. */
  readonly pendingRounds: Map<string, PendingRound>
  parked: Parked | undefined
  /** Sends an advanced high watermark, unless records are sent first. */
  watermarkTimer: WheelEntry | undefined
  /** The throttled partitions, and the timer that rechecks them. */
  readonly held: Set<string>
  releasing: WheelEntry | undefined
  seenAtMs: number
}

/**
 * How long a high watermark update waits for records to travel with. Without this delay every commit made each follower
 * fetch twice (measured with replication factor 3, fsync and 20,000 records/s).
 */
const watermarkDelayMs = 10

/** Throttled partitions are rechecked at least this often, because the throttle may be lifted. */
const holdMsMax = 1000

/** When a follower last fetched, and whether it has a delayed fetch. */
export interface FollowerContact {
  readonly isWaiting: boolean
  readonly seenAtMs: number
}

export class ReplicaSessions {
  readonly #deps: ReplicaFetchSessionsDeps
  readonly #streams = new Map<string, Stream>()
  readonly #due = new Set<Stream>()
  #isFlushing = false

  constructor(deps: ReplicaFetchSessionsDeps) {
    this.#deps = deps
  }

  /** Responds as soon as a partition has an update, or with an empty response when the wait expires. */
  async fetch(
    request: ReplicaFetchRequest,
    context: RequestContext,
  ): Promise<Outcome<ReplicaFetchResponse>> {
    const stream = this.#streamOf(request)
    if (stream === undefined || !stream.session.accept(request)) {
      return reject('INVALID_REQUEST', 'unknown fetch session: start a new one')
    }
    const nowMs = this.#deps.clock.nowMs()
    stream.seenAtMs = nowMs
    stream.parked?.respond({ partitions: [] })
    const response = this.#park(stream, request, context)
    // The first request of a session does not follow a response, so it may predate the pending rounds.
    if (request.sequence === 0) stream.pendingRounds.clear()
    for (const position of request.positions) {
      // Confirm first, because a follower with an overdue confirmation may not join the ISR.
      if (stream.pendingRounds.size > 0) this.#confirm(stream, position)
      this.#acknowledge(stream, position)
    }
    this.#due.add(stream)
    this.flush()
    return { ok: true, value: await response }
  }

  /** Marks a partition as changed. `flush` completes the fetches that wait for it. */
  mark(hosted: HostedPartition): void {
    for (const stream of this.#streams.values()) {
      if (stream.session.mark(hosted.key) && stream.parked !== undefined) this.#due.add(stream)
    }
  }

  /** Completes the delayed fetches of the marked partitions. */
  flush(): void {
    if (this.#isFlushing) return
    this.#isFlushing = true
    try {
      for (const stream of this.#due) {
        this.#due.delete(stream)
        this.#tryComplete(stream)
      }
    } finally {
      this.#isFlushing = false
    }
  }

  /** Combines all sessions of the follower. Undefined if it has none. */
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

  /** Completes all delayed fetches with an empty response. */
  close(): void {
    for (const stream of this.#streams.values()) stream.parked?.respond({ partitions: [] })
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
        other.parked?.respond({ partitions: [] })
        this.#streams.delete(otherKey)
      }
    }
    const session = new LeaderSession(request)
    const stream = {
      session,
      pendingRounds: new Map<string, PendingRound>(),
      parked: undefined,
      watermarkTimer: undefined,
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
    const { clock, wheel } = this.#deps
    const lateAtMs = Math.min(context.deadlineAtMs, clock.nowMs() + request.waitMsMax)
    return new Promise((resolve) => {
      const respond = (response: ReplicaFetchResponse): void => {
        parked.timer.cancel()
        context.signal?.removeEventListener('abort', giveUp)
        if (stream.parked === parked) stream.parked = undefined
        resolve(response)
      }
      const giveUp = (): void => {
        respond({ partitions: [] })
      }
      const { copyAfterMs } = request
      const takesAtMs = copyAfterMs === 0 ? 0 : clock.nowMs() + copyAfterMs
      const timer = wheel.at(lateAtMs, giveUp)
      const parked = { bytesMax: request.bytesMax, takesAtMs, respond, timer }
      stream.parked = parked
      if (context.signal?.aborted === true) giveUp()
      else context.signal?.addEventListener('abort', giveUp, { once: true })
    })
  }

  /** Records the follower's durable offset, if its position is valid for the leader's log. */
  #acknowledge(stream: Stream, position: ReplicaPosition): void {
    const hosted = this.#deps.partitions.withKey(partitionKey(position))
    const leader = hosted?.state.leader()
    if (hosted === undefined || leader === undefined || position.isFull === true) return
    const { replicaId, brokerEpoch: epoch } = stream.session
    const fetcher = { replicaId, brokerEpoch: epoch }
    const verdict = checkReplicaFetch(hosted.state, hosted.log, { position, fetcher })
    const { durableOffset, logStartOffset } = position
    const fetch = { brokerId: replicaId, brokerEpoch: epoch, nowMs: this.#deps.clock.nowMs() }
    const hasMoved =
      verdict.type === 'serve' &&
      leader.followerFetched({ ...fetch, durableOffset, logStartOffset })
    if (isCorruptBeforeDivergence(verdict, position)) leader.followerReportedCorruption(fetch)
    else if (verdict.type !== 'serve') return
    this.#deps.isr.consider(hosted)
    if (!hasMoved) return
    this.#deps.purgatory.moved(hosted)
    this.mark(hosted)
  }

  /** Counts a position as the follower's confirmation of the current leader epoch. */
  #confirm(stream: Stream, position: ReplicaPosition): void {
    const key = partitionKey(position)
    const pending = stream.pendingRounds.get(key)
    if (pending === undefined) return
    stream.pendingRounds.delete(key)
    const hosted = this.#deps.partitions.withKey(key)
    if (hosted?.state.checkEpoch(position.leaderEpoch) !== 'right') return
    if (hosted.state.leader()?.confirmations !== pending.confirmations) return
    pending.confirmations.confirm(stream.session.replicaId, pending.round)
    this.#deps.purgatory.moved(hosted)
  }

  #tryComplete(stream: Stream, isForced = false): void {
    const { parked } = stream
    if (parked === undefined) return
    const { updates, reading, pendingRounds: pending } = this.#collect(stream, parked)
    if (updates.length === 0 && reading === undefined) return
    if (reading === undefined && !isForced && pending.length === 0 && updates.every(isWordOnly)) {
      for (const partition of updates) stream.session.mark(partitionKey(partition))
      this.#scheduleWatermarkUpdate(stream)
      return
    }
    stream.parked = undefined
    for (const [key, round] of pending) stream.pendingRounds.set(key, round)
    // This response carries the current high watermark. A later advance starts a new delay.
    stream.watermarkTimer?.cancel()
    stream.watermarkTimer = undefined
    if (reading === undefined) {
      parked.respond({ partitions: updates })
      return
    }
    // The updates are no longer marked in the session, so this response must not expire without them.
    parked.timer.cancel()
    this.#deps.background.spawn('replica-read', async () => {
      parked.respond({ partitions: [...updates, await reading] })
    })
  }

  #scheduleWatermarkUpdate(stream: Stream): void {
    const { clock, wheel } = this.#deps
    stream.watermarkTimer ??= wheel.at(clock.nowMs() + watermarkDelayMs, () => {
      stream.watermarkTimer = undefined
      this.#tryComplete(stream, true)
    })
  }

  /** Collects the updates for a response. Stops at the first disk read, because its size is not known yet. */
  #collect(stream: Stream, { bytesMax, takesAtMs }: Parked): Collected {
    const updates: ReplicaFetched[] = []
    const pending: [string, PendingRound][] = []
    let bytesLeft = bytesMax
    for (const [key, position] of stream.session.candidates()) {
      if (bytesLeft <= 0) break
      const hosted = this.#deps.partitions.withKey(key)
      // A partition that is not hosted yet is marked again once it is.
      const isHeld = hosted !== undefined && this.#hold(stream, hosted, { position, takesAtMs })
      const news =
        isHeld || hosted === undefined
          ? undefined
          : this.#look(stream, hosted, { position, bytesMax: bytesLeft })
      stream.session.unmark(key)
      if (news === undefined) continue
      const confirmations = hosted?.state.leader()?.confirmations
      const round = confirmations?.owedBy(stream.session.replicaId)
      if (confirmations && round !== undefined) pending.push([key, { confirmations, round }])
      if (news instanceof Promise) return { updates, reading: news, pendingRounds: pending }
      updates.push(news)
      for (const slice of news.records) bytesLeft -= slice.length
    }
    return { updates, pendingRounds: pending }
  }

  /** Postpones a throttled partition. Returns true if it did. */
  #hold(
    stream: Stream,
    hosted: HostedPartition,
    fetch: { readonly position: ReplicaPosition; readonly takesAtMs: number },
  ): boolean {
    const { clock, throttle, wheel } = this.#deps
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

  /** Records a position that arrived before this broker became the leader. */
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
      // Verify the CRCs of batches read from disk, so that corruption is not replicated.
      const query = { from: fetchOffset, bytesMax: want.bytesMax, verifiesBodies: true }
      const read = hosted.log.read(query)
      if (read instanceof Promise) return this.#awaitRead(hosted, read, want)
      return this.#withRecords(hosted, want.followerId, read)
    } catch (cause) {
      return this.#unreadable(hosted, cause)
    }
  }

  async #awaitRead(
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
    this.#deps.throttle.count('leader', hosted, { followerId, bytes: read.bytes })
    return fetchedOf(hosted, { records: read.slices })
  }

  #unreadable(hosted: HostedPartition, cause: unknown): ReplicaFetched {
    if (!(cause instanceof StorageFault)) throw cause
    this.#deps.storage.readFailed(hosted, cause)
    return fetchedOf(hosted, { error: { code: 'KAFKA_STORAGE_ERROR', message: cause.message } })
  }
}

/** Whether an update has only a high watermark and a log start offset. */
function isWordOnly({ error, diverging, mayRebuild: rebuilds, records }: ReplicaFetched): boolean {
  return error === undefined && diverging === undefined && rebuilds !== true && records.length === 0
}

/** Whether the follower's log is corrupt below any point of divergence, so that truncation would not repair it. */
function isCorruptBeforeDivergence(verdict: FetchVerdict, position: ReplicaPosition): boolean {
  if (position.isDamaged !== true) return false
  if (verdict.type === 'diverging') return position.durableOffset < verdict.endOffset
  return verdict.type === 'serve'
}

/**
 * Whether to let a follower rebuild its log. A durable offset below the fetch offset means that its log is corrupt or
 * that its writes are still in flight. A leader with a corrupt log never allows it, because it cannot resend every
 * record and the follower may have the only intact copy.
 */
function mayRebuild(
  { state, log }: HostedPartition,
  replicaId: NodeId,
  { durableOffset, fetchOffset }: ReplicaPosition,
): boolean {
  return (
    durableOffset < fetchOffset &&
    log.corruptFrom() === undefined &&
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
