/**
 * A member of a group whose coordinator assigns: of consumers (KIP-848) or of processes that share out tasks
 * (KIP-1071). It tells the coordinator what it owns, and hears what it may own. Heartbeats never wait for
 * whoever works on records: a slow handler does not cost its member the partitions.
 */
import { present } from '../../../base/assert.ts'
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  joiningEpoch,
  leavingEpoch,
  pausingEpoch,
} from '../../../core/api/consumer-groups.ts'
import { isRetriable, type Outcome, type Refusal } from '../../../core/api/error-code.ts'
import { type GroupMemberClaim } from '../../../core/api/group-offsets.ts'
import { backgroundOf, keepAlive } from '../../runtime/background.ts'
import { Bell } from '../../runtime/bell.ts'
import { type ClientPorts, type ClusterView } from '../cluster-view.ts'
import { type Asking } from '../coordinator-calls.ts'
import { SluiceError } from '../errors.ts'

/** The fields of a heartbeat that all protocols have. */
export type MemberReport = Pick<
  ConsumerGroupHeartbeatRequest,
  | 'groupId'
  | 'memberId'
  | 'memberEpoch'
  | 'instanceId'
  | 'waitMsMax'
  | 'reportNumber'
  | 'coordinatorEpoch'
>

/** The answer to a heartbeat; `take` hands over what it brought, and says false if that is not all there will be. */
export interface MemberAnswer extends Pick<
  ConsumerGroupHeartbeatResponse,
  'memberEpoch' | 'heartbeatIntervalMs' | 'sessionTimeoutMs' | 'repeatFor'
> {
  readonly take: () => boolean
}

/** A protocol in which a member talks to its coordinator, and the things that it owns. */
export interface MemberTalk {
  /** All that the member owns, as a text: it is told when it has changed. */
  readonly ownedText: () => string
  /** Sends a heartbeat with what is owned now, if `isOwnedNew`, and with all other fields, if `isFull`. */
  readonly report: (
    report: MemberReport,
    what: { readonly isFull: boolean; readonly isOwnedNew: boolean },
    until: Asking,
  ) => Promise<Outcome<MemberAnswer>>
  /** The group went on without the member: nothing can be committed any more. */
  readonly lost: (why: Refusal) => void
}

export interface MemberOptions {
  readonly groupId: string
  readonly instanceId: string | undefined
  /** Hears why the group does not take the member yet, each time that it asks. */
  readonly kept?: (why: Refusal) => void
}

/**
 * Heartbeats wait so long for news, so that changes, and the end of a process, are known at once. That is shorter
 * than the client waits for an answer.
 */
const newsWaitMs = 4000

/** How long a heartbeat looks for a coordinator before it is made anew. */
const heartbeatPatienceMs = 30_000
/** Pause before a static member asks again for a place that another one still has. */
const takenPlaceMs = 1000
/** Pause after a join that was answered as if its member were out already. */
const refusedJoinMs = 100

