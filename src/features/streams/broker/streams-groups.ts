/**
 * What Streams adds to the group coordinator: streams groups (KIP-1071) and their heartbeats. It also creates the
 * internal topics that a group's topology lacks.
 */
import { type BrokerDeps } from '../../../log/broker/broker-deps.ts'
import { createTopics } from '../../../log/broker/handlers/metadata.ts'
import {
  type GrowthEstimates,
  heartbeatBytes,
} from '../../../log/coordinators/core/group/group-growth.ts'
import { type ShardKey } from '../../../log/coordinators/core/group/view.ts'
import { heapBytes } from '../../../log/coordinators/core/heap-bytes.ts'
import {
  type GroupAccess,
  type GroupFeature,
  type GroupHandlers,
} from '../../../log/coordinators/group-feature.ts'
import { type GroupShardService } from '../../../log/coordinators/group-shard-service.ts'
import { type Outcome } from '../../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import {
  type StreamsGroupHeartbeatRequest,
  type StreamsGroupHeartbeatResponse,
} from '../core/api/streams-groups.ts'
import { type StreamsStatus } from '../../../protocol/core/api/streams-tasks.ts'
import { planTopology } from '../core/coordinator/plan-topology.ts'
import { StoreReports } from '../core/coordinator/store-reports.ts'
import { decideStreamsGroupHeartbeat } from '../core/coordinator/streams-decisions.ts'
import { isStreamsGroup } from '../core/coordinator/streams-group.ts'
import { streamsRules } from '../core/coordinator/streams-rules.ts'

const topicsTimeoutMs = 10_000

/** The state of one shard that ends with its leadership. */
interface ShardState {
  readonly storeReports: StoreReports
  /** The groups whose internal topics are being created. */
  readonly creatingTopics: Set<string>
}

export class StreamsGroups implements GroupFeature {
  readonly groupType = streamsRules((shard) => this.#stateOf(shard).storeReports)

  readonly handlers: GroupHandlers = {
    'streams-group-heartbeat': (request, context) =>
      this.#coordinator.withShard(request.groupId, async (shard) =>
        this.#heartbeat(shard, request, context),
      ),
  }

  readonly addedBytes: GrowthEstimates = {
    'streams-group-heartbeat': (request, groups, { shardOf }) => {
      if (request.memberEpoch < 0) return 0
      const group = groups.group(request.groupId)
      const before = isStreamsGroup(group) ? heapBytes(group.topology) : 0
      const ofTopology = Math.max(0, heapBytes(request.topology) - before)
      const shard = shardOf(request.groupId)
      const ofReport = shard === undefined ? 0 : this.#stateOf(shard).storeReports.growthOf(request)
      return heartbeatBytes(request, groups) + ofReport + ofTopology
    },
  }

  readonly #deps: BrokerDeps
  readonly #coordinator: GroupAccess
  readonly #shards = new WeakMap<ShardKey, ShardState>()

  constructor(deps: BrokerDeps, coordinator: GroupAccess) {
    this.#deps = deps
    this.#coordinator = coordinator
  }

  #stateOf(shard: ShardKey): ShardState {
    return this.#shards.getOrInsertComputed(shard, () => ({
      storeReports: new StoreReports(),
      creatingTopics: new Set(),
    }))
  }

  async #heartbeat(
    shard: GroupShardService,
    request: StreamsGroupHeartbeatRequest,
    context: RequestContext,
  ): Promise<Outcome<StreamsGroupHeartbeatResponse>> {
    const caller = shard.callerOf(context)
    const memberId = request.memberId === '' ? caller.newMemberId : request.memberId
    const heartbeat = { ...request, memberId }
    const resend = shard.heartbeats.resendIfStale(heartbeat)
    if (resend !== undefined)
      return { ok: true, value: { ...resend, recoveryLagMax: 0, statuses: [] } }
    const { storeReports } = this.#stateOf(shard)
    const outcome = await shard.heartbeats.process(heartbeat, context, (view, followUp) => {
      if (followUp === undefined) storeReports.record(heartbeat)
      return decideStreamsGroupHeartbeat({ ...view, storeReports }, followUp ?? heartbeat, caller)
    })
    shard.forgetUnlessMember(request.groupId, memberId)
    const isMissing = ({ type }: StreamsStatus): boolean => type === 'missing-internal-topics'
    if (outcome.ok && outcome.value.statuses.some(isMissing))
      this.#createTopics(shard, request.groupId, context)
    return shard.heartbeats.withSession(request.groupId, outcome)
  }

  /** Creates a group's internal topics in the background. Members learn of them through their next heartbeats. */
  #createTopics(
    shard: GroupShardService,
    groupId: string,
    { onTopicCreated }: RequestContext,
  ): void {
    const group = shard.groups.group(groupId)
    if (!isStreamsGroup(group) || group.topology === undefined) return
    const { creatingTopics } = this.#stateOf(shard)
    if (creatingTopics.has(groupId)) return
    creatingTopics.add(groupId)
    const { missingTopics } = planTopology(group.topology, this.#coordinator.topics())
    const { ports, background } = this.#deps
    background.spawn('make-topics', async () => {
      const deadlineAtMs = ports.clock.nowMs() + topicsTimeoutMs
      const rejected = await createTopics(this.#deps, missingTopics, {
        deadlineAtMs,
        onTopicCreated,
      })
      creatingTopics.delete(groupId)
      const [rejection] = rejected.values()
      if (rejection === undefined) return
      const what = 'its internal topics could not be created'
      const topics = missingTopics.map(({ name }) => name)
      const redacted = { topics, what, why: rejection.code }
      this.#coordinator.history.recordEvent(groupId, what, rejection.message, redacted)
      ports.telemetry.log('warn', 'internal-topics-not-created', { groupId, ...rejection })
    })
  }
}
