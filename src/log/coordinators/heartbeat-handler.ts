/**
 * Handles the heartbeats of one coordinator shard, for every type of group except classic groups. A heartbeat may
 * long-poll for an assignment change, and the member's connection then serves as its liveness signal.
 */
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  leavingEpoch,
} from '../../protocol/core/api/consumer-groups.ts'
import { type Outcome, reject } from '../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { decideConsumerGroupHeartbeat } from './core/group/consumer/consumer-rules.ts'
import { type Caller } from './core/group/consumer/consumer-heartbeat.ts'
import { type GroupStateMachine } from './core/group/group-state-machine.ts'
import { hasAssignmentUpdate } from './core/group/reconcile.ts'
import { type GroupDecision, type GroupsView } from './core/group/view.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { type GroupServiceDeps } from './group-service-deps.ts'
import { type Sessions } from './sessions.ts'
import { isReconciled } from './core/group/group-format.ts'

/** The part of a long poll's deadline that is reserved for sending the response. */
const responseMarginMs = 500
/** How long a long poll waits before it checks again for the topics that a group lacks. */
const topicPollMs = 200

/** The fields of a heartbeat that reports no changes. */
interface MinimalHeartbeat {
  readonly groupId: string
  readonly memberId: string
  readonly memberEpoch: number
}

/** The fields common to the heartbeats of all group types. */
interface HeartbeatFields extends MinimalHeartbeat {
  readonly waitMsMax?: number
  readonly reportNumber?: number
  readonly coordinatorEpoch?: number
  readonly owned?: unknown
}

interface HeartbeatResult extends Omit<MinimalHeartbeat, 'groupId'> {
  readonly heartbeatIntervalMs: number
  readonly assignment?: unknown
  /** Conditions that keep the group from running, such as a missing topic. */
  readonly statuses?: readonly unknown[]
}

interface HeartbeatDeps extends GroupServiceDeps {
  readonly groups: GroupStateMachine
  readonly sessions: Sessions
  /** The coordinator epoch. */
  readonly epoch: number
  /** Aborts when another coordinator takes over. */
  readonly signal: AbortSignal
  /** Runs a decision that may change a group. */
  readonly change: <T>(
    groupId: string,
    decide: (view: GroupsView) => GroupDecision<T>,
    context: RequestContext,
  ) => Promise<Outcome<T>>
  /** Called after each decision about a member. */
  readonly afterMemberChange: (groupId: string, memberId: string) => void
}

export class HeartbeatHandler {
  readonly #deps: HeartbeatDeps
  /** One notifier per group that has long-polling heartbeats. It fires after each change to the group. */
  readonly #notifiers = new Map<string, Notifier>()

  constructor(deps: HeartbeatDeps) {
    this.#deps = deps
  }

  /** Wakes the long-polling heartbeats of a group. */
  notifyChanged(groupId: string): void {
    this.#notifiers.get(groupId)?.notify()
  }

  /** Wakes all long-polling heartbeats. Must be called after `signal` has aborted. */
  close(): void {
    for (const notifier of this.#notifiers.values()) notifier.notify()
  }

  /** Handles ConsumerGroupHeartbeat. */
  async handleConsumer(
    request: ConsumerGroupHeartbeatRequest,
    caller: Caller,
    context: RequestContext,
  ): Promise<Outcome<ConsumerGroupHeartbeatResponse>> {
    const resend = this.resendIfStale(request)
    if (resend !== undefined) return { ok: true, value: resend }
    const outcome = await this.process(request, context, (view, followUp) =>
      decideConsumerGroupHeartbeat(view, followUp ?? request, caller),
    )
    return this.withSession(request.groupId, outcome)
  }

  /**
   * Returns a response that makes the member resend its heartbeat, if its owned partitions may predate an assignment
   * from an earlier coordinator. A heartbeat that carries this coordinator's epoch was sent after any such assignment.
   */
  resendIfStale(
    heartbeat: HeartbeatFields,
  ): Omit<ConsumerGroupHeartbeatResponse, 'assignment'> | undefined {
    const { sessions, epoch } = this.#deps
    const { groupId, memberId, memberEpoch, owned, coordinatorEpoch = epoch } = heartbeat
    if (owned === undefined || coordinatorEpoch === epoch) return undefined
    if (!sessions.isInherited(groupId, memberId)) return undefined
    sessions.extend(groupId, memberId)
    return { memberId, memberEpoch, heartbeatIntervalMs: 0, repeatFor: epoch }
  }

  /** Adds the group's session timeout to a response. */
  withSession<A>(groupId: string, outcome: Outcome<A>): Outcome<A> {
    const sessionTimeoutMs = this.#sessionTimeoutMsOf(groupId)
    return outcome.ok ? { ok: true, value: { ...outcome.value, sessionTimeoutMs } } : outcome
  }

  #sessionTimeoutMsOf(groupId: string): number {
    const { groups, rulesOf, configOf } = this.#deps
    const group = groups.group(groupId)
    const config = configOf(groupId)
    if (group === undefined || group.type === 'classic')
      return config['consumer.session.timeout.ms']
    return rulesOf(group).sessionTimeoutMs(config)
  }

