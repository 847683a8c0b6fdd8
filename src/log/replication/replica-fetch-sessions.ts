/**
 * Serves follower fetches on the leader. It records the followers' durable offsets and completes a delayed fetch in the
 * same turn of the event loop as the append or metadata change, without waiting for the leader's own write. A change of
 * only the high watermark is sent after a short delay.
 *
 * Invariants:
 * - A session has at most one delayed fetch. A newer request completes the older one.
 * - While a session has deferred partitions, its watermark timer is set.
 * - A fetch's acknowledgements are applied before any response with updates is sent.
 * - A position confirms only a round that began before the session's last response was sent, because the follower sent
 *   the position after that response.
 */
import { partitionKey, type NodeId } from '../../base/id.ts'
import { reject, type Outcome } from '../../protocol/core/api/error-code.ts'
import {
  type ReplicaFetched,
  type ReplicaFetchRequest,
  type ReplicaFetchResponse,
  type ReplicaPosition,
} from '../../protocol/core/api/replica-fetch.ts'
import { abortSourceOf, type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type Confirmations } from '../partitions/core/leader.ts'
import { checkReplicaFetch, isStillAccepted } from '../partitions/core/fetch-check.ts'
import { LeaderSession } from '../partitions/core/fetch-session.ts'
import { type Clock } from '../../ports/clock.ts'
import { PendingResponse } from '../../ports/pending-response.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type TimerWheel, type WheelEntry, DeadlineTimer } from '../../runtime/timer-wheel.ts'
import { TurnBatcher } from '../../runtime/turn-batcher.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Partitions } from '../partitions/partitions.ts'
import { type Purgatory } from '../partitions/purgatory.ts'
import {
  fetchedOf,
  hasOnlyOffsets,
  hasPendingRound,
  isCaughtUp,
  isUrgentFor,
  lacksOffsets,
  notServed,
  readUpdate,
  rebuildUpdate,
  type UpdateDeps,
} from './partition-update.ts'
import { type AlterPartitionManager } from './alter-partition-manager.ts'

export interface ReplicaFetchSessionsDeps extends UpdateDeps {
  readonly clock: Clock
  readonly wheel: TimerWheel
  readonly purgatory: Purgatory
  readonly background: Lifecycle
  readonly partitions: Partitions
  readonly isr: AlterPartitionManager
  /** True if consumers may fetch from followers, and so wait for their high watermarks. */
  readonly hasFollowerReads: boolean
}

interface DelayedFetch {
  readonly bytesMax: number
  /** When the follower accepts throttled records again, or 0 if it accepts them now. */
  readonly acceptsAtMs: number
  readonly response: PendingResponse<ReplicaFetchResponse>
  readonly context: RequestContext
}

/** A confirmation round that was pending when a response included its partition. */
interface PendingRound {
  readonly confirmations: Confirmations
  readonly round: number
}

interface CollectedUpdates {
  readonly updates: readonly ReplicaFetched[]
  readonly reading?: Promise<ReplicaFetched>
  /** False if there are no updates, or if they have only offsets and nothing waits for them. */
  readonly isDue: boolean
  readonly pendingRounds: readonly (readonly [string, PendingRound])[]
}

interface SessionState {
  readonly session: LeaderSession
  /** The rounds that the follower's next position confirms, by partition. */
  readonly pendingRounds: Map<string, PendingRound>
  delayed: DelayedFetch | undefined
  /** Ends the wait of the delayed fetch. */
  readonly expiryTimer: DeadlineTimer
  /** Sends the deferred offsets, unless they travel with records first. */
  readonly watermarkTimer: DeadlineTimer
  /** Set while all deferred offsets must go with the next records: one is urgent, or the timer found no fetch waiting. */
  isWatermarkDue: boolean
  /** The throttled partitions, and the timer that rechecks them. */
  readonly throttled: Set<HostedPartition>
  throttleTimer: WheelEntry | undefined
  seenAtMs: number
  /** The size of the records in the response to the current fetch, except for those that are read from disk. */
  sentBytes: number
  /** Whether `flush` must check the session for updates. */
  isReady: boolean
}

/**
 * How long a high watermark update waits for records to travel with. Each update that travels alone costs as much as one
 * with records, so it waits much longer when nothing depends on it. An update is cheapest with its own partition's
 * next records, so it joins those of other partitions only in the last `shared` ms of its delay.
 */
const watermarkDelayMs = { urgent: 10, relaxed: 200, shared: 40 } as const

/** Throttled partitions are rechecked at least this often, because the throttle may be lifted. */
const throttleRecheckMs = 1000

export class ReplicaFetchSessions {
  readonly #deps: ReplicaFetchSessionsDeps
  readonly #batcher: TurnBatcher
  /** At most three for each follower. */
  #sessions: SessionState[] = []
  #hasReady = false
  #isFlushing = false

