/**
 * Handles the heartbeats of the consumer, streams and share groups of one coordinator shard. A heartbeat may long-poll
 * for an assignment change, and the member's connection then serves as its liveness signal.
 */
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  leavingEpoch,
} from '../../protocol/core/api/consumer-groups.ts'
import { type Outcome, reject } from '../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import {
  type StreamsGroupHeartbeatRequest,
  type StreamsGroupHeartbeatResponse,
  type StreamsStatus,
} from '../../features/streams/core/api/streams-groups.ts'
import { assignmentDelayMs } from './core/group/assignment-delay.ts'
import { decideConsumerGroupHeartbeat } from './core/group/consumer/consumer-decisions.ts'
import { consumerTarget } from './core/group/consumer/consumer-group.ts'
import { type Caller } from './core/group/consumer/consumer-heartbeat.ts'
import { type Group, type GroupStateMachine } from './core/group/group-state-machine.ts'
import { hasAssignmentUpdate, type ReconcileTarget } from './core/group/reconcile.ts'
import { type GroupDecision, type GroupsView } from './core/group/view.ts'
import { planTopology } from '../../features/streams/core/coordinator/plan-topology.ts'
import { StoreReports } from '../../features/streams/core/coordinator/store-reports.ts'
import { decideStreamsGroupHeartbeat } from '../../features/streams/core/coordinator/streams-decisions.ts'
import { streamsTarget } from '../../features/streams/core/coordinator/streams-group.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { type GroupServiceDeps } from './group-service-deps.ts'
import { type Sessions } from './sessions.ts'
import { decideShareGroupHeartbeat } from '../../features/queues/core/coordinator/share-decisions.ts'
import {
  type ShareGroupHeartbeatRequest,
  type ShareGroupHeartbeatResponse,
} from '../../features/queues/core/api/share-groups.ts'

/** The part of a long poll's deadline that is reserved for sending the response. */
const responseMarginMs = 500
/** How long a long poll waits before it checks again for the missing topics of a streams group. */
const topicPollMs = 200

/** The fields of a heartbeat that reports no changes. */
interface MinimalHeartbeat {
  readonly groupId: string
  readonly memberId: string
  readonly memberEpoch: number
}

/** The fields common to the heartbeats of all three group types. */
interface HeartbeatFields extends MinimalHeartbeat {
  readonly waitMsMax?: number
  readonly reportNumber?: number
  readonly coordinatorEpoch?: number
  readonly owned?: unknown
}

interface HeartbeatResult extends Omit<MinimalHeartbeat, 'groupId'> {
  readonly heartbeatIntervalMs: number
  readonly assignment?: unknown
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
  /** The changelog offsets that members of streams groups have reported. */
  readonly storeReports = new StoreReports()
  readonly #deps: HeartbeatDeps
  /** One notifier per group that has long-polling heartbeats. It fires after each change to the group. */
  readonly #notifiers = new Map<string, Notifier>()
  /** Streams groups whose internal topics are being created. */
  readonly #creatingTopics = new Set<string>()

  constructor(deps: HeartbeatDeps) {
    this.#deps = deps
  }

  /** Wakes the long-polling heartbeats of a group. */
  notifyChanged(groupId: string): void {
    this.#notifiers.get(groupId)?.notify()
  }

