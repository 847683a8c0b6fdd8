/**
 * Handles StreamsGroupHeartbeat (KIP-1071), the one request with which members of a streams group join, report their
 * tasks, receive assignments and leave.
 */
import { joiningEpoch, staticLeavingEpoch } from '../../../../protocol/core/api/consumer-groups.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type StreamsGroupHeartbeatRequest,
  type StreamsGroupHeartbeatResponse,
} from '../api/streams-groups.ts'
import {
  type TaskSets,
  type TopologySpec,
  type StreamsStatus,
} from '../../../../protocol/core/api/streams-tasks.ts'
import { heartbeatIntervalMsOf } from '../../../../config/settings/group-settings.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { type TopicPartitions } from '../../../../log/coordinators/core/assignor/assignor.ts'
import {
  type Caller,
  validateMemberEpoch,
  unknownMember,
} from '../../../../log/coordinators/core/group/consumer/consumer-heartbeat.ts'
import {
  areSamePartitions,
  noPartitions,
} from '../../../../log/coordinators/core/group/topic-partitions.ts'
import {
  type GroupDecision,
  hasMembers,
  rejectReservedId,
  type GroupsView,
} from '../../../../log/coordinators/core/group/view.ts'
import { type TopologyPlan } from './plan-topology.ts'
import { type StreamsMemberMetadata, type StreamsRecord } from './records.ts'
import { recoveryLagMax, StreamsDraft } from './streams-draft.ts'
import {
  newStreamsGroup,
  type StreamsGroup,
  type StreamsMember,
  isStreamsGroup,
} from './streams-group.ts'
import { fromTaskSets, toTaskSets } from './tasks.ts'
import { type StreamsView } from './store-reports.ts'
import { mayPrecedeMarkers } from '../topology/time/input-report.ts'
import { memberTimeOf } from '../topology/time/member-time.ts'

/** The first heartbeat creates the group. It can replace a group of another type only if that group is empty. */
export function decideStreamsGroupHeartbeat(
  view: StreamsView,
  request: StreamsGroupHeartbeatRequest,
  caller: Omit<Caller, 'newMemberId'>,
): GroupDecision<StreamsGroupHeartbeatResponse> {
  const { groupId, memberId, memberEpoch } = request
  const rejection =
    validateRequest(request) ??
    rejectReservedId(view, groupId) ??
    rejectMemberWithoutMarkers(view, request)
  if (rejection !== undefined) return rejection
  const group = view.groups.group(groupId)
  const before = isStreamsGroup(group) ? group.members.get(memberId) : undefined
  if (before === undefined && memberEpoch !== joiningEpoch) return unknownMember(groupId, memberId)
  if (!isStreamsGroup(group) && hasMembers(view, groupId)) {
    const message = `Group ${groupId} has members that do not use the streams protocol. Stop all of them first.`
    return reject('INCONSISTENT_GROUP_PROTOCOL', message)
  }
  const draft = new StreamsDraft(isStreamsGroup(group) ? group : newStreamsGroup(groupId), view)
  if (memberEpoch < 0) {
    const heartbeatIntervalMs = heartbeatIntervalMsOf(draft.config, 'streams')
    const response = { memberId, memberEpoch, heartbeatIntervalMs, recoveryLagMax, statuses: [] }
    return decided(streamsMemberRemovalRecords(view, draft.group, memberId), response)
  }
  // All members share one topology, so a pattern cannot be narrowed to the topics that one member may read.
  const denial = (request.topology ?? draft.group.topology)?.subtopologies
    .flatMap(({ sourcePatterns, copartitionGroups }) => [
      ...sourcePatterns,
      ...copartitionGroups.flatMap(({ patterns }) => patterns),
    ])
    .map((pattern) => view.topics.authorizePattern(caller, pattern))
    .find((each) => each !== undefined)
  if (denial !== undefined) return denial
  const response = applyHeartbeat(draft, before, { view, request, caller })
  if ('code' in response) return response
  const tombstones =
    group === undefined || group.type === 'streams' ? [] : view.groups.tombstonesOf(group)
  return decided([...tombstones, ...draft.records], response)
}

/** Returns the records that remove a member, which releases its tasks immediately. */
export function streamsMemberRemovalRecords(
  view: StreamsView,
  group: StreamsGroup,
  memberId: string,
): readonly StreamsRecord[] {
  const draft = new StreamsDraft(group, view)
  draft.removeMember(memberId)
  draft.maybeBumpEpoch(draft.plan())
  return draft.records
}

