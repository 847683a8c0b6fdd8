/**
 * The heartbeats of consumer groups, streams groups and share groups, for the groups of one partition of
 * `__consumer_offsets`. A member may wait for news: then its connection is its sign of life.
 */
import {
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  leavingEpoch,
} from '../../core/api/consumer-groups.ts'
import { type Outcome, refuse } from '../../core/api/error-code.ts'
import { type RequestContext } from '../../core/api/request-context.ts'
import {
  type StreamsGroupHeartbeatRequest,
  type StreamsGroupHeartbeatResponse,
  type StreamsStatus,
} from '../../core/api/streams-groups.ts'
import { decideConsumerGroupHeartbeat } from '../../core/coordinator/group/consumer-decisions.ts'
import { consumerGoal } from '../../core/coordinator/group/consumer-group.ts'
import { type Caller } from '../../core/coordinator/group/consumer-heartbeat.ts'
import { type Group, type Groups } from '../../core/coordinator/group/groups.ts'
import { hasNews } from '../../core/coordinator/group/reconcile.ts'
import { type GroupDecision, type GroupsView } from '../../core/coordinator/group/view.ts'
import { planTopology } from '../../core/coordinator/streams/plan-topology.ts'
import { StoreReports } from '../../core/coordinator/streams/store-reports.ts'
import { decideStreamsGroupHeartbeat } from '../../core/coordinator/streams/streams-decisions.ts'
import { streamsGoal } from '../../core/coordinator/streams/streams-group.ts'
import { Bell } from '../runtime/bell.ts'
import { type DeskParts } from './desk-parts.ts'
import { type Sessions } from './sessions.ts'
import { decideShareGroupHeartbeat } from '../../core/coordinator/share/share-decisions.ts'
import {
  type ShareGroupHeartbeatRequest,
  type ShareGroupHeartbeatResponse,
} from '../../core/api/share-groups.ts'

/** A request that waited for news keeps so much of its time for the answer. */
const answerMs = 500
/** A member whose connection broke while it waited for news is removed unless it reports within this time. */
export const comeBackMs = 700
/** How long a streams group that lacks topics waits until it looks again. */
const topicsPauseMs = 200

/** The fields of a heartbeat that says nothing new. */
interface Bare {
  readonly groupId: string
  readonly memberId: string
  readonly memberEpoch: number
}

/** The fields that heartbeats of consumers and of streams groups share. */
interface Report extends Bare {
  readonly waitMsMax?: number
  readonly reportNumber?: number
  readonly coordinatorEpoch?: number
  readonly owned?: unknown
}

interface GroupHeartbeatAnswer extends Omit<Bare, 'groupId'> {
  readonly heartbeatIntervalMs: number
  readonly assignment?: unknown
  readonly statuses?: readonly unknown[]
}

interface HeartbeatParts extends DeskParts {
  readonly groups: Groups
  readonly sessions: Sessions
  /** The epoch of this coordinator. */
  readonly epoch: number
  /** Aborts when another coordinator takes over. */
  readonly signal: AbortSignal
  /** Makes a decision that may change a group. */
  readonly change: <T>(
    groupId: string,
    decide: (view: GroupsView) => GroupDecision<T>,
    deadlineAtMs: number,
  ) => Promise<Outcome<T>>
  /** Called after each decision about a member. */
  readonly follow: (groupId: string, memberId: string) => void
}

export class Heartbeats {
  /** Positions of stores, as members of streams groups have told them. */
  readonly storeReports = new StoreReports()
  readonly #parts: HeartbeatParts
  /** Rings after each change of a group, for the heartbeats that wait for news of it. */
  readonly #changed = new Map<string, Bell>()
  /** Streams groups whose topics are being made. */
  readonly #makingTopics = new Set<string>()

  constructor(parts: HeartbeatParts) {
    this.#parts = parts
  }

  /** Wakes the heartbeats that wait for news of a group. */
  changed(groupId: string): void {
    this.#changed.get(groupId)?.ring()
  }

