/**
 * The heartbeat loop of a group member with server-side assignment: a consumer (KIP-848) or a Streams instance
 * (KIP-1071). It reports what the member owns and receives its assignment. Heartbeats never wait for record processing,
 * so a slow handler does not cost the member its partitions.
 */
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  joiningEpoch,
  leavingEpoch,
  staticLeavingEpoch,
} from '../../protocol/core/api/consumer-groups.ts'
import { isRetriable, type Outcome, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type GroupMemberIdentity } from '../../protocol/core/api/group-offsets.ts'
import { backgroundOf, keepAlive } from '../../runtime/background.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { type ClientPorts, type ClusterView } from '../cluster/cluster-view.ts'
import { type CoordinatorCallOptions } from '../cluster/coordinator-client.ts'
import { SluiceError } from '../errors.ts'

/** The heartbeat fields that all protocols share. */
export type HeartbeatFields = Pick<
  ConsumerGroupHeartbeatRequest,
  | 'groupId'
  | 'memberId'
  | 'memberEpoch'
  | 'instanceId'
  | 'waitMsMax'
  | 'reportNumber'
  | 'coordinatorEpoch'
>

/** A heartbeat response. `apply` passes on its assignment, and returns false if that is still incomplete. */
export interface HeartbeatResult extends Pick<
  ConsumerGroupHeartbeatResponse,
  'memberEpoch' | 'heartbeatIntervalMs' | 'sessionTimeoutMs' | 'repeatFor'
> {
  readonly apply: () => boolean
}

/** A group protocol, together with what the member owns under it. */
export interface MemberProtocol {
  /** Everything that the member owns, serialized for comparison. It is sent to the coordinator when it changes. */
  readonly ownedText: () => string
  /** Sends a heartbeat. It includes what the member owns if `isOwnedNew`, and all other optional fields if `isFull`. */
  readonly heartbeat: (
    report: HeartbeatFields,
    what: { readonly isFull: boolean; readonly isOwnedNew: boolean },
    until: CoordinatorCallOptions,
  ) => Promise<Outcome<HeartbeatResult>>
  /** Called when the member was removed from the group. It can no longer commit. */
  readonly lost: (why: Rejection) => void
}

export interface MemberOptions {
  readonly groupId: string
  readonly instanceId: string | undefined
  readonly memberIdSuffix?: string
  /** Called after each join that is rejected because another member still has the instance ID. */
  readonly onJoinBlocked?: (why: Rejection) => void
}

/**
 * Heartbeats long-poll for this long, so that the member learns of changes, and the coordinator of a dead process,
 * immediately. It is shorter than the client's request timeout.
 */
const longPollMs = 4000

/** How long a heartbeat tries to reach a coordinator before a new one is built. */
const heartbeatTimeoutMs = 30_000
/** Delay before a static member retries while another member still has its instance ID. */
const instanceIdRetryMs = 1000
/** Delay before a retry after a join was rejected as if the member had already been removed. */
const joinRetryMs = 100

