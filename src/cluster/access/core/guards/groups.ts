/** Authorization guards for the consumer group and offset APIs. */
import { type TopicId } from '../../../../base/id.ts'
import { type DescribedGroup } from '../../../../protocol/core/api/consumer-groups.ts'
import { type FetchedOffset } from '../../../../protocol/core/api/group-offsets.ts'
import { type ItemError, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { type TopologySpec } from '../../../../protocol/core/api/streams-tasks.ts'
import { clusterName } from '../../../../protocol/core/security/acl.ts'
import { type Access } from '../authorizer.ts'
import {
  type Guard,
  mayDescribe,
  needsGroup,
  needsTransaction,
  type TopicIdPartition,
  splitAllowed,
} from './guard.ts'
import { needsTopics } from './log.ts'

const readGroup = needsGroup('read')
const describeGroup = needsGroup('describe')
const deleteGroup = needsGroup('delete')
const readTopics = needsTopics<TopicIdPartition & { readonly error?: ItemError }>(
  'read',
  (topicPartition, error) => ({
    ...topicPartition,
    error,
  }),
)
const describeTopics = needsTopics<FetchedOffset>('describe', (topicPartition, error) => ({
  ...topicPartition,
  error,
}))

/** Group membership requires Read on the group. */
export const groupMember = readGroup

export const findCoordinator: Guard<'find-coordinator'> = (access, request) => {
  const type = request.type === 'group' ? 'group' : 'transactional-id'
  const split = splitAllowed(
    request.keys,
    (name) => access.denial('describe', { type, name }),
    (key, error) => ({ key, error }),
  )
  if (split === undefined) return undefined
  const { allowed, merge } = split
  return {
    ...(allowed.length > 0 && { request: { ...request, keys: allowed } }),
    complete: (response) => ({ coordinators: merge(response?.coordinators ?? []) }),
  }
}

/**
 * A member of a consumer group or share group also needs Read on the topics that it subscribes to, because it is
 * assigned their partitions.
 */
export function subscribes(
  access: Access,
  request: { readonly groupId: string; readonly topicNames?: readonly string[] },
): Rejection | undefined {
  return readGroup(access, request) ?? readDenial(access, request.topicNames ?? [])
}

/** The coordinator creates the application's internal topics, so the caller must be allowed to create them. */
export const streamsGroupHeartbeat: Guard<'streams-group-heartbeat'> = (access, request) => {
  const denial = readGroup(access, request)
  if (denial !== undefined) return denial
  const subtopologies = request.topology?.subtopologies ?? []
  const internalTopics = subtopologies.flatMap(({ repartitionSourceTopics, changelogTopics }) =>
    [...repartitionSourceTopics, ...changelogTopics].map(({ name }) => name),
  )
  const sources = subtopologies.flatMap(({ sourceTopics }) => sourceTopics)
  return (
    readDenial(access, sources) ??
    internalTopics.map((name) => access.denialToCreate(name)).find((each) => each !== undefined) ??
    topologyDenial(access, request.topology)
  )
}

/** Joining with a topology, or describing it, requires Describe on all of its topics (KIP-1071). */
function topologyDenial(access: Access, topology: TopologySpec | undefined): Rejection | undefined {
  return (topology?.subtopologies ?? [])
    .flatMap((part) => [
      ...part.sourceTopics,
      ...part.repartitionSinkTopics,
      ...[...part.repartitionSourceTopics, ...part.changelogTopics].map(({ name }) => name),
      ...part.copartitionGroups.flatMap(({ topics }) => topics),
    ])
    .map((name) => access.denial('describe', { type: 'topic', name }))
    .find((denial) => denial !== undefined)
}

/**
 * Requires Read on every topic. A member that was assigned partitions it may not read would withhold them from the
 * other members.
 */
function readDenial(access: Access, topics: readonly string[]): Rejection | undefined {
  return topics
    .map((name) => access.denial('read', { type: 'topic', name }))
    .find((denial) => denial !== undefined)
}

export const commitOffsets: Guard<'commit-offsets'> = (access, request) => {
  const { transaction } = request
  const denial =
    readGroup(access, request) ?? (transaction && needsTransaction(access, transaction))
  return denial ?? readTopics(access, request)
}

export const fetchOffsets: Guard<'fetch-offsets'> = (access, request) => {
  const denial = describeGroup(access, request)
  if (denial !== undefined) return denial
  const { partitions } = request
  if (partitions !== 'all') return describeTopics(access, { ...request, partitions })
  return {
    request,
    complete: (response) => ({
      partitions: (response?.partitions ?? []).filter(({ topicId }) =>
        mayDescribeTopicId(access, topicId),
      ),
    }),
  }
}

export const deleteOffsets: Guard<'delete-offsets'> = (access, request) => {
  const denial = deleteGroup(access, request)
  if (denial !== undefined) return denial
  const part = readTopics(access, request)
  // An error of the group takes precedence, so the request is handled even if no partition is left.
  return part && { request: { ...request, partitions: [] }, ...part }
}

export const deleteGroups: Guard<'delete-groups'> = (access, { groupIds }) => {
  const split = splitAllowed(
    groupIds,
    (groupId) => deleteGroup(access, { groupId }),
    (groupId, error) => ({ groupId, error }),
  )
  if (split === undefined) return undefined
  const { allowed, merge } = split
  return {
    ...(allowed.length > 0 && { request: { groupIds: allowed } }),
    complete: (response) => ({ groups: merge(response?.groups ?? []) }),
  }
}

/** A caller with Describe on the cluster sees every group. */
export const listGroups: Guard<'list-groups'> = (access, request) => {
  if (mayDescribe(access, 'cluster', clusterName)) return undefined
  return {
    request,
    complete: (response) => ({
      ...response,
      groups: (response?.groups ?? []).filter(({ groupId }) =>
        mayDescribe(access, 'group', groupId),
      ),
    }),
  }
}

export const describeGroups: Guard<'describe-groups'> = (access, { groupIds }) => {
  const split = splitAllowed(
    groupIds,
    (groupId) => describeGroup(access, { groupId }),
    (groupId, error): DescribedGroup => ({ ...hiddenGroup, groupId, error }),
  )
  const allowed = split?.allowed ?? groupIds
  return {
    ...(allowed.length > 0 && { request: { groupIds: allowed } }),
    complete: (response) => {
      const groups = (response?.groups ?? []).map((group) => withoutHidden(access, group))
      return { groups: split?.merge(groups) ?? groups }
    },
  }
}

const hiddenGroup: Omit<DescribedGroup, 'groupId'> = {
  type: 'classic',
  state: 'Dead',
  protocolType: '',
  assignor: '',
  members: [],
  epoch: 0,
  assignmentEpoch: 0,
}

/** As in Kafka, a group's members are hidden if any of them uses a topic that the caller may not describe. */
function withoutHidden(access: Access, group: DescribedGroup): DescribedGroup {
  if (group.type === 'classic') return group
  const { topology, ...withoutTopology } = group
  const hidden = group.members
    .flatMap(({ topicNames, assignment, owned = assignment, target }) => [
      ...topicNames.map((name) => access.denial('describe', { type: 'topic', name })),
      ...[...owned, ...target].map(({ topicId }) => access.denialByTopicId('describe', topicId)),
    ])
    .concat(topologyDenial(access, topology))
    .find((denial) => denial?.code === 'TOPIC_AUTHORIZATION_FAILED')
  if (hidden === undefined) return group
  const { code, message } = hidden
  return { ...withoutTopology, error: { code, message }, members: [] }
}

function mayDescribeTopicId(access: Access, id: TopicId): boolean {
  return access.denialByTopicId('describe', id) === undefined
}
