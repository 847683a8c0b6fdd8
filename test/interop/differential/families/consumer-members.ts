/**
 * Consumer groups (KIP-848) whose members share topics. They use the `range` assignor, whose result is specified, so that
 * every step of a reconciliation can be compared.
 */
import { decodeVersioned, encodeVersioned } from '../../../../src/protocol/kafka/core/versioned.ts'
import {
  consumerAssignment,
  consumerSubscription,
} from '../../../../src/protocol/kafka/core/schemas/consumer-protocol.ts'
import { isSuccess, type Message, numberAt, range, valuesAt } from '../message.ts'
import { type Action, type Script } from '../sequence.ts'
import { type Session } from '../session.ts'
import { adminActions, fetchOffsets, noMember } from './group-requests.ts'
import { timeoutMs } from './records.ts'

const partitionCountMax = 8
const rebalanceTimeoutMs = 300_000

class Consumer {
  readonly #s: Session
  readonly #name: string
  readonly #instanceId: string | null
  readonly #topics: readonly string[]
  #incarnation = 0
  /** 0 until it has joined. */
  #epoch = 0
  #subscription: readonly string[]
  /** What the coordinator has assigned, and what the member has reported so far. */
  #assigned: Message[] = []
  #owned: Message[] = []

  constructor(s: Session, name: string, topics: readonly string[], isStatic = false) {
    this.#s = s
    this.#name = name
    this.#instanceId = isStatic ? `instance-${name}` : null
    this.#topics = topics
    this.#subscription = topics
  }

