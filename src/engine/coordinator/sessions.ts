/**
 * Knows when each member of a consumer group last reported, and until when it has to take a step that it
 * owes. This is kept in memory only: with a new coordinator every member has a whole session again.
 * (`ClassicGroup` watches the members of classic groups.)
 */
import { type Clock } from '../ports/clock.ts'
import { type TimerWheel, type WheelEntry } from '../runtime/timer-wheel.ts'

/** Why a member is removed: it did not report in time, or did not take its step in time. */
export type SessionEnd = 'silent' | 'late'

/** A member at the moment when it reported. */
export interface Sighting {
  readonly groupId: string
  readonly memberId: string
  readonly sessionTimeoutMs: number
  /**
   * Set while the member owes a step, to let go of partitions or to join again: the epoch in which it began
   * to owe that.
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
  /** The connection over which the member reported last, if that is followed. */
  connection: AbortSignal | undefined
  /** The number of the member's newest heartbeat; 0 if the member does not number its heartbeats. */
  reportNumber: number
  /** The member was in the group before this coordinator, which does not know the numbers that it had reached. */
  isInherited: boolean
  wake: WheelEntry
}

export class Sessions {
  readonly #clock: Clock
  readonly #wheel: TimerWheel
  readonly #ended: (groupId: string, memberId: string, why: SessionEnd) => void
  readonly #sessions = new Map<string, MemberSession>()
  /** Members that were silent for a session, and still are. */
  readonly #silent = new Set<string>()
  /** The newest number of each member whose join waits for its commit, and has no session yet. */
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

  /** All members that have a session by now were taken over from the coordinator before. */
  inheritAll(): void {
    for (const session of this.#sessions.values()) session.isInherited = true
  }

  /** True for a member that `inheritAll` has met, as long as its session lasts. */
  isInherited(groupId: string, memberId: string): boolean {
    return this.#sessions.get(keyOf(groupId, memberId))?.isInherited === true
  }

  /** A request of a member is being decided: its session must not end while the commit of the answer takes long. */
  heard(groupId: string, memberId: string): void {
    const key = keyOf(groupId, memberId)
    this.#silent.delete(key)
    const session = this.#sessions.get(key)
    if (session === undefined) return
    session.aliveUntilMs = this.#clock.nowMs() + session.sessionTimeoutMs
  }

  /** Notes the number of a heartbeat, and says whether a newer one has been here. */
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

  /** A heartbeat has its answer. If it was a join that was taken, its member's session has its number from now on. */
  answered(groupId: string, memberId: string): void {
    const key = keyOf(groupId, memberId)
    const session = this.#sessions.get(key)
    if (session !== undefined)
      session.reportNumber = Math.max(session.reportNumber, this.#joining.get(key) ?? 0)
    this.#joining.delete(key)
  }

  /** True from when a session ended until its member is heard of. */
  isSilent(groupId: string, memberId: string): boolean {
    return this.#silent.has(keyOf(groupId, memberId))
  }

  /** True for a member that has a session, or is being removed since its session ended. */
  isKnown(groupId: string, memberId: string): boolean {
    const key = keyOf(groupId, memberId)
    return this.#sessions.has(key) || this.#silent.has(key)
  }

  /** A member reported. */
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
      const place = { groupId, memberId, sessionTimeoutMs }
      const until = { aliveUntilMs, owedSinceEpoch, owedUntilMs }
      this.#sessions.set(key, {
        ...place,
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
   * Takes the member's connection for a sign of life. When the connection breaks, the session ends after
   * `withinMs`, unless the member reports again.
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

  /** Ends all sessions; no member is removed any more. */
  close(): void {
    for (const { wake } of this.#sessions.values()) wake.cancel()
    this.#sessions.clear()
    this.#silent.clear()
  }

  /**
   * When a deadline moves away, the timer stays and looks again when it fires; only for a nearer deadline is
   * there a new one.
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