/** Applies the request to the draft. After a rejection, the draft must be discarded. */
function applyHeartbeat(
  draft: StreamsDraft,
  before: StreamsMember | undefined,
  input: {
    readonly view: StreamsView
    readonly request: StreamsGroupHeartbeatRequest
    readonly caller: Pick<Caller, 'clientId' | 'host'>
  },
): StreamsGroupHeartbeatResponse | Rejection {
  const { view, request, caller } = input
  const { memberId, memberEpoch, topology } = request
  const owned = request.owned === undefined ? undefined : fromTaskSets(request.owned)
  const rejection = validateMembership(draft, before, { request, owned, ...view.settings })
  if (rejection !== undefined) return rejection
  const isAlone = draft.group.members.size === (before === undefined ? 0 : 1)
  const isNewest = (topology?.epoch ?? 0) >= (draft.group.topology?.epoch ?? 0)
  if (topology !== undefined && (isAlone || isNewest)) draft.setTopology(topology)
  if (request.standbyCount !== undefined || memberEpoch === joiningEpoch)
    draft.requestStandbys(request.standbyCount ?? 0)
  if (draft.group.members.size === 0) draft.startInitialDelay()
  draft.setMember(memberId, updatedMetadata(before, request, caller))
  if (before !== undefined && memberEpoch === joiningEpoch)
    draft.resetMember(memberId, { reassigns: request.isKafkaClient !== true })
  const plan = draft.plan()
  const unknownTask = request.isKafkaClient && rejectUnknownTasks(request.owned, plan)
  if (unknownTask !== undefined) return unknownTask
  draft.advance(memberId, owned, plan)
  const member = draft.group.members.get(memberId)
  const assigned = member?.assigned ?? noPartitions
  const isFull = request.rebalanceTimeoutMs !== undefined && owned !== undefined
  const sendsAssignment =
    memberEpoch === joiningEpoch ||
    isFull ||
    !areSamePartitions(assigned, before?.assigned ?? noPartitions)
  return {
    memberId,
    memberEpoch: member?.epoch ?? 0,
    heartbeatIntervalMs: heartbeatIntervalMsOf(draft.config, 'streams'),
    recoveryLagMax,
    statuses: statusesOf(draft, { view, plan, member }),
    ...(sendsAssignment && { assignment: toTaskSets(assigned) }),
  }
}

function validateRequest(request: StreamsGroupHeartbeatRequest): Rejection | undefined {
  const { groupId, memberId, memberEpoch, rebalanceTimeoutMs, topology, owned } = request
  const invalid = (message: string): Rejection => reject('INVALID_REQUEST', message)
  if (groupId === '') return reject('INVALID_GROUP_ID', 'The group ID must not be empty.')
  if (memberEpoch < staticLeavingEpoch) return invalid(`Member epoch ${memberEpoch} is invalid.`)
  if (memberId === '') return invalid('The member ID is missing.')
  if (memberEpoch !== joiningEpoch) return undefined
  if (rebalanceTimeoutMs === undefined) {
    return invalid('A joining member must specify its rebalance timeout.')
  }
  if (topology === undefined) return invalid('A joining member must send its topology.')
  if (owned === undefined || fromTaskSets(owned).size === 0) return undefined
  return invalid('A joining member must not own tasks. Revoke them first.')
}

function rejectUnknownTasks(
  owned: TaskSets | undefined,
  { sources }: TopologyPlan,
): Rejection | undefined {
  if (owned === undefined || sources.length === 0) return undefined
  const taskCounts = new Map(sources.map(({ id, taskCount }) => [id, taskCount]))
  const unknown = [...owned.active, ...owned.standby, ...owned.warmup].find(
    ({ subtopologyId, partitions }) => {
      const taskCount = taskCounts.get(subtopologyId)
      return taskCount === undefined || partitions.some((partition) => partition >= taskCount)
    },
  )
  if (unknown === undefined) return undefined
  const message = `The member reports a task of subtopology “${unknown.subtopologyId}” that the topology does not have. Restart the member.`
  return reject('INVALID_REQUEST', message)
}

