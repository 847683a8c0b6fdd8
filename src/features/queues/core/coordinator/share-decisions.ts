/**
 * Stores and decides the membership of share groups (KIP-932). Every member is assigned all partitions of its topics,
 * so no assignment is stored, and a slow member cannot hold up a partition. A group ID belongs either to a share group
 * or to another type of group until it is deleted. The two store their progress in different places, so a conversion
 * would silently reset it.
 */
import { partitionIndex } from '../../../../base/id.ts'
import {
  joiningEpoch,
  leavingEpoch,
  type TopicPartitionList,
} from '../../../../protocol/core/api/consumer-groups.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type ShareGroupHeartbeatRequest,
  type ShareGroupHeartbeatResponse,
} from '../api/share-groups.ts'
import {
  decided,
  type KeyedRecord,
  type RecordCodec,
} from '../../../../log/state-machine/core/state-machine.ts'
import {
  type Caller,
  unknownMember,
} from '../../../../log/coordinators/core/group/consumer/consumer-heartbeat.ts'
import { nextGroupEpoch } from '../../../../log/coordinators/core/group/member-progress.ts'
import { type SubscriptionResolver } from '../../../../log/coordinators/core/group/subscription-resolver.ts'
import {
  type GroupDecision,
  type GroupsView,
  hasGroup,
  type FeatureRules,
  type GroupDetails,
} from '../../../../log/coordinators/core/group/view.ts'
import { PersistentMap } from '../../../../base/persistent-map.ts'
import { decodeRecord, encodeRecord } from '../../../../protocol/kafka/core/records.ts'
import { shareGroupRecords as schemas } from '../kafka/share-group-records.ts'
import { type Group } from '../../../../log/coordinators/core/group/group-state-machine.ts'

interface ShareMemberMetadata {
  readonly rackId?: string | undefined
  readonly clientId: string
  readonly host: string
  readonly topicNames: readonly string[]
}

interface ShareMember extends ShareMemberMetadata {
  readonly id: string
}

interface ShareGroup {
  readonly type: 'share'
  readonly id: string
  /** Increases when members join or leave, or their topics change. It is also the epoch of every member. */
  readonly epoch: number
  readonly topicsHash: number
  readonly members: PersistentMap<string, ShareMember>
}

/** The records of a share group. A record without a value is a tombstone. */
type ShareRecord =
  | {
      readonly type: 'share-group'
      readonly groupId: string
      readonly value?: Pick<ShareGroup, 'epoch' | 'topicsHash'>
    }
  | {
      readonly type: 'share-member'
      readonly groupId: string
      readonly memberId: string
      readonly value?: ShareMemberMetadata
    }

/** Encodes these records with Kafka's schemas. */
const shareRecordCodec: RecordCodec<ShareRecord> = {
  encode: (record) => {
    const { groupId } = record
    if (record.type === 'share-group') {
      const value = record.value && {
        value: { epoch: record.value.epoch, metadataHash: record.value.topicsHash },
      }
      return encodeRecord(schemas, { type: 'share-group-metadata', key: { groupId }, ...value })
    }
    const value = record.value && {
      value: {
        rackId: record.value.rackId ?? null,
        clientId: record.value.clientId,
        clientHost: record.value.host,
        subscribedTopicNames: record.value.topicNames,
      },
    }
    const key = { groupId, memberId: record.memberId }
    return encodeRecord(schemas, { type: 'share-group-member-metadata', key, ...value })
  },
  decode: ({ key, value }: KeyedRecord) => {
    const record = key && decodeRecord(schemas, { key, ...(value !== undefined && { value }) })
    if (record?.type === 'share-group-metadata') {
      const groupMetadata = record.value && {
        value: { epoch: record.value.epoch, topicsHash: record.value.metadataHash },
      }
      return { type: 'share-group', ...record.key, ...groupMetadata }
    }
    if (record?.type !== 'share-group-member-metadata') return undefined
    if (record.value === undefined) return { type: 'share-member', ...record.key }
    const { rackId, clientId, clientHost: host, subscribedTopicNames: topicNames } = record.value
    const metadata = { rackId: rackId ?? undefined, clientId, host, topicNames }
    return { type: 'share-member', ...record.key, value: metadata }
  },
}

