/**
 * Tracks the session and rebalance timeouts of the members of consumer, streams and share groups. The state is kept
 * only in memory, so a new coordinator gives every member a full session timeout. `ClassicGroup` tracks the members of
 * classic groups.
 */
import { type TopicPartitions } from './core/assignor/assignor.ts'
import { areSamePartitions, noPartitions } from './core/group/topic-partitions.ts'
import { type Clock } from '../../ports/clock.ts'
import { type TimerWheel, type WheelEntry } from '../../runtime/timer-wheel.ts'

/** A long-polling member whose connection closes is removed unless it sends a heartbeat within this time. */
export const reconnectGraceMs = 700
/**
 * The same for a new connection. The SDK closes one whose first request times out, so the cause may be this broker,
 * which is slow for a while after a restart.
 */
const newConnectionGraceMs = 10_000

/** Why a member is removed: `silent` for its session timeout, `late` for its rebalance timeout. */
export type SessionEnd = 'silent' | 'late'

/** A member's state at the time of a heartbeat. */
export interface SessionUpdate {
  readonly groupId: string
  readonly memberId: string
  readonly sessionTimeoutMs: number
  /**
   * The member epoch at which the member was told to revoke partitions or to rejoin. Undefined if nothing is pending.
   */
  readonly pendingSinceEpoch: number | undefined
  /** What the member has to revoke. A further revocation in the same epoch gets a new rebalance timeout. */
  readonly revoking?: TopicPartitions
  readonly rebalanceTimeoutMs: number
}

interface Deadlines {
  expiresAtMs: number
  /** `Infinity` unless the watched connection has closed. Only a heartbeat on another connection lifts it. */
  graceEndsAtMs: number
  rebalanceDeadlineMs: number
}

interface MemberSession extends Deadlines {
  readonly groupId: string
  readonly memberId: string
  sessionTimeoutMs: number
  pendingSinceEpoch: number | undefined
  revoking: TopicPartitions
  /** The connection of the member's last heartbeat, if it is being watched. */
  connection: AbortSignal | undefined
  /** Only one heartbeat has arrived on `connection`, so the member may not have received any response on it. */
  isConnectionNew: boolean
  /** The sequence number of the member's latest heartbeat, or 0 if the member does not number them. */
  reportNumber: number
  /** The member joined under an earlier coordinator, so its latest sequence number is unknown. */
  isInherited: boolean
  timer: WheelEntry
}

export class Sessions {
  readonly #clock: Clock
  readonly #wheel: TimerWheel
  readonly #onExpired: (groupId: string, memberId: string, why: SessionEnd) => void
  readonly #sessions = new Map<string, MemberSession>()
  /** Members whose sessions have expired and that have not sent a heartbeat since. */
  readonly #expired = new Set<string>()
  /** The latest sequence number of each member whose join is not yet committed, and which therefore has no session. */
  readonly #joining = new Map<string, number>()

  constructor(options: {
    readonly clock: Clock
    readonly wheel: TimerWheel
    readonly onExpired: (groupId: string, memberId: string, why: SessionEnd) => void
  }) {
    this.#clock = options.clock
    this.#wheel = options.wheel
    this.#onExpired = options.onExpired
  }