function validateMembership(
  { group }: StreamsDraft,
  before: StreamsMember | undefined,
  input: {
    readonly request: StreamsGroupHeartbeatRequest
    readonly owned: TopicPartitions | undefined
    readonly memberCountMax: number
  },
): Rejection | undefined {
  const { request, owned, memberCountMax } = input
  const { memberEpoch, topology } = request
  if (before !== undefined && memberEpoch !== joiningEpoch) {
    const rejection = validateMemberEpoch(before, memberEpoch, owned)
    if (rejection !== undefined) return rejection
  }
  if (before === undefined && group.members.size >= memberCountMax) {
    return reject('GROUP_MAX_SIZE_REACHED', `Group ${group.id} has reached its maximum size.`)
  }
  const otherCount = group.members.size - (before === undefined ? 0 : 1)
  if (topology === undefined || group.topology === undefined || otherCount === 0) return undefined
  if (taskSignature(topology) === taskSignature(group.topology)) return undefined
  const message = `The members of group ${group.id} run a different topology that reads other topics. Stop them first, or use another application ID.`
  return reject('INVALID_REQUEST', message)
}

/**
 * Returns a key that is equal for topologies with the same tasks. Such topologies may differ in their stores and still
 * run side by side.
 */
function taskSignature({ subtopologies }: TopologySpec): string {
  const signatures = subtopologies.map(
    ({ id, sourceTopics, sourcePatterns, repartitionSourceTopics }) => {
      const repartitionTopics = repartitionSourceTopics.map(({ name }) => name)
      return [id, [...sourceTopics, ...repartitionTopics].sort(), [...sourcePatterns].sort()]
    },
  )
  return JSON.stringify(signatures)
}

/** Returns the member's metadata after the request. Absent fields keep their values. */
function updatedMetadata(
  before: StreamsMember | undefined,
  request: StreamsGroupHeartbeatRequest,
  { clientId, host }: Pick<Caller, 'clientId' | 'host'>,
): StreamsMemberMetadata {
  return {
    instanceId: request.instanceId ?? before?.instanceId,
    rackId: request.rackId ?? before?.rackId,
    clientId,
    host,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs ?? before?.rebalanceTimeoutMs ?? 0,
    topologyEpoch: request.topology?.epoch ?? before?.topologyEpoch ?? 0,
    // A member that sends no process ID counts as a separate process.
    processId: request.processId ?? before?.processId ?? request.memberId,
    endpoint: request.endpoint ?? before?.endpoint,
    clientTags: request.clientTags ?? before?.clientTags ?? {},
  }
}

function statusesOf(
  { group }: StreamsDraft,
  context: {
    readonly view: StreamsView
    readonly plan: TopologyPlan
    readonly member: StreamsMember | undefined
  },
): readonly StreamsStatus[] {
  const { view, plan, member } = context
  const statuses: StreamsStatus[] = plan.problem === undefined ? [] : [plan.problem]
  const newest = group.topology?.epoch ?? 0
  if ((member?.topologyEpoch ?? newest) < newest) {
    const detail = `The member runs topology epoch ${member?.topologyEpoch ?? 0}, but the group is at topology epoch ${newest}.`
    statuses.push({ type: 'stale-topology', detail })
  }
  const requester = view.storeReports.shutdownRequesterOf(group.id)
  if (requester !== undefined) {
    const detail = `Member ${requester} failed and requested a shutdown of the whole application.`
    statuses.push({ type: 'shutdown-application', detail })
  }
  return statuses
}

/** Keeps a Streams process that predates watermarks out of a group whose repartition topics hold progress markers. */
function rejectMemberWithoutMarkers(
  { groups }: GroupsView,
  request: { readonly groupId: string; readonly memberId: string; readonly memberEpoch: number },
): Rejection | undefined {
  const { groupId, memberId, memberEpoch } = request
  if (memberEpoch !== joiningEpoch || memberTimeOf(memberId) !== undefined) return undefined
  const group = groups.group(groupId)
  const ids = group === undefined || group.type === 'classic' ? [] : [...group.members.keys()]
  // The members write markers before their first commit.
  const isWriting = ids.length > 0 && ids.every((id) => memberTimeOf(id) === 'markers')
  if (
    !isWriting &&
    ![...groups.offsets(groupId)].some(({ metadata }) => mayPrecedeMarkers(metadata))
  )
    return undefined
  const message = `Application ${groupId} uses watermarks, whose markers this version would read as records. Upgrade this instance. To downgrade, first run the newer version with time: 'stream-time' until its lag is 0.`
  return reject('INVALID_REQUEST', message)
}
