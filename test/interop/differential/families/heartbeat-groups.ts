/**
 * Consumer groups (KIP-848) and streams groups (KIP-1071). No two members subscribe to the same topic, because an
 * assignor may divide a topic in any way.
 */
import { isSuccess, type Message, numberAt } from '../message.ts'
import { type Script } from '../sequence.ts'
import { type Session } from '../session.ts'
import { adminActions, noMember, offsetActions } from './group-requests.ts'

interface Member {
  readonly memberId: string
  /** 0 until it has joined. */
  epoch: number
  previousEpoch?: number
  owned: unknown
}

export function consumerGroupScript(s: Session): Script {
  const groupId = s.name('g')
  const topics = [s.name('a'), s.name('b')]
  const members: Member[] = ['x', 'y'].map((memberId) => ({ memberId, epoch: 0, owned: [] }))
  const heartbeat = async (kind: 'stay' | 'subscribe' | 'leave'): Promise<void> => {
    const index = s.int(2)
    const member = members[index]
    const isJoining = member.epoch === 0
    const instanceId = index === 1 ? 'instance' : null
    const staleEpoch =
      s.chance(0.1) && kind === 'stay' && !isJoining ? member.previousEpoch : undefined
    const memberEpoch =
      kind === 'leave' && !isJoining
        ? s.pick([-1, instanceId === null ? -1 : -2])
        : (staleEpoch ?? member.epoch)
    const request = {
      groupId,
      memberId: member.memberId,
      memberEpoch,
      instanceId,
      rebalanceTimeoutMs: isJoining ? 120_000 : -1,
      subscribedTopicNames: isJoining
        ? [topics[index]]
        : kind === 'subscribe'
          ? s.pick([[], [topics[index]]])
          : null,
      topicPartitions: isJoining ? [] : member.owned,
    }
    const response = await s.send('ConsumerGroupHeartbeat', request, {
      ...(staleEpoch !== undefined && { input: 'epoch-stale' }),
      ...s.to('groupCoordinator'),
    })
    learn(
      member,
      response,
      (response['assignment'] as Message | null | undefined)?.['topicPartitions'],
    )
  }
  return {
    setup: async () => s.createTopics(topics, 2),
    actions: [
      ...(['stay', 'stay', 'stay', 'stay', 'stay', 'subscribe', 'leave'] as const).map(
        (kind) => async () => heartbeat(kind),
      ),
      ...offsetActions(s, groupId, topics, () => committerOf(s.pick(members))),
      ...adminActions(s, groupId, 'ConsumerGroupDescribe'),
    ],
  }
}

export function streamsGroupScript(s: Session): Script {
  const groupId = s.name('g')
  const topics = [s.name('a')]
  const member: Member = { memberId: 'x', epoch: 0, owned: [] }
  const heartbeat = async (isLeaving: boolean): Promise<void> => {
    const isJoining = member.epoch === 0
    const request = {
      groupId,
      memberId: member.memberId,
      memberEpoch: isLeaving && !isJoining ? -1 : member.epoch,
      rebalanceTimeoutMs: isJoining ? 120_000 : -1,
      topology: isJoining
        ? { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: topics }] }
        : null,
      activeTasks: isJoining ? [] : member.owned,
      standbyTasks: [],
      warmupTasks: [],
      processId: isJoining ? 'process' : null,
      userEndpoint: null,
      clientTags: isJoining ? [] : null,
      taskOffsets: null,
      taskEndOffsets: null,
    }
    const response = await s.send('StreamsGroupHeartbeat', request, s.to('groupCoordinator'))
    learn(member, response, response['activeTasks'])
  }
  return {
    setup: async () => s.createTopics(topics, 2),
    actions: [
      ...[false, false, false, false, false, true].map(
        (isLeaving) => async () => heartbeat(isLeaving),
      ),
      ...offsetActions(s, groupId, topics, () => committerOf(member)),
      ...adminActions(s, groupId, 'StreamsGroupDescribe'),
    ],
  }
}

/** UNKNOWN_MEMBER_ID and FENCED_MEMBER_EPOCH make a member join again. */
export function learn(
  member: Omit<Member, 'memberId'>,
  response: Message,
  assigned: unknown,
): void {
  if ([25, 110].includes(numberAt(response, 'errorCode'))) member.epoch = 0
  if (!isSuccess(response)) return
  const epoch = Math.max(0, numberAt(response, 'memberEpoch'))
  if (epoch !== member.epoch) member.previousEpoch = member.epoch > 0 ? member.epoch : undefined
  member.epoch = epoch
  member.owned = assigned ?? member.owned
}

function committerOf(member: Member): typeof noMember {
  return member.epoch === 0 ? noMember : member
}