  /** Marks all current sessions as inherited from the previous coordinator. */
  inheritAll(): void {
    for (const session of this.#sessions.values()) session.isInherited = true
  }

  /** Whether `inheritAll` marked the member's current session. */
  isInherited(groupId: string, memberId: string): boolean {
    return this.#sessions.get(keyOf(groupId, memberId))?.isInherited === true
  }

  /** Extends a session when a request is being decided, so that a slow commit does not expire it. */
  extend(groupId: string, memberId: string, connection?: AbortSignal): void {
    const key = keyOf(groupId, memberId)
    this.#expired.delete(key)
    const session = this.#sessions.get(key)
    if (session === undefined) return
    session.expiresAtMs = this.#clock.nowMs() + session.sessionTimeoutMs
    if (connection !== session.connection) session.graceEndsAtMs = Infinity
  }

  /** Records a heartbeat's sequence number, and reports whether a newer heartbeat has already arrived. */
  checkSequence(
    groupId: string,
    memberId: string,
    reportNumber: number | undefined,
  ): 'newest' | 'overtaken' {
    if (reportNumber === undefined) return 'newest'
    const key = keyOf(groupId, memberId)
    const session = this.#sessions.get(key)
    const newest = Math.max(session?.reportNumber ?? 0, this.#joining.get(key) ?? 0, reportNumber)
    if (session === undefined) this.#joining.set(key, newest)
    else session.reportNumber = newest
    return newest === reportNumber ? 'newest' : 'overtaken'
  }

  /** Called when a heartbeat completes. After a successful join, moves the sequence number to the new session. */
  finishHeartbeat(groupId: string, memberId: string): void {
    const key = keyOf(groupId, memberId)
    const session = this.#sessions.get(key)
    if (session !== undefined)
      session.reportNumber = Math.max(session.reportNumber, this.#joining.get(key) ?? 0)
    this.#joining.delete(key)
  }

  /** True from the expiry of a session until the member's next heartbeat. */
  isExpired(groupId: string, memberId: string): boolean {
    return this.#expired.has(keyOf(groupId, memberId))
  }

  /** Whether the member has a session, or is being removed because its session expired. */
  isKnown(groupId: string, memberId: string): boolean {
    const key = keyOf(groupId, memberId)
    return this.#sessions.has(key) || this.#expired.has(key)
  }

  /** Creates or renews a member's session, and starts or clears its rebalance timeout. */
  renew(update: SessionUpdate): void {
    const { groupId, memberId, pendingSinceEpoch, revoking = noPartitions } = update
    const key = keyOf(groupId, memberId)
    this.#expired.delete(key)
    const nowMs = this.#clock.nowMs()
    const { sessionTimeoutMs } = update
    const expiresAtMs = nowMs + sessionTimeoutMs
    const before = this.#sessions.get(key)
    const isSameRebalance =
      before !== undefined &&
      before.pendingSinceEpoch === pendingSinceEpoch &&
      areSamePartitions(before.revoking, revoking)
    const newDeadlineMs =
      pendingSinceEpoch === undefined ? Infinity : nowMs + update.rebalanceTimeoutMs
    const rebalanceDeadlineMs = isSameRebalance ? before.rebalanceDeadlineMs : newDeadlineMs
    if (before === undefined) {
      const identity = { groupId, memberId, sessionTimeoutMs }
      const deadlines = { expiresAtMs, graceEndsAtMs: Infinity, rebalanceDeadlineMs }
      this.#sessions.set(key, {
        ...identity,
        ...deadlines,
        pendingSinceEpoch,
        revoking,
        connection: undefined,
        isConnectionNew: true,
        reportNumber: 0,
        isInherited: false,
        timer: this.#schedule(key, deadlines),
      })
      return
    }
    before.pendingSinceEpoch = pendingSinceEpoch
    before.revoking = revoking
    before.sessionTimeoutMs = sessionTimeoutMs
    this.#setDeadlines(key, before, { expiresAtMs, rebalanceDeadlineMs })
  }

  /**
   * Uses the connection of a heartbeat as a liveness signal. If it closes, the session expires after a grace period
   * unless the member sends another heartbeat.
   */
  watchConnection(groupId: string, memberId: string, connection: AbortSignal | undefined): void {
    const key = keyOf(groupId, memberId)
    const session = this.#sessions.get(key)
    if (session === undefined || connection === undefined) return
    session.isConnectionNew = session.connection !== connection
    if (!session.isConnectionNew) return
    session.connection = connection
    session.graceEndsAtMs = Infinity
    const onClose = (): void => {
      if (this.#sessions.get(key) !== session || session.connection !== connection) return
      const graceMs = session.isConnectionNew ? newConnectionGraceMs : reconnectGraceMs
      this.#setDeadlines(key, session, { graceEndsAtMs: this.#clock.nowMs() + graceMs })
    }
    if (connection.aborted) onClose()
    else connection.addEventListener('abort', onClose, { once: true })
  }

  forget(groupId: string, memberId: string): void {
    const key = keyOf(groupId, memberId)
    this.#sessions.get(key)?.timer.cancel()
    this.#sessions.delete(key)
    this.#expired.delete(key)
  }

  /** Drops all sessions without removing their members. */
  close(): void {
    for (const { timer } of this.#sessions.values()) timer.cancel()
    this.#sessions.clear()
    this.#expired.clear()
  }

  /**
   * Only an earlier deadline needs a new timer. After an extension, the existing timer fires and reschedules itself.
   */
  #setDeadlines(key: string, session: MemberSession, to: Partial<Deadlines>): void {
    const beforeMs = earliestOf(session)
    Object.assign(session, to)
    if (earliestOf(session) >= beforeMs) return
    session.timer.cancel()
    session.timer = this.#schedule(key, session)
  }

  #schedule(key: string, deadlines: Deadlines): WheelEntry {
    return this.#wheel.at(earliestOf(deadlines), () => {
      this.#checkExpiry(key)
    })
  }

  #checkExpiry(key: string): void {
    const session = this.#sessions.get(key)
    if (session === undefined) return
    const nowMs = this.#clock.nowMs()
    if (earliestOf(session) > nowMs) {
      session.timer = this.#schedule(key, session)
      return
    }
    this.#sessions.delete(key)
    const why = Math.min(session.expiresAtMs, session.graceEndsAtMs) <= nowMs ? 'silent' : 'late'
    if (why === 'silent') this.#expired.add(key)
    this.#onExpired(session.groupId, session.memberId, why)
  }
}

function earliestOf({ expiresAtMs, graceEndsAtMs, rebalanceDeadlineMs }: Deadlines): number {
  return Math.min(expiresAtMs, graceEndsAtMs, rebalanceDeadlineMs)
}

function keyOf(groupId: string, memberId: string): string {
  return `${memberId.length}:${memberId}${groupId}`
}