  /** A leftover report would take memory, distort the lags and keep a shutdown request active. */
  forgetUnlessMember(groupId: string, memberId: string): void {
    const group = this.#deps.groups.group(groupId)
    if (group?.type !== 'streams' || !group.members.has(memberId))
      this.storeReports.forget(groupId, memberId)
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
    const resend = this.#resendIfStale(request)
    if (resend !== undefined) return { ok: true, value: resend }
    const outcome = await this.#process(request, context, (view, followUp) =>
      decideConsumerGroupHeartbeat(view, followUp ?? request, caller),
    )
    return this.#withSession(request.groupId, outcome)
  }

  /** Handles StreamsGroupHeartbeat. */
  async handleStreams(
    request: StreamsGroupHeartbeatRequest,
    caller: Caller,
    context: RequestContext,
  ): Promise<Outcome<StreamsGroupHeartbeatResponse>> {
    const memberId = request.memberId === '' ? caller.newMemberId : request.memberId
    const heartbeat = { ...request, memberId }
    const resend = this.#resendIfStale(heartbeat)
    if (resend !== undefined)
      return { ok: true, value: { ...resend, recoveryLagMax: 0, statuses: [] } }
    const outcome = await this.#process(heartbeat, context, (view, followUp) => {
      if (followUp === undefined) this.storeReports.record(heartbeat)
      return decideStreamsGroupHeartbeat(view, followUp ?? heartbeat, caller)
    })
    this.forgetUnlessMember(request.groupId, memberId)
    const isMissing = ({ type }: StreamsStatus): boolean => type === 'missing-internal-topics'
    if (outcome.ok && outcome.value.statuses.some(isMissing))
      this.#createTopics(request.groupId, context)
    return this.#withSession(request.groupId, outcome)
  }

  /** Handles ShareGroupHeartbeat. */
  async handleShare(
    request: ShareGroupHeartbeatRequest,
    caller: Caller,
    context: RequestContext,
  ): Promise<Outcome<ShareGroupHeartbeatResponse>> {
    const config = this.#deps.configOf(request.groupId)
    const pollMsMax = Math.floor(config['share.session.timeout.ms'] / 3)
    const heartbeatIntervalMs = Math.min(config['share.heartbeat.interval.ms'], pollMsMax)
    const heartbeat = { ...request, waitMsMax: Math.min(request.waitMsMax ?? 0, pollMsMax) }
    return this.#process(heartbeat, context, (view, followUp) =>
      decideShareGroupHeartbeat(view, followUp ?? request, { ...caller, heartbeatIntervalMs }),
    )
  }

  /**
   * Returns a response that makes the member resend its heartbeat, if its owned partitions may predate an assignment
   * from an earlier coordinator. A heartbeat that carries this coordinator's epoch was sent after any such assignment.
   */
  #resendIfStale(
    heartbeat: HeartbeatFields,
  ): Omit<ConsumerGroupHeartbeatResponse, 'assignment'> | undefined {
    const { sessions, epoch } = this.#deps
    const { groupId, memberId, memberEpoch, owned, coordinatorEpoch = epoch } = heartbeat
    if (owned === undefined || coordinatorEpoch === epoch) return undefined
    if (!sessions.isInherited(groupId, memberId)) return undefined
    sessions.extend(groupId, memberId)
    return { memberId, memberEpoch, heartbeatIntervalMs: 0, repeatFor: epoch }
  }

  #withSession<A>(groupId: string, outcome: Outcome<A>): Outcome<A> {
    const sessionTimeoutMs = this.#sessionTimeoutMsOf(groupId)
    return outcome.ok ? { ok: true, value: { ...outcome.value, sessionTimeoutMs } } : outcome
  }

  #sessionTimeoutMsOf(groupId: string): number {
    const type = this.#deps.groups.group(groupId)?.type ?? 'classic'
    return this.#deps.configOf(groupId)[
      `${type === 'classic' ? 'consumer' : type}.session.timeout.ms`
    ]
  }

  #assignmentDelayMsOf(groupId: string): number {
    const { groups, configOf, ports } = this.#deps
    const group = groups.group(groupId)
    if (group?.type !== 'consumer' && group?.type !== 'streams') return 0
    return assignmentDelayMs(group, configOf(groupId), ports.clock.wallMs())
  }

  /**
   * Runs the decision for a heartbeat. If the request allows long polling and there is nothing to report, waits for a
   * change and decides again.
   */
  async #process<A extends HeartbeatResult>(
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
    const hasUpdate = (): boolean => {
      const group = this.#deps.groups.group(groupId)
      return (
        this.#deps.signal.aborted || group === undefined || hasUpdateFor(group, memberId, isDelayed)
      )
    }
    const isChanged = await notifier.until(hasUpdate, {
      ...(disconnected && { signal: disconnected }),
      timeout: { clock, ms },
    })
    if (notifier.waiterCount === 0) this.#notifiers.delete(groupId)
    return isChanged
  }

  /**
   * Creates a streams group's internal topics in the background. Members learn of them through their next heartbeats.
   */
  #createTopics(groupId: string, context: RequestContext): void {
    const group = this.#deps.groups.group(groupId)
    if (group?.type !== 'streams' || group.topology === undefined) return
    if (this.#creatingTopics.has(groupId)) return
    this.#creatingTopics.add(groupId)
    const { missingTopics } = planTopology(group.topology, this.#deps.topics())
    this.#deps.background.spawn('make-topics', async () => {
      const rejection = await this.#deps.createTopics(missingTopics, context)
      this.#creatingTopics.delete(groupId)
      if (rejection === undefined) return
      const what = 'its internal topics could not be created'
      const topics = missingTopics.map(({ name }) => name)
      this.#deps.history.recordEvent(groupId, what, rejection.message, {
        topics,
        what,
        why: rejection.code,
      })
      this.#deps.ports.telemetry.log('warn', 'internal-topics-not-created', {
        groupId,
        ...rejection,
      })
    })
  }
}

function hasUpdateFor(group: Group, memberId: string, isDelayed: boolean): boolean {
  const due = (goal: ReconcileTarget): ReconcileTarget =>
    isDelayed ? { ...goal, groupEpoch: goal.assignmentEpoch } : goal
  if (group.type === 'classic') return true
  if (group.type === 'share') return !group.members.has(memberId)
  if (group.type === 'streams') {
    const member = group.members.get(memberId)
    return member === undefined || hasAssignmentUpdate(due(streamsTarget(group, member)), member)
  }
  const member = group.members.get(memberId)
  return member === undefined || hasAssignmentUpdate(due(consumerTarget(group, member)), member)
}