  /** Wakes all heartbeats, after `signal` has aborted. */
  close(): void {
    for (const changed of this.#changed.values()) changed.ring()
  }

  /** Answers a heartbeat of the consumer protocol. */
  async ofConsumer(
    request: ConsumerGroupHeartbeatRequest,
    caller: Caller,
    context: RequestContext,
  ): Promise<Outcome<ConsumerGroupHeartbeatResponse>> {
    const doubt = this.#doubt(request)
    if (doubt !== undefined) return { ok: true, value: doubt }
    const outcome = await this.#hear(request, context, (view, again) =>
      decideConsumerGroupHeartbeat(view, again ?? request, caller),
    )
    return this.#withSession(request.groupId, outcome)
  }

  /** Answers a heartbeat of the streams protocol. */
  async ofStreams(
    request: StreamsGroupHeartbeatRequest,
    caller: Caller,
    context: RequestContext,
  ): Promise<Outcome<StreamsGroupHeartbeatResponse>> {
    const memberId = request.memberId === '' ? caller.newMemberId : request.memberId
    const report = { ...request, memberId }
    const doubt = this.#doubt(report)
    if (doubt !== undefined)
      return { ok: true, value: { ...doubt, recoveryLagMax: 0, statuses: [] } }
    this.storeReports.note(report)
    const outcome = await this.#hear(report, context, (view, again) =>
      decideStreamsGroupHeartbeat(view, again ?? report, caller),
    )
    const isMissing = ({ type }: StreamsStatus): boolean => type === 'missing-internal-topics'
    if (outcome.ok && outcome.value.statuses.some(isMissing))
      this.#makeTopics(request.groupId, context)
    return this.#withSession(request.groupId, outcome)
  }

  /** Answers a heartbeat of a share group. */
  async ofShare(
    request: ShareGroupHeartbeatRequest,
    caller: Caller,
    context: RequestContext,
  ): Promise<Outcome<ShareGroupHeartbeatResponse>> {
    const config = this.#parts.configOf(request.groupId)
    const silentMsMax = Math.floor(config['share.session.timeout.ms'] / 3)
    const heartbeatIntervalMs = Math.min(config['share.heartbeat.interval.ms'], silentMsMax)
    const report = { ...request, waitMsMax: Math.min(request.waitMsMax ?? 0, silentMsMax) }
    return this.#hear(report, context, (view, again) =>
      decideShareGroupHeartbeat(view, again ?? request, { ...caller, heartbeatIntervalMs }),
    )
  }

  /**
   * The answer to a heartbeat whose account of what the member owns may be older than what an earlier coordinator has given it.
   * One that names this coordinator's epoch was made after all that.
   */
  #doubt(report: Report): Omit<ConsumerGroupHeartbeatResponse, 'assignment'> | undefined {
    const { sessions, epoch } = this.#parts
    const { groupId, memberId, memberEpoch, owned, coordinatorEpoch = epoch } = report
    if (owned === undefined || coordinatorEpoch === epoch) return undefined
    if (!sessions.isInherited(groupId, memberId)) return undefined
    sessions.heard(groupId, memberId)
    return { memberId, memberEpoch, heartbeatIntervalMs: 0, repeatFor: epoch }
  }

  #withSession<A>(groupId: string, outcome: Outcome<A>): Outcome<A> {
    const sessionTimeoutMs = this.#parts.configOf(groupId)['consumer.session.timeout.ms']
    return outcome.ok ? { ok: true, value: { ...outcome.value, sessionTimeoutMs } } : outcome
  }

  /** Makes a decision about a heartbeat. If the member may wait, and there is no news, it waits for that. */
  async #hear<A extends GroupHeartbeatAnswer>(
    report: Report,
    context: RequestContext,
    decide: (view: GroupsView, again: Bare | undefined) => GroupDecision<A>,
  ): Promise<Outcome<A>> {
    const { groupId, memberEpoch, reportNumber, waitMsMax = 0 } = report
    const { sessions } = this.#parts
    if (memberEpoch === leavingEpoch)
      this.#parts.history.leaves(groupId, report.memberId, 'it left')
    const ask = async (again?: Bare): Promise<Outcome<A>> => {
      const decideHeard = (view: GroupsView): GroupDecision<A> => {
        const memberId = again?.memberId ?? report.memberId
        if (sessions.count(groupId, memberId, reportNumber) === 'overtaken')
          return refuse('STALE_MEMBER_EPOCH', `Member ${memberId} has sent a newer heartbeat.`)
        sessions.heard(groupId, memberId)
        return decide(view, again)
      }
      const outcome = await this.#parts.change(groupId, decideHeard, context.deadlineAtMs)
      if (outcome.ok) this.#parts.follow(groupId, outcome.value.memberId)
      sessions.answered(groupId, again?.memberId ?? report.memberId)
      return outcome
    }
    const outcome = await ask()
    if (!outcome.ok || waitMsMax <= 0 || memberEpoch < 0) return outcome
    const { memberId, memberEpoch: epoch, assignment, statuses = [] } = outcome.value
    const { connection = context.signal } = context
    sessions.follow(groupId, memberId, { connection, withinMs: comeBackMs })
    const answer = { ...outcome.value, heartbeatIntervalMs: 0 }
    const again = { groupId, memberId, memberEpoch: epoch }
    // A member that waits is silent, so it is answered well before its session ends.
    const sessionMs = this.#parts.configOf(groupId)['consumer.session.timeout.ms']
    const silentMs = Math.min(waitMsMax, sessionMs / 2)
    // Nobody rings when a topic is there that the group lacked.
    const waitMs = statuses.length > 0 ? Math.min(silentMs, topicsPauseMs) : silentMs
    const isToldNow = assignment !== undefined && statuses.length === 0
    if (isToldNow || !(await this.#hasNews(again, waitMs, context))) return { ok: true, value: answer } // prettier-ignore
    const news = await ask(again)
    return news.ok ? { ok: true, value: { ...news.value, heartbeatIntervalMs: 0 } } : news
  }

  /**
   * Waits until the member has to be told something. If its connection breaks meanwhile, it has `comeBackMs`
   * to report again.
   */
  async #hasNews(
    { groupId, memberId }: Bare,
    waitMsMax: number,
    { deadlineAtMs, signal: gone }: RequestContext,
  ): Promise<boolean> {
    const { clock } = this.#parts.ports
    const ms = Math.min(waitMsMax, deadlineAtMs - clock.nowMs() - answerMs)
    const changed = this.#changed.get(groupId) ?? new Bell()
    this.#changed.set(groupId, changed)
    const isNews = (): boolean => {
      const group = this.#parts.groups.group(groupId)
      return this.#parts.signal.aborted || group === undefined || hasNewsFor(group, memberId)
    }
    const isChanged = await changed.until(isNews, {
      ...(gone && { signal: gone }),
      timeout: { clock, ms },
    })
    if (changed.waiterCount === 0) this.#changed.delete(groupId)
    return isChanged
  }

  /** Makes the topics that a streams group needs for itself. Its members hear of it by their next heartbeats. */
  #makeTopics(groupId: string, context: RequestContext): void {
    const group = this.#parts.groups.group(groupId)
    if (group?.type !== 'streams' || group.topology === undefined) return
    if (this.#makingTopics.has(groupId)) return
    this.#makingTopics.add(groupId)
    const { missingTopics } = planTopology(group.topology, this.#parts.topics())
    this.#parts.background.spawn('make-topics', async () => {
      const refusal = await this.#parts.makeTopics(missingTopics, context)
      this.#makingTopics.delete(groupId)
      if (refusal === undefined) return
      const what = 'its internal topics could not be created'
      const topics = missingTopics.map(({ name }) => name)
      this.#parts.history.note(groupId, what, refusal.message, { topics, what, why: refusal.code })
      this.#parts.ports.telemetry.log('warn', 'group-topics-not-made', { groupId, ...refusal })
    })
  }
}

function hasNewsFor(group: Group, memberId: string): boolean {
  if (group.type === 'classic') return true
  if (group.type === 'share') return !group.members.has(memberId)
  if (group.type === 'streams') {
    const member = group.members.get(memberId)
    return member === undefined || hasNews(streamsGoal(group, member), member)
  }
  const member = group.members.get(memberId)
  return member === undefined || hasNews(consumerGoal(group, member), member)
}