/** One member. */
export class Membership {
  /** Rung after each answer, and when there is something to report before the next heartbeat is due. */
  readonly changed = new Bell()
  readonly #ports: ClientPorts
  readonly #waits: ClusterView['waits']
  readonly #talks: readonly MemberTalk[]
  /** The id by which the group knows this member. */
  readonly id: string
  readonly #options: MemberOptions
  #talkIndex = 0
  /** Protocols that the group has refused since it last took one. */
  #refusedCount = 0
  /** Since when its joins are refused. */
  #refusedSinceMs: number | undefined
  #epoch = joiningEpoch
  /** The partitions of the last report that was answered; undefined: the next report has to be complete. */
  #answered: string | undefined
  #isReportDue = false
  /** When the session ends that the last answered heartbeat began: a process may have stood still since. */
  #sureUntilMs = Infinity
  /** The last heartbeat failed. The coordinator ends a session early when its connection breaks. */
  #isCutOff = false
  readonly #cutOff = (): void => {
    this.#isCutOff = true
  }
  #reportCount = 0
  /** The last coordinator that has asked for a heartbeat again. */
  #coordinatorEpoch = 0
  /** The number of the newest report that was answered, counted from 1. */
  #answeredReport = 0
  /** Ends a heartbeat that waits for news. */
  #waiting: AbortController | undefined

  /** A member that speaks several protocols tries them in this order. */
  constructor(
    { ports, waits }: Pick<ClusterView, 'ports' | 'waits'>,
    talks: readonly [MemberTalk, ...MemberTalk[]],
    options: MemberOptions,
  ) {
    this.#ports = ports
    this.#waits = waits
    this.#talks = talks
    this.#options = options
    this.id = ports.entropy.uuid()
  }

  /** The identity under which it commits; undefined while the group does not know it. */
  claim(): GroupMemberClaim | undefined {
    if (this.#epoch === joiningEpoch) return undefined
    return { ...this.#identity(), memberEpoch: this.#epoch }
  }

  /** False when the group may have given the member up: its session may be over, or its line is cut. */
  isSure(): boolean {
    if (this.#epoch === joiningEpoch || this.#isCutOff) return false
    return this.#ports.clock.nowMs() < this.#sureUntilMs
  }

  /** Resolves once the group certainly has not given the member up, or has and the member has heard so. */
  async confirmed(signal: AbortSignal): Promise<void> {
    const { clock } = this.#ports
    const isSure = (): boolean => clock.nowMs() < this.#sureUntilMs
    if (isSure()) return
    this.reportSoon()
    await this.#heard(isSure, signal)
  }

  /** Tells everything with the next heartbeat, which comes at once. */
  reportAll(): void {
    this.#answered = undefined
    this.reportSoon()
  }

  /** Makes the next heartbeat come at once. */
  reportSoon(): void {
    this.#isReportDue = true
    this.#waiting?.abort()
    this.changed.ring()
  }

  /**
   * Resolves when the group has answered a report that is made after this call, or when `signal` aborts. An answer to
   * an earlier one says nothing about a member that was cut off since.
   */
  async confirm(signal: AbortSignal): Promise<void> {
    const before = this.#reportCount
    this.reportSoon()
    await this.#heard(() => this.#answeredReport > before, signal)
  }

  /** Waits for an answer of the group. Heartbeats hold no program, whoever waits for one does. */
  async #heard(isHeard: () => boolean, signal: AbortSignal): Promise<void> {
    const staying = keepAlive(this.#ports.clock)
    try {
      await this.changed.until(isHeard, { signal })
    } finally {
      staying?.cancel()
    }
  }

  /** Reports until `signal` aborts. Rejects when the group will not have the member. */
  async run(signal: AbortSignal): Promise<void> {
    const clock = backgroundOf(this.#ports.clock)
    while (!signal.aborted) {
      this.#isReportDue = false
      const pauseMs = await this.#report(signal)
      const timeout = { clock, ms: Math.max(1, pauseMs) }
      await this.changed.until(() => this.#isReportDue, { signal, timeout })
    }
  }

  /** Leaves, after everything was let go of. The place of a static member is kept for its session. */
  async leave(timeoutMs: number): Promise<void> {
    if (this.#epoch === joiningEpoch) return
    this.#epoch = joiningEpoch
    const memberEpoch = this.#options.instanceId === undefined ? leavingEpoch : pausingEpoch
    const report = {
      groupId: this.#options.groupId,
      ...this.#identity(),
      memberEpoch,
      reportNumber: ++this.#reportCount,
    }
    const deadline = { atMs: this.#ports.clock.nowMs() + timeoutMs }
    await this.#talk().report(report, { isFull: false, isOwnedNew: false }, deadline)
  }

  #talk(): MemberTalk {
    return present(this.#talks[this.#talkIndex], 'a protocol of the member')
  }

  #identity(): { readonly memberId: string; readonly instanceId?: string } {
    const { instanceId } = this.#options
    return { memberId: this.id, ...(instanceId !== undefined && { instanceId }) }
  }

  /** One heartbeat; gives the pause until the next. */
  async #report(signal: AbortSignal): Promise<number> {
    const { groupId, instanceId } = this.#options
    // The place of a static member is kept when its process ends: its connection is no sign of life.
    const waitMsMax = instanceId === undefined ? newsWaitMs : 0
    const talk = this.#talk()
    const number = ++this.#reportCount
    const waiting = new AbortController()
    const stop = (): void => {
      waiting.abort()
    }
    signal.addEventListener('abort', stop, { once: true })
    if (waitMsMax > 0) this.#waiting = waiting
    const ownedText = talk.ownedText()
    const what = { isFull: this.#answered === undefined, isOwnedNew: ownedText !== this.#answered }
    const waits = waitMsMax > 0 && { waitMsMax }
    const report = {
      groupId,
      ...this.#identity(),
      memberEpoch: this.#epoch,
      reportNumber: number,
      coordinatorEpoch: this.#coordinatorEpoch,
      ...waits,
    }
    this.#answered = undefined // an answer that gets lost leaves open what the coordinator knows
    const sentAtMs = this.#ports.clock.nowMs()
    const atMs = sentAtMs + heartbeatPatienceMs
    try {
      // The same heartbeat again would be answered without the news that the lost answer had.
      const until = { atMs, signal: waiting.signal, endsWhenUnsure: true, tryFailed: this.#cutOff }
      const outcome = await talk.report(report, what, until)
      if (!outcome.ok) return this.#refused(outcome)
      if (outcome.value.repeatFor !== undefined) {
        this.#coordinatorEpoch = outcome.value.repeatFor
        return 0
      }
      const { memberEpoch, heartbeatIntervalMs, sessionTimeoutMs = Infinity, take } = outcome.value
      this.#sureUntilMs = sentAtMs + sessionTimeoutMs
      this.#isCutOff = false
      this.#refusedCount = 0
      this.#refusedSinceMs = undefined
      this.#answeredReport = number
      this.#epoch = memberEpoch
      // After a full report the answer is complete as well.
      this.#answered = take() ? ownedText : undefined
      this.changed.ring()
      return heartbeatIntervalMs
    } catch (cause) {
      const isPassing =
        waiting.signal.aborted || (cause instanceof SluiceError && cause.isRetriable)
      if (isPassing) return 0
      throw cause
    } finally {
      signal.removeEventListener('abort', stop)
      this.#waiting = undefined
    }
  }

  #refused(why: Refusal): number {
    const { code, message } = why
    if (isRetriable(code)) return 0
    if (code === 'UNRELEASED_INSTANCE_ID') {
      if (this.#options.kept === undefined) this.#joinRefused(why)
      else this.#options.kept(why)
      return takenPlaceMs
    }
    const isOut = code === 'FENCED_MEMBER_EPOCH' || code === 'UNKNOWN_MEMBER_ID'
    const isForeign = code === 'INCONSISTENT_GROUP_PROTOCOL' || code === 'UNSUPPORTED_VERSION'
    if (isForeign) this.#refusedCount += 1
    // The first protocol is tried again after the others: the group may have changed its own meanwhile.
    const isLeft = isForeign && this.#refusedCount <= 2 * (this.#talks.length - 1)
    if (!isOut && !isLeft) throw new SluiceError(code, message)
    const pauseMs = isOut && this.#epoch === joiningEpoch ? this.#joinRefused(why) : 0
    if (isOut || this.#epoch !== joiningEpoch) this.#talk().lost(why)
    this.#sureUntilMs = Infinity // nothing is left that others could have
    this.#epoch = joiningEpoch
    if (isForeign) this.#talkIndex = (this.#talkIndex + 1) % this.#talks.length
    return pauseMs
  }

  /** Says after a while why the group does not take the member; gives the pause until it asks again. */
  #joinRefused({ code, message }: Refusal): number {
    const sinceMs = (this.#refusedSinceMs ??= this.#ports.clock.nowMs())
    const what = `joining group ${this.#options.groupId}`
    this.#waits.failed({ what, why: new SluiceError(code, message), sinceMs })
    return refusedJoinMs
  }
}
