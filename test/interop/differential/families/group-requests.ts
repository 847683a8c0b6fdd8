/** The offset and administration requests that apply to a group of any protocol. */
import { type Action } from '../sequence.ts'
import { type Session } from '../session.ts'

export interface Committer {
  readonly memberId: string
  readonly epoch: number
  readonly instanceId?: string | null
}

export const noMember: Committer = { memberId: '', epoch: -1 }

export function offsetActions(
  s: Session,
  groupId: string,
  topics: readonly string[],
  committer: () => Committer,
): Action[] {
  // Kafka requires version 9 from members that heartbeat with an epoch.
  const minVersion = 9
  const commit = async (): Promise<unknown> => {
    const { memberId, epoch, instanceId = null } = s.chance(0.8) ? committer() : noMember
    const partitions = [
      {
        partitionIndex: s.int(2),
        committedOffset: s.int(100),
        committedLeaderEpoch: s.pick([-1, 0]),
        committedMetadata: s.pick(['', 'note']),
      },
    ]
    const request = {
      groupId,
      generationIdOrMemberEpoch: epoch,
      memberId,
      groupInstanceId: instanceId,
      topics: [{ ...s.topic(s.pick(topics)), partitions }],
    }
    return s.send('OffsetCommit', request, {
      ...s.to('groupCoordinator'),
      ...(s.hasValidWrites && { minVersion }),
    })
  }
  const remove = async (): Promise<unknown> =>
    s.send(
      'OffsetDelete',
      { groupId, topics: [{ name: s.pick(topics), partitions: [{ partitionIndex: s.int(2) }] }] },
      s.to('groupCoordinator'),
    )
  const fetch = async (): Promise<unknown> =>
    fetchOffsets(s, groupId, s.pick(topics), s.chance(0.3) ? committer() : noMember)
  return [commit, commit, commit, fetch, fetch, remove]
}

export async function fetchOffsets(
  s: Session,
  groupId: string,
  topic: string,
  { memberId, epoch }: Committer,
): Promise<unknown> {
  const topics = [{ ...s.topic(topic), partitionIndexes: [0, 1] }]
  const groups = [
    { groupId, memberId: memberId === '' ? null : memberId, memberEpoch: epoch, topics },
  ]
  return s.send(
    'OffsetFetch',
    { groupId, topics, groups, requireStable: s.chance(0.5) },
    s.to('groupCoordinator'),
  )
}

/** Describes the group, mostly with `describeApi` and sometimes with the API of another protocol. */
export function adminActions(s: Session, groupId: string, describeApi: string): Action[] {
  const describe = async (api: string): Promise<unknown> =>
    s.send(
      api,
      { groups: [groupId], groupIds: [groupId], includeAuthorizedOperations: s.chance(0.3) },
      s.to('groupCoordinator'),
    )
  const list = async (): Promise<unknown> => {
    const statesFilter = s.pick([[], [], ['Stable'], ['empty']])
    const typesFilter = s.pick([[], [], ['classic'], ['Consumer', 'share', 'streams']])
    return s.send('ListGroups', { statesFilter, typesFilter }, s.to('groupCoordinator'))
  }
  const others = [
    'DescribeGroups',
    'ConsumerGroupDescribe',
    'ShareGroupDescribe',
    'StreamsGroupDescribe',
  ]
  return [
    async () => describe(describeApi),
    async () => describe(describeApi),
    async () => describe(s.pick(others)),
    list,
    async () =>
      s.chance(0.4) && !s.hasValidWrites
        ? s.send('DeleteGroups', { groupsNames: [groupId] }, s.to('groupCoordinator'))
        : list(),
  ]
}