export const shareRules: FeatureRules<ShareGroup, ShareMember, ShareRecord> = {
  type: 'share',
  ...shareRecordCodec,
  create: newShareGroup,
  replay: replayShare,
  // A share group is never converted to another type, and it is deleted only when empty.
  tombstones: ({ id }) => [{ type: 'share-group', groupId: id }],
  usedBy: 'queue workers',
  sessionTimeoutMs: (config) => config['share.session.timeout.ms'],
  removeMember: shareMemberRemovalRecords,
  stateOf: ({ members }) => (members.size === 0 ? 'Empty' : 'Stable'),
  describe: describeShareGroup,
  labelVerb: 'reads',
  labelsOf: ({ topicNames }) => new Map(topicNames.map((topic) => [topic, topic])),
}

/** Handles ShareGroupHeartbeat. The first heartbeat creates the group. */
export function decideShareGroupHeartbeat(
  view: GroupsView,
  request: ShareGroupHeartbeatRequest,
  caller: Caller & { readonly heartbeatIntervalMs: number },
): GroupDecision<ShareGroupHeartbeatResponse> {
  const { groupId, memberEpoch } = request
  const { clientId, host, heartbeatIntervalMs } = caller
  const group = shareGroupOf(view, groupId)
  if ('code' in group) return group
  const memberId = request.memberId === '' ? caller.newMemberId : request.memberId
  const before = group.members.get(memberId)
  const rejection = validateHeartbeat(view, request, { group, before })
  if (rejection !== undefined) return rejection
  if (memberEpoch === leavingEpoch) {
    const records = shareMemberRemovalRecords(view, group, memberId)
    return decided(records, { memberId, memberEpoch, heartbeatIntervalMs })
  }
  const { rackId = before?.rackId } = request
  const topicNames = [...new Set(request.topicNames ?? before?.topicNames)]
  const isUnchanged =
    before?.topicNames.join('\n') === topicNames.join('\n') && before.rackId === rackId
  const value = { rackId, clientId, host, topicNames }
  const change = isUnchanged
    ? undefined
    : ({ type: 'share-member', groupId, memberId, value } as const)
  const records = withEpochBump(view, group, change)
  const epoch = records.length > 0 ? nextGroupEpoch(group.epoch) : group.epoch
  // A member that resends its subscription has missed a response.
  const sendsAssignment = memberEpoch !== epoch || request.topicNames !== undefined
  const assignment = sendsAssignment && { assignment: assignmentOf(view.topics, topicNames) }
  return decided(records, { memberId, memberEpoch: epoch, heartbeatIntervalMs, ...assignment })
}

function validateHeartbeat(
  { settings }: GroupsView,
  { groupId, memberId, memberEpoch, topicNames }: ShareGroupHeartbeatRequest,
  { group, before }: { readonly group: ShareGroup; readonly before: ShareMember | undefined },
): Rejection | undefined {
  if (memberEpoch < leavingEpoch)
    return reject('INVALID_REQUEST', `Member epoch ${memberEpoch} is invalid.`)
  if (memberEpoch !== joiningEpoch) {
    if (before === undefined) return unknownMember(groupId, memberId)
    if (memberEpoch <= group.epoch) return undefined
    return reject('FENCED_MEMBER_EPOCH', `Group ${groupId} never had epoch ${memberEpoch}.`)
  }
  if (topicNames === undefined || topicNames.length === 0)
    return reject('INVALID_REQUEST', 'A joining member must subscribe to topics.')
  if (before !== undefined || group.members.size < settings.memberCountMax) return undefined
  return reject('GROUP_MAX_SIZE_REACHED', `Group ${groupId} has reached its maximum size.`)
}

