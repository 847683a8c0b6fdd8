/** Estimates how much a request would add to the state of its group, before it is decided. */
import { type ApiName, type Apis } from '../../../../protocol/core/api/apis.ts'
import { type CommitOffsetsRequest } from '../../../../protocol/core/api/group-offsets.ts'
import { entryBytes, type StateGrowth } from '../state-budget.ts'
import { heapBytes, memberExcessBytes, type MemberFields } from '../heap-bytes.ts'
import { type StoreReports } from '../../../../features/streams/core/coordinator/store-reports.ts'
import { type GroupStateMachine } from './group-state-machine.ts'
import { type TopicId } from '../../../../base/id.ts'

export interface GrowthLookups {
  /** Returns undefined if this broker does not coordinate the group. */
  readonly stateOf: (groupId: string) => GroupStateMachine | undefined
  readonly reportsOf: (groupId: string) => StoreReports | undefined
  /** `GroupStateMachine.familyBytes` of all shards. */
  readonly familyBytesOf: (groupId: string) => number
  readonly nameOf: (id: TopicId) => string | undefined
}

type AddedBytes<A extends ApiName> = (
  request: Apis[A]['request'],
  groups: GroupStateMachine,
  lookups: GrowthLookups,
) => number

interface Heartbeat extends MemberFields {
  readonly groupId: string
  readonly memberId: string
  readonly memberEpoch: number
}

function ofHeartbeat(request: Heartbeat, groups: GroupStateMachine): number {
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

/** Every API that can create a group. */
const addedBytes: { readonly [A in ApiName]?: AddedBytes<A> } = {
  'commit-offsets': ofCommit,
  'join-group': ({ memberId, groupId }, groups) =>
    memberId === '' || !groups.has(groupId) ? entryBytes.member : 0,
  'consumer-group-heartbeat': ofHeartbeat,
  'streams-group-heartbeat': (request, groups, { reportsOf }) => {
    if (request.memberEpoch < 0) return 0
    const group = groups.group(request.groupId)
    const before = group?.type === 'streams' ? heapBytes(group.topology) : 0
    const ofReport = reportsOf(request.groupId)?.growthOf(request) ?? 0
    return (
      ofHeartbeat(request, groups) + ofReport + Math.max(0, heapBytes(request.topology) - before)
    )
  },
  'share-group-heartbeat': ofHeartbeat,
  'alter-share-offsets': ({ groupId }, groups) => (groups.has(groupId) ? 0 : entryBytes.offset),
}

export function groupGrowthOf<A extends ApiName>(
  api: A,
  request: Apis[A]['request'],
  lookups: GrowthLookups,
): StateGrowth | undefined {
  const estimate: AddedBytes<A> | undefined = addedBytes[api]
  if (estimate === undefined) return undefined
  const { groupId } = request as { readonly groupId: string } // Each request in the table has one.
  const groups = lookups.stateOf(groupId)
  const bytes = groups === undefined ? 0 : estimate(request, groups, lookups)
  if (groups === undefined || bytes === 0) return undefined
  if (groups.has(groupId)) return { isNew: false, bytes }
  const familyBytes = lookups.familyBytesOf(groupId)
  return { isNew: true, bytes: bytes + entryBytes.group + groupId.length, familyBytes }
}
