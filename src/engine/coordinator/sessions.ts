/**
 * Tracks the session and rebalance timeouts of the members of consumer, streams and share groups. The state is kept
 * only in memory, so a new coordinator gives every member a full session timeout. `ClassicGroup` tracks the members of
 * classic groups.
 */
import { type Clock } from '../ports/clock.ts'
import { type TimerWheel, type WheelEntry } from '../runtime/timer-wheel.ts'

/** Why a member is removed: `silent` for its session timeout, `late` for its rebalance timeout. */
export type SessionEnd = 'silent' | 'late'

/** A member's state at the time of a heartbeat. */
export interface Sighting {
  readonly groupId: string
  readonly memberId: string
  readonly sessionTimeoutMs: number
  /**
   * The member epoch at which the member was told to revoke partitions or to rejoin. Undefined if nothing is pending.
   */
  readonly owedSinceEpoch: number | undefined
  readonly rebalanceTimeoutMs: number
}

interface MemberSession {
  readonly groupId: string
  readonly memberId: string
  sessionTimeoutMs: number
  aliveUntilMs: number
  owedSinceEpoch: number | undefined
  owedUntilMs: number
  /** The connection of the member's last heartbeat, if it is being watched. */
  connection: AbortSignal | undefined
  /** The sequence number of the member's latest heartbeat, or 0 if the member does not number them. */
  reportNumber: number
  /** The member joined under an earlier coordinator, so its latest sequence number is unknown. */
  isInherited: boolean
  wake: WheelEntry
}

export class Sessions {
  readonly #clock: Clock
  readonly #wheel: TimerWheel
  readonly #ended: (groupId: string, memberId: string, why: SessionEnd) => void
  readonly #sessions = new Map<string, MemberSession>()
  /** Members whose sessions have expired and that have not sent a heartbeat since. */
  readonly #silent = new Set<string>()
  /** The latest sequence number of each member whose join is not yet committed, and which therefore has no session. */
  readonly #joining = new Map<string, number>()

  constructor(options: {
    readonly clock: Clock
    readonly wheel: TimerWheel
    readonly ended: (groupId: string, memberId: string, why: SessionEnd) => void
  }) {
    this.#clock = options.clock
    this.#wheel = options.wheel
    this.#ended = options.ended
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
  heard(groupId: string, memberId: string): void {
    const key = keyOf(groupId, memberId)
    this.#silent.delete(key)
    const session = this.#sessions.get(key)
    if (session === undefined) return
    session.aliveUntilMs = this.#clock.nowMs() + session.sessionTimeoutMs
  }

  /** Records a heartbeat's sequence number, and reports whether a newer heartbeat has already arrived. */
  count(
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
  isSilent(groupId: string, memberId: string): boolean {
    return this.#silent.has(keyOf(groupId, memberId))
  }

  /** Whether the member has a session, or is being removed because its session expired. */
  isKnown(groupId: string, memberId: string): boolean {
    const key = keyOf(groupId, memberId)
    return this.#sessions.has(key) || this.#silent.has(key)
  }

  /** Creates or renews a member's session, and starts or clears its rebalance timeout. */
  seen(sighting: Sighting): void {
    const { groupId, memberId, owedSinceEpoch } = sighting
    const key = keyOf(groupId, memberId)
    this.#silent.delete(key)
    const nowMs = this.#clock.nowMs()
    const { sessionTimeoutMs } = sighting
    const aliveUntilMs = nowMs + sessionTimeoutMs
    const before = this.#sessions.get(key)
    const isSameDebt = before !== undefined && before.owedSinceEpoch === owedSinceEpoch
    const newDebtMs = owedSinceEpoch === undefined ? Infinity : nowMs + sighting.rebalanceTimeoutMs
    const owedUntilMs = isSameDebt ? before.owedUntilMs : newDebtMs
    if (before === undefined) {
      const identity = { groupId, memberId, sessionTimeoutMs }
      const until = { aliveUntilMs, owedSinceEpoch, owedUntilMs }
      this.#sessions.set(key, {
        ...identity,
        ...until,
        connection: undefined,
        reportNumber: 0,
        isInherited: false,
        wake: this.#wake(key, until),
      })
      return
    }
    before.owedSinceEpoch = owedSinceEpoch
    before.sessionTimeoutMs = sessionTimeoutMs
    this.#move(key, before, { aliveUntilMs, owedUntilMs })
  }

  /**
   * Uses the member's connection as a liveness signal. If it closes, the session expires after `withinMs` unless the
   * member sends another heartbeat.
   */
  follow(
    groupId: string,
    memberId: string,
    line: { readonly connection: AbortSignal | undefined; readonly withinMs: number },
  ): void {
    const key = keyOf(groupId, memberId)
    const session = this.#sessions.get(key)
    const { connection, withinMs } = line
    if (session === undefined || connection === undefined) return
    if (session.connection === connection) return
    session.connection = connection
    const lost = (): void => {
      if (this.#sessions.get(key) !== session || session.connection !== connection) return
      const aliveUntilMs = Math.min(session.aliveUntilMs, this.#clock.nowMs() + withinMs)
      this.#move(key, session, { aliveUntilMs, owedUntilMs: session.owedUntilMs })
    }
    if (connection.aborted) lost()
    else connection.addEventListener('abort', lost, { once: true })
  }

  forget(groupId: string, memberId: string): void {
    const key = keyOf(groupId, memberId)
    this.#sessions.get(key)?.wake.cancel()
    this.#sessions.delete(key)
    this.#silent.delete(key)
  }

  /** Drops all sessions without removing their members. */
  close(): void {
    for (const { wake } of this.#sessions.values()) wake.cancel()
    this.#sessions.clear()
    this.#silent.clear()
  }

  /**
   * Only an earlier deadline needs a new timer. After an extension, the existing timer fires and reschedules itself.
   */
  #move(
    key: string,
    session: MemberSession,
    to: { readonly aliveUntilMs: number; readonly owedUntilMs: number },
  ): void {
    const beforeMs = Math.min(session.aliveUntilMs, session.owedUntilMs)
    Object.assign(session, to)
    if (Math.min(to.aliveUntilMs, to.owedUntilMs) >= beforeMs) return
    session.wake.cancel()
    session.wake = this.#wake(key, session)
  }

  #wake(key: string, session: Pick<MemberSession, 'aliveUntilMs' | 'owedUntilMs'>): WheelEntry {
    const { aliveUntilMs, owedUntilMs } = session
    return this.#wheel.at(Math.min(aliveUntilMs, owedUntilMs), () => {
      this.#look(key)
    })
  }

  #look(key: string): void {
    const session = this.#sessions.get(key)
    if (session === undefined) return
    const nowMs = this.#clock.nowMs()
    if (Math.min(session.aliveUntilMs, session.owedUntilMs) > nowMs) {
      session.wake = this.#wake(key, session)
      return
    }
    this.#sessions.delete(key)
    const why = session.aliveUntilMs <= nowMs ? 'silent' : 'late'
    if (why === 'silent') this.#silent.add(key)
    this.#ended(session.groupId, session.memberId, why)
  }
}

function keyOf(groupId: string, memberId: string): string {
  return `${memberId.length}:${memberId}${groupId}`
}