function shareMemberRemovalRecords(
  view: GroupsView,
  group: ShareGroup,
  memberId: string,
): readonly ShareRecord[] {
  return withEpochBump(view, group, { type: 'share-member', groupId: group.id, memberId })
}

/**
 * Returns the member change followed by a group epoch bump. Without a change, returns only the bump if the topics
 * changed, and otherwise nothing.
 */
function withEpochBump(
  { topics }: GroupsView,
  group: ShareGroup,
  change: ShareRecord | undefined,
): readonly ShareRecord[] {
  const topicsHash = topics.hashOf((change && replayShare(group, change)) ?? group)
  if (change === undefined && topicsHash === group.topicsHash) return []
  const value = { epoch: nextGroupEpoch(group.epoch), topicsHash }
  return [...(change ? [change] : []), { type: 'share-group', groupId: group.id, value }]
}

/**
 * Checks that a share group is empty, so that its offsets may be altered. With `createIfMissing`, a group that does not
 * exist is created.
 */
export function decideShareGroupIsEmpty(
  view: GroupsView,
  groupId: string,
  { createIfMissing }: { readonly createIfMissing: boolean },
): GroupDecision<undefined> {
  const group = shareGroupOf(view, groupId)
  if ('code' in group) return group
  if (group.members.size > 0)
    return reject('NON_EMPTY_GROUP', `Group ${groupId} has members: stop them first.`)
  if (hasGroup(view, groupId)) return decided([], undefined)
  if (!createIfMissing) return reject('GROUP_ID_NOT_FOUND', `There is no group ${groupId}.`)
  return decided([{ type: 'share-group', groupId, value: { epoch: 1, topicsHash: 0 } }], undefined)
}

/**
 * Returns the share group with this ID, a new one if the ID is unused, or a rejection if a group of another type has
 * it.
 */
function shareGroupOf(view: GroupsView, groupId: string): ShareGroup | Rejection {
  const group = view.groups.group(groupId)
  if (isShareGroup(group)) return group
  if (!hasGroup(view, groupId)) return newShareGroup(groupId)
  const message = `Group ${groupId} exists and is not a share group. Use another group ID, or run: sluice group delete ${groupId}`
  return reject('GROUP_ID_NOT_FOUND', message)
}

function assignmentOf(
  topics: SubscriptionResolver,
  names: readonly string[],
): readonly TopicPartitionList[] {
  return [...new Set(names)].flatMap((name) => {
    const topic = topics.byName(name)
    if (topic === undefined) return []
    return { topicId: topic.id, partitions: topic.partitions.map((_, at) => partitionIndex(at)) }
  })
}

function describeShareGroup({ topics }: GroupsView, group: ShareGroup): GroupDetails {
  const { epoch } = group
  const members = Array.from(group.members.values(), ({ id, rackId, ...member }) => {
    const assignment = assignmentOf(topics, member.topicNames)
    const identity = { memberId: id, memberEpoch: epoch, ...(rackId !== undefined && { rackId }) }
    return { ...member, ...identity, isClassic: false, assignment, target: assignment }
  })
  return { epoch, assignmentEpoch: epoch, assignor: 'simple', members }
}

function isShareGroup(group: Group | undefined): group is ShareGroup {
  return group?.type === 'share'
}

function newShareGroup(id: string): ShareGroup {
  return { type: 'share', id, epoch: 0, topicsHash: 0, members: PersistentMap.empty() }
}

/** Applies a record, and returns undefined if it deletes the group. */
function replayShare(group: ShareGroup, record: ShareRecord): ShareGroup | undefined {
  if (record.type === 'share-group') return record.value && { ...group, ...record.value }
  const { memberId: id, value } = record
  const { members } = group
  return { ...group, members: value ? members.set(id, { id, ...value }) : members.delete(id) }
}
