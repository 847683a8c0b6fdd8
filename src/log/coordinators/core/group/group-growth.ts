/** Estimates how much a request would add to the state of its group, before it is decided. */
import { type ApiName, type Apis } from '../../../../protocol/core/api/apis.ts'
import { type CommitOffsetsRequest } from '../../../../protocol/core/api/group-offsets.ts'
import { entryBytes, type StateGrowth } from '../state-budget.ts'
import { memberExcessBytes, type MemberFields } from '../heap-bytes.ts'
import { type GroupStateMachine } from './group-state-machine.ts'
import { type TopicId } from '../../../../base/id.ts'
import { type ShardKey } from './view.ts'

export interface GrowthLookups {
  /** Returns undefined if this broker does not coordinate the group. */
  readonly stateOf: (groupId: string) => GroupStateMachine | undefined
  readonly shardOf: (groupId: string) => ShardKey | undefined
  /** `GroupStateMachine.familyBytes` of all shards. */
  readonly familyBytesOf: (groupId: string) => number
  readonly nameOf: (id: TopicId) => string | undefined
}

type AddedBytes<A extends ApiName> = (
  request: Apis[A]['request'],
  groups: GroupStateMachine,
  lookups: GrowthLookups,
) => number

export type GrowthEstimates = { readonly [A in ApiName]?: AddedBytes<A> }

interface Heartbeat extends MemberFields {
  readonly groupId: string
  readonly memberId: string
  readonly memberEpoch: number
}

/** What a heartbeat adds to the state of its member. */
export function heartbeatBytes(request: Heartbeat, groups: GroupStateMachine): number {
  const { groupId, memberId, memberEpoch } = request
  const group = groups.group(groupId)
  const before = group?.type === 'classic' ? undefined : group?.members.get(memberId)
  if (memberEpoch === 0) return entryBytes.member + memberExcessBytes(request, before)
  return memberEpoch < 0 || before === undefined ? 0 : memberExcessBytes(request, before)
}

function ofCommit(
  { groupId, partitions }: CommitOffsetsRequest,
  groups: GroupStateMachine,
  { nameOf }: GrowthLookups,
): number {
  let bytes = 0
  for (const { topicId, partition, metadata } of partitions) {
    const known = groups.offset(groupId, nameOf(topicId) ?? '', partition)
    const before = known === undefined ? -entryBytes.offset : known.metadata.length
    bytes += Math.max(0, metadata.length - before)
  }
  return bytes
}

/** Every built-in API that can create a group. */
export const addedBytes: GrowthEstimates = {
  'commit-offsets': ofCommit,
  'join-group': ({ memberId, groupId }, groups) =>
    memberId === '' || !groups.has(groupId) ? entryBytes.member : 0,
  'consumer-group-heartbeat': heartbeatBytes,
}

export function groupGrowthOf<A extends ApiName>(
  api: A,
  request: Apis[A]['request'],
  estimates: GrowthEstimates,
  lookups: GrowthLookups,
): StateGrowth | undefined {
  const estimate: AddedBytes<A> | undefined = estimates[api]
  if (estimate === undefined) return undefined
  const { groupId } = request as { readonly groupId: string } // Each request in the table has one.
  const groups = lookups.stateOf(groupId)
  const bytes = groups === undefined ? 0 : estimate(request, groups, lookups)
  if (groups === undefined || bytes === 0) return undefined
  if (groups.has(groupId)) return { isNew: false, bytes }
  const familyBytes = lookups.familyBytesOf(groupId)
  return { isNew: true, bytes: bytes + entryBytes.group + groupId.length, familyBytes }
}