  /** Joins, or reports its partitions. A member sometimes needs several heartbeats to revoke them. */
  async heartbeat(): Promise<unknown> {
    if (this.#epoch === 0) return this.#join()
    if (this.#s.chance(0.25)) return this.#send({})
    if (this.#s.chance(0.8)) this.#owned = this.#assigned
    const memberEpoch = this.#epoch
    await this.#send(this.#s.chance(0.2) ? this.#allFields() : { topicPartitions: this.#owned })
    if (this.#epoch <= memberEpoch || this.#s.chance(0.8)) return undefined
    return this.#send({ ...this.#allFields(), memberEpoch }, 'response-lost')
  }

  async subscribe(): Promise<unknown> {
    this.#subscription = this.#topics.filter(() => this.#s.chance(0.75))
    if (this.#epoch === 0) return this.#join()
    return this.#send({ subscribedTopicNames: this.#subscription }, 'new-subscription')
  }

  /** The member's next incarnation has another member ID, as after a restart. */
  async leave(): Promise<unknown> {
    if (this.#epoch === 0) return this.#join()
    const memberEpoch = this.#instanceId !== null && this.#s.chance(0.7) ? -2 : -1
    const response = await this.#send({ memberEpoch })
    if (isSuccess(response)) this.#incarnation++
    return response
  }

  /** Sends what a member sends when it has lost its state, or when its instance is started twice. */
  async misbehave(): Promise<unknown> {
    if (this.#epoch === 0) return this.#join()
    if (this.#instanceId === null)
      return this.#s.chance(0.5)
        ? this.#join('rejoins')
        : this.#send({ memberEpoch: this.#epoch + 100 }, 'epoch-ahead')
    // This is rare, because only Sluice accepts it, which ends the comparison.
    if (this.#s.chance(0.02)) return this.#join('static-member-rejoins')
    const request = { ...this.#identity(), ...this.#allFields(), topicPartitions: [] }
    return this.#s.send(
      'ConsumerGroupHeartbeat',
      { ...request, memberId: 'twin', memberEpoch: 0 },
      { node: this.#s.target.groupCoordinator, input: 'instance-in-use' },
    )
  }

  /** Commits for a partition that it owns. */
  async commit(): Promise<unknown> {
    const s = this.#s
    const owned = this.#topics.flatMap((topic) =>
      this.#assigned
        .filter(({ topicId }) => topicId === s.topicId(topic))
        .flatMap((entry) => valuesAt<number>(entry, 'partitions').toSorted((a, b) => a - b))
        .map((partitionIndex) => ({ topic, partitionIndex })),
    )
    if (this.#epoch === 0 || owned.length === 0) return this.heartbeat()
    const { topic, partitionIndex } = s.pick(owned)
    const partitions = [{ partitionIndex, committedOffset: s.int(100), committedMetadata: '' }]
    const request = {
      ...this.#identity(),
      generationIdOrMemberEpoch: this.#epoch,
      groupInstanceId: this.#instanceId,
      topics: [{ ...s.topic(topic), partitions }],
    }
    return s.send('OffsetCommit', request, { ...s.to('groupCoordinator'), minVersion: 9 })
  }

  async #join(input?: string): Promise<Message> {
    this.#owned = []
    return this.#send({ ...this.#allFields(), memberEpoch: 0 }, input)
  }

  #allFields(): Message {
    return {
      rackId: this.#instanceId === null ? null : 'rack',
      rebalanceTimeoutMs,
      subscribedTopicNames: this.#subscription,
      serverAssignor: 'range',
      topicPartitions: this.#owned,
    }
  }

  #identity(): Message {
    return {
      groupId: this.#s.name('g'),
      memberId: `${this.#name}${this.#incarnation}`,
      memberEpoch: this.#epoch,
      instanceId: this.#instanceId,
    }
  }

  async #send(fields: Message, input?: string): Promise<Message> {
    const s = this.#s
    const options = { input, ...s.to('groupCoordinator') }
    const response = await s.send(
      'ConsumerGroupHeartbeat',
      { ...this.#identity(), ...fields },
      options,
    )
    // UNKNOWN_MEMBER_ID and FENCED_MEMBER_EPOCH make a member join again.
    if ([25, 110].includes(numberAt(response, 'errorCode'))) this.#epoch = 0
    if (!isSuccess(response)) return response
    this.#epoch = Math.max(0, numberAt(response, 'memberEpoch'))
    if (response['assignment'] !== null)
      this.#assigned = valuesAt(response, 'assignment.topicPartitions')
    return response
  }
}

/** Three members, one of them static, and two topics that grow. */
export function consumerMembersScript(s: Session): Script {
  const groupId = s.name('g')
  const topics = [s.name('a'), s.name('b')]
  const partitionCounts = [3, 3]
  const members = ['x', 'y', 'z'].map((name) => new Consumer(s, name, topics, name === 'y'))
  const grow = async (): Promise<unknown> => {
    const index = s.int(2)
    if (partitionCounts[index] === partitionCountMax || s.chance(0.7))
      return s.pick(members).heartbeat()
    const grown = { name: topics[index], count: ++partitionCounts[index], assignments: null }
    await s.send('CreatePartitions', { topics: [grown], timeoutMs })
    await s.awaitTopics([grown.name])
    // Kafka's coordinator gets an update after the quotas in it are visible, but before the next update.
    return s.awaitMetadata()
  }
  return {
    setup: async () => s.createTopics(topics, 3),
    actions: [
      ...range(10).map(() => async () => s.pick(members).heartbeat()),
      ...(['commit', 'commit', 'subscribe', 'leave', 'misbehave'] as const).map(
        (kind) => async () => s.pick(members)[kind](),
      ),
      grow,
      async () => fetchOffsets(s, groupId, s.pick(topics), noMember),
      ...adminActions(s, groupId, 'ConsumerGroupDescribe'),
    ],
  }
}

/** One classic member and two of the consumer protocol, whose arrival upgrades the group and whose departure downgrades it. */
export function mixedGroupScript(s: Session): Script {
  const topic = s.name('a')
  // The assignor orders members by ID, and these come after the classic member's random one.
  const members = ['zzzzx', 'zzzzy'].map((name) => new Consumer(s, name, [topic]))
  const pick = (): Consumer => members[s.chance(0.85) ? 0 : 1]
  const classic = classicMember(s, topic)
  // The classic member completes a downgrade at once, because Sluice delays the next upgrade until then.
  const leave = async (): Promise<void> => {
    await pick().leave()
    await classic.heartbeat()
  }
  return {
    setup: async () => s.createTopics([topic], 4),
    actions: [
      ...[classic.heartbeat, classic.heartbeat, classic.commit, classic.leave, leave, leave],
      ...(['heartbeat', 'heartbeat', 'heartbeat', 'commit'] as const).map(
        (kind) => async () => pick()[kind](),
      ),
      ...adminActions(s, s.name('g'), 'ConsumerGroupDescribe').slice(1, 4),
      async () => s.send('DescribeGroups', { groups: [s.name('g')] }, s.to('groupCoordinator')),
    ],
  }
}

/** An eager consumer. It is the only classic member, so its JoinGroup never blocks. */
function classicMember(
  s: Session,
  topic: string,
): Record<'heartbeat' | 'commit' | 'leave', Action> {
  const member = { groupId: s.name('g'), memberId: '', generationId: -1, groupInstanceId: null }
  const protocol = { protocolType: 'consumer', protocolName: 'range' }
  let owned: readonly number[] = []
  const send = async (api: string, request: Message, version?: number): Promise<Message> =>
    s.send(
      api,
      { ...member, ...request },
      { node: s.target.groupCoordinator, isExact: true, version },
    )
  const join = async (): Promise<void> => {
    const metadata = encodeVersioned(consumerSubscription, 0, { topics: [topic], userData: null })
    const protocols = [{ name: 'range', metadata }]
    const request = { ...protocol, protocols, sessionTimeoutMs: 120_000, rebalanceTimeoutMs }
    const version = s.version('JoinGroup')
    if (member.memberId === '' && version >= 4)
      member.memberId = (await send('JoinGroup', request, version))['memberId'] as string
    const joined = await send('JoinGroup', request, version)
    if (!isSuccess(joined)) return
    member.memberId = joined['memberId'] as string
    member.generationId = numberAt(joined, 'generationId')
    const assignment = encodeVersioned(consumerAssignment, 0, {
      assignedPartitions: [{ topic, partitions: range(4) }],
      userData: null,
    })
    const assignments = joined['leader'] === member.memberId ? [{ ...member, assignment }] : []
    const synced = await send('SyncGroup', { ...protocol, assignments })
    owned = isSuccess(synced)
      ? valuesAt(
          decodeVersioned(consumerAssignment, synced['assignment'] as Uint8Array),
          'assignedPartitions.partitions',
        )
      : []
  }
  const heartbeat = async (): Promise<void> => {
    if (member.memberId === '' || !isSuccess(await send('Heartbeat', {}))) await join()
  }
  const commit = async (): Promise<unknown> => {
    if (member.memberId === '' || owned.length === 0) return heartbeat()
    const partitions = [
      { partitionIndex: s.pick(owned), committedOffset: s.int(100), committedMetadata: '' },
    ]
    const topics = [{ ...s.topic(topic), partitions }]
    return send('OffsetCommit', { generationIdOrMemberEpoch: member.generationId, topics })
  }
  const leave = async (): Promise<void> => {
    if (member.memberId === '') return join()
    await send('LeaveGroup', { members: [{ ...member }] })
    Object.assign(member, { memberId: '', generationId: -1 })
  }
  return { heartbeat, commit, leave }
}