  #assignmentDelayMsOf(groupId: string): number {
    const { groups, rulesOf, configOf, ports } = this.#deps
    const group = groups.group(groupId)
    if (!isReconciled(group)) return 0
    return rulesOf(group).assignmentDelayMs?.(group, configOf(groupId), ports.clock.wallMs()) ?? 0
  }

  /**
   * Runs the decision for a heartbeat. If the request allows long polling and there is nothing to report, waits for a
   * change and decides again.
   */
  async process<A extends HeartbeatResult>(
    heartbeat: HeartbeatFields,
    context: RequestContext,
    decide: (view: GroupsView, followUp: MinimalHeartbeat | undefined) => GroupDecision<A>,
  ): Promise<Outcome<A>> {
    const { groupId, memberEpoch, reportNumber, waitMsMax = 0 } = heartbeat
    const { sessions } = this.#deps
    const connection = context.connection ?? context.signal
    if (memberEpoch === leavingEpoch)
      this.#deps.history.recordRemovalReason(groupId, heartbeat.memberId, 'it left')
    const run = async (followUp?: MinimalHeartbeat): Promise<Outcome<A>> => {
      const decideInOrder = (view: GroupsView): GroupDecision<A> => {
        const memberId = followUp?.memberId ?? heartbeat.memberId
        if (sessions.checkSequence(groupId, memberId, reportNumber) === 'overtaken')
          return reject('STALE_MEMBER_EPOCH', `Member ${memberId} has sent a newer heartbeat.`)
        sessions.extend(groupId, memberId, connection)
        return decide(view, followUp)
      }
      const outcome = await this.#deps.change(groupId, decideInOrder, context)
      if (outcome.ok) this.#deps.afterMemberChange(groupId, outcome.value.memberId)
      sessions.finishHeartbeat(groupId, followUp?.memberId ?? heartbeat.memberId)
      return outcome
    }
    const outcome = await run()
    if (!outcome.ok || waitMsMax <= 0 || memberEpoch < 0) return outcome
    const { memberId, memberEpoch: epoch, assignment, statuses = [] } = outcome.value
    sessions.watchConnection(groupId, memberId, connection)
    const response = { ...outcome.value, heartbeatIntervalMs: 0 }
    const followUp = { groupId, memberId, memberEpoch: epoch }
    // A long-polling member sends no heartbeats, so respond well before its session expires.
    const pollMs = Math.min(waitMsMax, this.#sessionTimeoutMsOf(groupId) / 2)
    // Nothing notifies the group when a missing topic is created, so poll for it.
    const waitMs = statuses.length > 0 ? Math.min(pollMs, topicPollMs) : pollMs
    const respondsNow = assignment !== undefined && statuses.length === 0
    if (respondsNow || !(await this.#waitForUpdate(followUp, waitMs, context))) return { ok: true, value: response } // prettier-ignore
    const update = await run(followUp)
    return update.ok ? { ok: true, value: { ...update.value, heartbeatIntervalMs: 0 } } : update
  }

  /** Waits until there is an update for the member, or its connection closes. */
  async #waitForUpdate(
    { groupId, memberId }: MinimalHeartbeat,
    waitMsMax: number,
    { deadlineAtMs, signal: disconnected }: RequestContext,
  ): Promise<boolean> {
    const { clock } = this.#deps.ports
    // While an assignment is delayed, the poll ends when it is due, and the member's next heartbeat computes it.
    const delayMs = this.#assignmentDelayMsOf(groupId)
    const isDelayed = delayMs > 0
    const remainingMs = deadlineAtMs - clock.nowMs() - responseMarginMs
    const ms = Math.min(waitMsMax, remainingMs, isDelayed ? Math.ceil(delayMs) : Infinity)
    const notifier = this.#notifiers.getOrInsertComputed(groupId, () => new Notifier())
    const hasUpdate = (): boolean =>
      this.#deps.signal.aborted || this.#hasUpdateFor(groupId, memberId, isDelayed)
    const isChanged = await notifier.until(hasUpdate, {
      ...(disconnected && { signal: disconnected }),
      timeout: { clock, ms },
    })
    if (notifier.waiterCount === 0) this.#notifiers.delete(groupId)
    return isChanged
  }

  #hasUpdateFor(groupId: string, memberId: string, isDelayed: boolean): boolean {
    const group = this.#deps.groups.group(groupId)
    if (group === undefined || group.type === 'classic') return true
    if (!isReconciled(group)) return !group.members.has(memberId)
    const member = group.members.get(memberId)
    const goal = member && this.#deps.rulesOf(group).targetOf?.(group, member)
    if (member === undefined || goal === undefined) return true
    return hasAssignmentUpdate(
      isDelayed ? { ...goal, groupEpoch: goal.assignmentEpoch } : goal,
      member,
    )
  }
}
