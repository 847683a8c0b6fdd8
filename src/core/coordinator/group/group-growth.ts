/** Estimates how much a request would add to the state of its group, before it is decided. */
import { type ApiName, type Apis } from '../../api/apis.ts'
import { type CommitOffsetsRequest } from '../../api/group-offsets.ts'
import { entryBytes, type StateGrowth } from '../state-budget.ts'
import { topologyBytes } from '../streams/topology-bytes.ts'
import { type GroupStateMachine } from './group-state-machine.ts'
import { type TopicId } from '../../../base/id.ts'

type TopicNameOf = (id: TopicId) => string | undefined
type AddedBytes<A extends ApiName> = (
  request: Apis[A]['request'],
  groups: GroupStateMachine,
  nameOf: TopicNameOf,
) => number

function ofHeartbeat({ memberEpoch }: { readonly memberEpoch: number }): number {
  return memberEpoch === 0 ? entryBytes.member : 0
}

function ofCommit(
  { groupId, partitions }: CommitOffsetsRequest,
  groups: GroupStateMachine,
  nameOf: TopicNameOf,
): number {
  let bytes = 0
  for (const { topicId, partition, metadata } of partitions) {
    const known = groups.offset(groupId, nameOf(topicId) ?? '', partition)
    const before = known === undefined ? -entryBytes.offset : known.metadata.length
    bytes += Math.max(0, metadata.length - before)
  }
  return bytes
}

/** Every API that can create a group. */
const addedBytes: { readonly [A in ApiName]?: AddedBytes<A> } = {
  'commit-offsets': ofCommit,
  'join-group': ({ memberId, groupId }, groups) =>
    memberId === '' || !groups.has(groupId) ? entryBytes.member : 0,
  'consumer-group-heartbeat': ofHeartbeat,
  'streams-group-heartbeat': (request, groups) => {
    const group = groups.group(request.groupId)
    const before = group?.type === 'streams' ? topologyBytes(group.topology) : 0
    return ofHeartbeat(request) + Math.max(0, topologyBytes(request.topology) - before)
  },
  'share-group-heartbeat': ofHeartbeat,
  'alter-share-offsets': ({ groupId }, groups) => (groups.has(groupId) ? 0 : entryBytes.offset),
}

/** `stateOf` returns undefined if this broker does not coordinate the group. */
export function groupGrowthOf<A extends ApiName>(
  api: A,
  request: Apis[A]['request'],
  stateOf: (groupId: string) => GroupStateMachine | undefined,
  nameOf: TopicNameOf,
): StateGrowth | undefined {
  const estimate: AddedBytes<A> | undefined = addedBytes[api]
  if (estimate === undefined) return undefined
  const { groupId } = request as { readonly groupId: string } // Each request in the table has one.
  const groups = stateOf(groupId)
  const bytes = groups === undefined ? 0 : estimate(request, groups, nameOf)
  if (groups === undefined || bytes === 0) return undefined
  const isNew = !groups.has(groupId)
  return { isNew, bytes: isNew ? bytes + entryBytes.group + groupId.length : bytes }
}