  constructor(deps: ReplicaFetchSessionsDeps) {
    this.#deps = deps
    this.#batcher = new TurnBatcher(deps.clock, () => {
      try {
        this.#flushNow()
      } catch (cause) {
        deps.background.fail('replica-fetch', cause)
      }
    })
  }

  /** Responds as soon as a partition has an update, or with an empty response when the wait expires. */
  fetch(
    request: ReplicaFetchRequest,
    context: RequestContext,
  ): Outcome<ReplicaFetchResponse> | PendingResponse<ReplicaFetchResponse> {
    const state = this.#sessionOf(request)
    if (state === undefined || !state.session.accept(request)) {
      return reject('INVALID_REQUEST', 'unknown fetch session: start a new one')
    }
    const nowMs = this.#deps.clock.nowMs()
    state.seenAtMs = nowMs
    respondEmpty(state)
    const { bytesMax, copyAfterMs } = request
    const acceptsAtMs = copyAfterMs === 0 ? 0 : nowMs + copyAfterMs
    const response = new PendingResponse<ReplicaFetchResponse>()
    state.delayed = { bytesMax, acceptsAtMs, response, context }
    state.expiryTimer.set(Math.min(context.deadlineAtMs, nowMs + request.waitMsMax))
    // The first request of a session does not follow a response, so it may predate the pending rounds.
    if (request.sequence === 0) state.pendingRounds.clear()
    for (const position of request.positions) {
      // Confirm first, because a follower with an overdue confirmation may not join the ISR.
      if (state.pendingRounds.size > 0) this.#confirm(state, position)
      const hosted = this.#acknowledge(state, position, nowMs)
      if (hosted === undefined || !isCaughtUp(hosted, request.replicaId, position)) continue
      state.session.unmark(position)
      if (lacksOffsets(hosted, position)) this.#defer(state, hosted, nowMs)
    }
    const hasBacklog = state.session.firstCandidate() !== undefined
    this.#batcher.recordStep(state.sentBytes, hasBacklog)
    state.sentBytes = 0
    if (hasBacklog) this.#markReady(state)
    this.flush()
    return response
  }

  /** Marks a partition as changed. `flush` completes the fetches that wait for it. */
  mark(hosted: HostedPartition): void {
    for (const state of this.#sessions)
      if (state.session.mark(hosted) && state.delayed !== undefined) this.#markReady(state)
  }

  /** Completes the delayed fetches of the marked partitions: now, or under load after this turn's other requests. */
  flush(): void {
    if (this.#hasReady && !this.#isFlushing && !this.#batcher.defer()) this.#flushNow()
  }

  #flushNow(): void {
    this.#isFlushing = true
    try {
      while (this.#hasReady) this.#completeReady()
    } finally {
      this.#isFlushing = false
    }
  }

  /** Whether a follower has a delayed fetch, or has sent one within the last `ms`. */
  hasContact(replicaId: NodeId, ms: number): boolean {
    const nowMs = this.#deps.clock.nowMs()
    return this.#sessions.some(
      ({ session, seenAtMs, delayed }) =>
        session.replicaId === replicaId &&
        (nowMs - seenAtMs < ms ||
          (delayed !== undefined && abortSourceOf(delayed.context)?.aborted !== true)),
    )
  }

  /** Drops the sessions of a broker that has been unregistered. */
  forgetFollower(replicaId: NodeId): void {
    this.#endSessions((session) => session.replicaId === replicaId)
  }

  /** Completes all delayed fetches with an empty response. */
  close(): void {
    this.#endSessions(() => true)
  }

  #endSessions(isEnded: (session: LeaderSession) => boolean): void {
    for (const state of this.#sessions) if (isEnded(state.session)) respondEmpty(state)
    this.#sessions = this.#sessions.filter(({ session }) => !isEnded(session))
  }

  #completeReady(): void {
    this.#hasReady = false
    for (const state of this.#sessions) {
      if (!state.isReady) continue
      state.isReady = false
      this.#tryComplete(state)
    }
  }

  #markReady(state: SessionState): void {
    state.isReady = true
    this.#hasReady = true
  }

  #sessionOf(request: ReplicaFetchRequest): SessionState | undefined {
    const { replicaId, sessionId } = request
    for (const known of this.#sessions)
      if (known.session.replicaId === replicaId && known.session.sessionId === sessionId)
        return known
    return request.sequence === 0 ? this.#openSession(request) : undefined
  }

  /** Also ends the sessions of the follower's earlier registrations. */
  #openSession(request: ReplicaFetchRequest): SessionState {
    const session = new LeaderSession(request)
    this.#endSessions(
      ({ replicaId, brokerEpoch }) =>
        replicaId === session.replicaId && brokerEpoch < session.brokerEpoch,
    )
    const { wheel } = this.#deps
    const state: SessionState = {
      session,
      pendingRounds: new Map<string, PendingRound>(),
      delayed: undefined,
      expiryTimer: new DeadlineTimer(wheel, () => {
        // Send a delayed high watermark update now. Its own timer could fire between two fetches every time.
        if (state.watermarkTimer.deadlineAtMs !== Infinity) this.#tryComplete(state, true)
        respondEmpty(state)
      }),
      watermarkTimer: new DeadlineTimer(wheel, () => {
        state.isWatermarkDue = true
        this.#tryComplete(state, true)
      }),
      isWatermarkDue: false,
      seenAtMs: 0,
      sentBytes: 0,
      isReady: false,
      throttled: new Set<HostedPartition>(),
      throttleTimer: undefined,
    }
    this.#sessions.push(state)
    return state
  }

  /** Records the follower's durable offset and returns the partition, if the position is valid for the leader's log. */
  #acknowledge(
    state: SessionState,
    position: ReplicaPosition,
    nowMs: number,
  ): HostedPartition | undefined {
    const hosted = this.#deps.partitions.find(position)
    const leader = hosted?.state.leader()
    if (hosted === undefined || leader === undefined || position.isFull === true) return undefined
    const fetcher = state.session
    const { replicaId, brokerEpoch: epoch } = fetcher
    const verdict = checkReplicaFetch(hosted.state, hosted.log, { position, fetcher })
    if (verdict.type !== 'serve') return undefined
    const { durableOffset, logStartOffset, highWatermark } = position
    const fetch = {
      brokerId: replicaId,
      brokerEpoch: epoch,
      durableOffset,
      logStartOffset,
      highWatermark,
      nowMs,
      position,
    }
    const hasMoved = leader.followerFetched(fetch)
    this.#deps.isr.maybeUpdateIsr(hosted, nowMs)
    if (hasMoved) {
      this.#deps.purgatory.checkAndComplete(hosted)
      // For this session, `fetch` or `readUpdate` compares the offsets next.
      for (const each of this.#sessions) if (each !== state) this.#defer(each, hosted, nowMs)
    }
    return hosted
  }

  /** Sends a partition's offsets with later records, or alone after a delay. */
  #defer(state: SessionState, hosted: HostedPartition, nowMs: number): void {
    const { session, watermarkTimer } = state
    const position = session.defer(hosted, nowMs)
    if (position === undefined) return
    const isUrgent = this.#deps.hasFollowerReads || isUrgentFor(hosted, position)
    state.isWatermarkDue ||= isUrgent
    const atMs = nowMs + (isUrgent ? watermarkDelayMs.urgent : watermarkDelayMs.relaxed)
    if (atMs < watermarkTimer.deadlineAtMs) watermarkTimer.set(atMs)
  }

  /** Counts a position as the follower's confirmation of the current leader epoch. */
  #confirm(state: SessionState, position: ReplicaPosition): void {
    const key = partitionKey(position)
    const pending = state.pendingRounds.get(key)
    if (pending === undefined) return
    state.pendingRounds.delete(key)
    const hosted = this.#deps.partitions.find(position)
    if (hosted?.state.checkEpoch(position.leaderEpoch) !== 'right') return
    if (hosted.state.leader()?.confirmations !== pending.confirmations) return
    pending.confirmations.confirm(state.session.replicaId, pending.round)
    this.#deps.purgatory.checkAndComplete(hosted)
  }

  #tryComplete(state: SessionState, isForced = false): void {
    const { delayed, session } = state
    if (isForced) session.markDeferred()
    if (delayed === undefined) return
    const { updates, reading, isDue, pendingRounds: pending } = this.#collect(state, delayed)
    if (!isDue && updates.length === 0) return
    if (!isDue && !isForced) {
      const nowMs = this.#deps.clock.nowMs()
      for (const update of updates) {
        const hosted = this.#deps.partitions.find(update)
        if (hosted !== undefined) this.#defer(state, hosted, nowMs)
      }
      return
    }
    // The updates are no longer marked in the session, so this fetch must not expire without them.
    state.delayed = undefined
    state.expiryTimer.set(Infinity)
    for (const [key, round] of pending) state.pendingRounds.set(key, round)
    const sinceMs = session.deferredSinceMs()
    if (sinceMs === Infinity) state.isWatermarkDue = false
    if (!state.isWatermarkDue) state.watermarkTimer.set(sinceMs + watermarkDelayMs.relaxed)
    if (reading === undefined)
      delayed.response.respond({ ok: true, value: { partitions: updates } })
    else this.#respondAfterRead(delayed, updates, reading)
  }

  #respondAfterRead(
    { response }: DelayedFetch,
    updates: readonly ReplicaFetched[],
    reading: Promise<ReplicaFetched>,
  ): void {
    this.#deps.background.spawn('replica-read', async () => {
      response.respond({ ok: true, value: { partitions: [...updates, await reading] } })
    })
  }

  /** Collects the updates for a response. Stops at the first disk read, because its size is not known yet. */
  #collect(state: SessionState, { bytesMax, acceptsAtMs }: DelayedFetch): CollectedUpdates {
    const updates: ReplicaFetched[] = []
    const pending: [string, PendingRound][] = []
    let isDue = false
    const mayThrottle = acceptsAtMs !== 0 || this.#deps.throttle.limitsLeader()
    while (state.sentBytes < bytesMax) {
      const position = state.session.firstCandidate()
      if (position === undefined) break
      const hosted = this.#deps.partitions.find(position)
      // A partition that is not hosted yet is marked again once it is.
      const isThrottled =
        mayThrottle &&
        hosted !== undefined &&
        this.#throttle(state, hosted, { position, acceptsAtMs })
      const update =
        isThrottled || hosted === undefined
          ? undefined
          : this.#fetchPartition(state, hosted, position, bytesMax - state.sentBytes)
      state.session.unmark(position)
      if (update === undefined || hosted === undefined) continue
      const confirmations = hosted.state.leader()?.confirmations
      const round = confirmations?.pendingRound(state.session.replicaId)
      if (confirmations && round !== undefined) pending.push([hosted.key, { confirmations, round }])
      if (update instanceof Promise)
        return { updates, reading: update, isDue: true, pendingRounds: pending }
      updates.push(update)
      if (round === undefined && hasOnlyOffsets(update)) continue
      if (!isDue) this.#markNearlyDue(state)
      isDue = true
      for (const slice of update.records) state.sentBytes += slice.length
    }
    return { updates, isDue, pendingRounds: pending }
  }

  /** Adds the deferred offsets that would soon need a response of their own to one that is sent anyway. */
  #markNearlyDue({ session, isWatermarkDue }: SessionState): void {
    if (session.deferredSinceMs() === Infinity) return
    const { relaxed, shared } = watermarkDelayMs
    session.markDeferred(isWatermarkDue ? Infinity : this.#deps.clock.nowMs() - relaxed + shared)
  }

  /** Postpones a throttled partition. Returns true if it did. */
  #throttle(
    state: SessionState,
    hosted: HostedPartition,
    fetch: { readonly position: ReplicaPosition; readonly acceptsAtMs: number },
  ): boolean {
    const { clock, throttle, wheel } = this.#deps
    const delayMs = throttle.delayMs(hosted, { followerId: state.session.replicaId, ...fetch })
    if (delayMs <= 0) return false
    state.throttled.add(hosted)
    state.throttleTimer ??= wheel.at(clock.nowMs() + Math.min(delayMs, throttleRecheckMs), () => {
      state.throttleTimer = undefined
      for (const each of state.throttled) state.session.mark(each)
      state.throttled.clear()
      this.#markReady(state)
      this.flush()
    })
    return true
  }

  #fetchPartition(
    state: SessionState,
    hosted: HostedPartition,
    position: ReplicaPosition,
    bytesMax: number,
  ): ReplicaFetched | Promise<ReplicaFetched> | undefined {
    const fetcher = state.session
    const { replicaId } = fetcher
    const follower = { position, bytesMax, followerId: replicaId }
    if (position.isFull === true)
      return hasPendingRound(hosted, replicaId) ? fetchedOf(hosted, {}) : undefined
    if (!isStillAccepted(hosted.state, hosted.log, replicaId, position)) {
      const verdict = checkReplicaFetch(hosted.state, hosted.log, { position, fetcher })
      if (verdict.type !== 'serve') return notServed(this.#deps, hosted, follower, verdict)
      this.#acknowledgeEarlyPosition(state, position, hosted)
    }
    return rebuildUpdate(this.#deps, hosted, follower) ?? readUpdate(this.#deps, hosted, follower)
  }

  /** Records a position that arrived before this broker became the leader. */
  #acknowledgeEarlyPosition(
    state: SessionState,
    position: ReplicaPosition,
    hosted: HostedPartition,
  ): void {
    const known = hosted.state.leader()?.follower(state.session.replicaId)
    if (known?.durableOffset === undefined || known.brokerEpoch !== state.session.brokerEpoch) {
      this.#acknowledge(state, position, this.#deps.clock.nowMs())
    }
  }
}

/** Completes the session's delayed fetch, if it has one, without updates. */
function respondEmpty(state: SessionState): void {
  if (state.delayed === undefined) return
  state.delayed.response.respond({ ok: true, value: { partitions: [] } })
  state.delayed = undefined
  state.expiryTimer.set(Infinity)
}