/** One group member. */
export class Membership {
  /** Notified after each response, and when a heartbeat is needed ahead of schedule. */
  readonly changed = new Notifier()
  readonly #ports: ClientPorts
  readonly #waits: ClusterView['waits']
  readonly #protocol: MemberProtocol
  /** The member ID. */
  readonly id: string
  readonly #options: MemberOptions
  /** Since when joins have been rejected. */
  #rejectedSinceMs: number | undefined
  #epoch = joiningEpoch
  /** The `ownedText` of the last acknowledged heartbeat. If undefined, the next heartbeat must be a full one. */
  #acknowledgedOwned: string | undefined
  #isHeartbeatDue = false
  /**
   * When the session that the last acknowledged heartbeat renewed expires. The process may have been paused since then.
   */
  #sessionEndsAtMs = Infinity
  /** True if the last heartbeat failed. The coordinator ends a session early when its connection breaks. */
  #isDisconnected = false
  readonly #markDisconnected = (): void => {
    this.#isDisconnected = true
  }
  #heartbeatCount = 0
  /** Epoch of the last coordinator that requested a repeated heartbeat. */
  #coordinatorEpoch = 0
  /** Number of the newest acknowledged heartbeat, counted from 1. */
  #acknowledgedHeartbeat = 0
  /** Aborts the heartbeat that is long-polling. */
  #longPoll: AbortController | undefined

  constructor(
    { ports, waits }: Pick<ClusterView, 'ports' | 'waits'>,
    protocol: MemberProtocol,
    options: MemberOptions,
  ) {
    this.#ports = ports
    this.#waits = waits
    this.#protocol = protocol
    this.#options = options
    this.id = ports.entropy.uuid() + (options.memberIdSuffix ?? '')
  }

  /** The member ID and epoch for commits. Undefined while the member is not in the group. */
  identity(): GroupMemberIdentity | undefined {
    if (this.#epoch === joiningEpoch) return undefined
    return { ...this.#identity(), memberEpoch: this.#epoch }
  }

  /** False if the member may have been removed: its session may have expired, or its connection has failed. */
  isConfirmed(): boolean {
    if (this.#epoch === joiningEpoch || this.#isDisconnected) return false
    return this.#ports.clock.nowMs() < this.#sessionEndsAtMs
  }

  /** Resolves once the session is known to be valid, or the member has learned of its removal. */
  async confirmed(signal: AbortSignal): Promise<void> {
    const { clock } = this.#ports
    const isSessionValid = (): boolean => clock.nowMs() < this.#sessionEndsAtMs
    if (isSessionValid()) return
    this.heartbeatSoon()
    await this.#waitForResponse(isSessionValid, signal)
  }

  /** Sends a full heartbeat immediately. */
  sendFullHeartbeat(): void {
    this.#acknowledgedOwned = undefined
    this.heartbeatSoon()
  }

  /** Sends the next heartbeat immediately. */
  heartbeatSoon(): void {
    this.#isHeartbeatDue = true
    this.#longPoll?.abort()
    this.changed.notify()
  }

  /**
   * Resolves when a heartbeat sent after this call is acknowledged, or when `signal` aborts. The response to an earlier
   * heartbeat proves nothing, since the member may have been partitioned after it.
   */
  async confirm(signal: AbortSignal): Promise<void> {
    const before = this.#heartbeatCount
    this.heartbeatSoon()
    await this.#waitForResponse(() => this.#acknowledgedHeartbeat > before, signal)
  }

  /** Waits for a heartbeat response. Heartbeats do not keep the process alive, but this wait does. */
  async #waitForResponse(isDone: () => boolean, signal: AbortSignal): Promise<void> {
    const keepAliveTimer = keepAlive(this.#ports.clock)
    try {
      await this.changed.until(isDone, { signal })
    } finally {
      keepAliveTimer?.cancel()
    }
  }

  /** Sends heartbeats until `signal` aborts. Rejects if the coordinator rejects the member permanently. */
  async run(signal: AbortSignal): Promise<void> {
    const clock = backgroundOf(this.#ports.clock)
    while (!signal.aborted) {
      this.#isHeartbeatDue = false
      const pauseMs = await this.#heartbeat(signal)
      const timeout = { clock, ms: Math.max(1, pauseMs) }
      await this.changed.until(() => this.#isHeartbeatDue, { signal, timeout })
    }
  }

  /**
   * Leaves the group. All partitions must have been released. A static member keeps its assignment until its session
   * expires.
   */
  async leave(timeoutMs: number): Promise<void> {
    if (this.#epoch === joiningEpoch) return
    this.#epoch = joiningEpoch
    const memberEpoch = this.#options.instanceId === undefined ? leavingEpoch : staticLeavingEpoch
    const report = {
      groupId: this.#options.groupId,
      ...this.#identity(),
      memberEpoch,
      reportNumber: ++this.#heartbeatCount,
    }
    const deadline = { atMs: this.#ports.clock.nowMs() + timeoutMs }
    await this.#protocol.heartbeat(report, { isFull: false, isOwnedNew: false }, deadline)
  }

  #identity(): { readonly memberId: string; readonly instanceId?: string } {
    const { instanceId } = this.#options
    return { memberId: this.id, ...(instanceId !== undefined && { instanceId }) }
  }

  /** Sends one heartbeat and returns the delay until the next. */
  async #heartbeat(signal: AbortSignal): Promise<number> {
    const { groupId, instanceId } = this.#options
    // A static member outlives its process, so its connection is not used to detect failure.
    const waitMsMax = instanceId === undefined ? longPollMs : 0
    const number = ++this.#heartbeatCount
    const longPoll = new AbortController()
    const stop = (): void => {
      longPoll.abort()
    }
    signal.addEventListener('abort', stop, { once: true })
    if (waitMsMax > 0) this.#longPoll = longPoll
    const ownedText = this.#protocol.ownedText()
    const what = {
      isFull: this.#acknowledgedOwned === undefined,
      isOwnedNew: ownedText !== this.#acknowledgedOwned,
    }
    const waits = waitMsMax > 0 && { waitMsMax }
    const report = {
      groupId,
      ...this.#identity(),
      memberEpoch: this.#epoch,
      reportNumber: number,
      coordinatorEpoch: this.#coordinatorEpoch,
      ...waits,
    }
    this.#acknowledgedOwned = undefined // if the response is lost, the coordinator's view is unknown
    const sentAtMs = this.#ports.clock.nowMs()
    const atMs = sentAtMs + heartbeatTimeoutMs
    try {
      // A plain retry would get a response without the changes that the lost response carried.
      const until = {
        atMs,
        signal: longPoll.signal,
        stopsOnUnknownOutcome: true,
        onAttemptFailed: this.#markDisconnected,
      }
      const outcome = await this.#protocol.heartbeat(report, what, until)
      if (!outcome.ok) return this.#onRejection(outcome)
      if (outcome.value.repeatFor !== undefined) {
        this.#coordinatorEpoch = outcome.value.repeatFor
        return 0
      }
      const { memberEpoch, heartbeatIntervalMs, sessionTimeoutMs = Infinity, apply } = outcome.value
      this.#sessionEndsAtMs = sentAtMs + sessionTimeoutMs
      this.#isDisconnected = false
      this.#rejectedSinceMs = undefined
      this.#acknowledgedHeartbeat = number
      this.#epoch = memberEpoch
      // The response to a full heartbeat is complete too.
      this.#acknowledgedOwned = apply() ? ownedText : undefined
      this.changed.notify()
      return heartbeatIntervalMs
    } catch (cause) {
      const isTransient =
        longPoll.signal.aborted || (cause instanceof SluiceError && cause.isRetriable)
      if (isTransient) return 0
      throw cause
    } finally {
      signal.removeEventListener('abort', stop)
      this.#longPoll = undefined
    }
  }

  #onRejection(why: Rejection): number {
    const { code, message } = why
    if (isRetriable(code)) return 0
    if (code === 'UNRELEASED_INSTANCE_ID') {
      if (this.#options.onJoinBlocked === undefined) this.#onJoinRejected(why)
      else this.#options.onJoinBlocked(why)
      return instanceIdRetryMs
    }
    const isRemoved = code === 'FENCED_MEMBER_EPOCH' || code === 'UNKNOWN_MEMBER_ID'
    if (!isRemoved) throw new SluiceError(code, message)
    const pauseMs = this.#epoch === joiningEpoch ? this.#onJoinRejected(why) : 0
    this.#protocol.lost(why)
    this.#sessionEndsAtMs = Infinity // the member now owns nothing that it could lose
    this.#epoch = joiningEpoch
    return pauseMs
  }

  /** Reports a rejected join, which is logged if it persists. Returns the delay before the retry. */
  #onJoinRejected({ code, message }: Rejection): number {
    const sinceMs = (this.#rejectedSinceMs ??= this.#ports.clock.nowMs())
    const what = `joining group ${this.#options.groupId}`
    this.#waits.failed({ what, why: new SluiceError(code, message), sinceMs })
    return joinRetryMs
  }
}
