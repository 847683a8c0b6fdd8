/**
 * A classic group with up to two members, so that the choice of its leader is never arbitrary. Each action completes the
 * rebalance that it starts, because JoinGroup and SyncGroup block until the other member has sent its request.
 */
import { utf8 } from '../../../../src/base/bytes.ts'
import { consumerSubscription } from '../../../../src/protocol/kafka/core/schemas/consumer-protocol.ts'
import { encodeVersioned } from '../../../../src/protocol/kafka/core/versioned.ts'
import { isSuccess, type Message, numberAt, valuesAt } from '../message.ts'
import { type Script } from '../sequence.ts'
import { type Session } from '../session.ts'
import { adminActions, type Committer, noMember, offsetActions } from './group-requests.ts'

const memberIdRequired = 79

interface Member extends Committer {
  memberId: string
  epoch: number
  isLeader: boolean
  readonly lane: string
}

class ClassicGroup {
  readonly groupId: string
  #members: Member[] = []
  #soloCount = 0
  readonly #s: Session

  constructor(s: Session) {
    this.#s = s
    this.groupId = s.name('g')
  }

  get #node(): number {
    return this.#s.target.groupCoordinator
  }

  anyMember(): Committer {
    return this.#members.length === 0 ? noMember : this.#s.pick(this.#members)
  }

  async add(): Promise<unknown> {
    const s = this.#s
    const lane = ['x', 'y'].find((name) => this.#members.every((member) => member.lane !== name))
    if (lane === undefined) return this.heartbeat()
    const member = {
      memberId: '',
      epoch: -1,
      isLeader: false,
      lane,
      instanceId: s.chance(0.3) && !s.hasValidWrites ? lane : null,
    }
    const version = s.version('JoinGroup', { minVersion: member.instanceId === null ? 0 : 5 })
    if (version >= 4 && member.instanceId === null) await this.#join(member, version)
    await this.#joinWithOthers(member, version)
    // Kafka responds to the first join before the group's record is committed, and describes only committed groups.
    await s.until('the group', async () => (await this.#describe())['groupState'] !== 'Dead')
    this.#members.push(member)
    return this.#completeRebalance()
  }

  async leave(): Promise<void> {
    const { memberId, instanceId = null } = this.anyMember()
    const request = {
      groupId: this.groupId,
      memberId,
      members: [{ memberId, groupInstanceId: instanceId }],
    }
    await this.#s.send('LeaveGroup', request, this.#s.to('groupCoordinator'))
    const described = await this.#describe()
    const remaining = valuesAt<string>(described, 'members.memberId')
    this.#members = this.#members.filter((member) => remaining.includes(member.memberId))
    if (described['groupState'] !== 'PreparingRebalance' || this.#members.length === 0) return
    await this.heartbeat()
    await this.#join(this.#members[0])
    await this.#completeRebalance()
  }

  /** A static member returns without its member ID, which fences its previous incarnation. */
  async restart(): Promise<unknown> {
    const member = this.#members.find(({ instanceId }) => instanceId !== null)
    if (member === undefined) return this.heartbeat()
    const previous = { ...member }
    member.memberId = ''
    await this.#joinWithOthers(member, undefined, 'static-member-returns')
    if ((await this.#describe())['groupState'] === 'CompletingRebalance')
      await this.#completeRebalance()
    return this.heartbeat(previous)
  }

  async heartbeat(member = this.anyMember()): Promise<unknown> {
    return this.#s.send('Heartbeat', this.#identity(member), this.#s.to('groupCoordinator'))
  }

  async sync(): Promise<unknown> {
    const request = {
      ...this.#identity(this.anyMember()),
      protocolType: 'consumer',
      protocolName: 'range',
    }
    return this.#s.send('SyncGroup', request, this.#s.to('groupCoordinator'))
  }

  /** Awkward joins go to a new group, where they cannot block. */
  async joinAlone(): Promise<unknown> {
    const groupId = this.#s.name(`solo${++this.#soloCount}`)
    const request = { ...this.#joinRequest(noMember), groupId }
    return this.#s.send('JoinGroup', request, this.#s.to('groupCoordinator'))
  }

  /** If the join starts a rebalance, the other member learns of it from a heartbeat and joins too. */
  async #joinWithOthers(member: Member, version?: number, input?: string): Promise<void> {
    const other = this.#members.find((candidate) => candidate !== member)
    const progress = { hasJoined: false }
    const joined = this.#join(member, version, input).finally(() => (progress.hasJoined = true))
    joined.catch(() => undefined) // Awaited below.
    if (other !== undefined) {
      await this.#s.until(
        'a rebalance',
        async () =>
          progress.hasJoined || (await this.#describe())['groupState'] === 'PreparingRebalance',
      )
      if (!progress.hasJoined) {
        await this.heartbeat(other)
        await this.#join(other)
      }
    }
    await joined
  }

  async #completeRebalance(): Promise<void> {
    const s = this.#s
    if (s.chance(0.5)) await this.heartbeat()
    if (s.chance(0.5))
      await s.send('DescribeGroups', { groups: [this.groupId] }, { node: this.#node })
    const assignments = this.#members.map(({ memberId, lane }) => ({
      memberId,
      assignment: utf8(lane),
    }))
    for (const member of this.#members.toSorted(
      (a, b) => Number(b.isLeader) - Number(a.isLeader),
    )) {
      const request = {
        ...this.#identity(member),
        protocolType: 'consumer',
        protocolName: 'range',
        assignments: member.isLeader ? assignments : [],
      }
      await s.send('SyncGroup', request, { node: this.#node, isExact: true })
    }
  }

  async #join(member: Member, version?: number, input?: string): Promise<void> {
    const minVersion = member.instanceId === null ? 0 : 5
    const options = {
      node: this.#node,
      lane: member.lane,
      isExact: true,
      version,
      minVersion,
      input,
    }
    const response = await this.#s.send('JoinGroup', this.#joinRequest(member), options)
    if (!isSuccess(response) && response['errorCode'] !== memberIdRequired) return
    member.memberId = response['memberId'] as string
    member.epoch = numberAt(response, 'generationId')
    member.isLeader = response['leader'] === member.memberId
  }

  #joinRequest(member: Committer): Message {
    const subscription = { topics: [this.#s.name('a')], userData: null }
    const protocols = [
      { name: 'range', metadata: encodeVersioned(consumerSubscription, 0, subscription) },
    ]
    return {
      ...this.#identity(member),
      sessionTimeoutMs: 120_000,
      rebalanceTimeoutMs: 120_000,
      protocolType: 'consumer',
      protocols,
    }
  }

  #identity({ memberId, epoch, instanceId = null }: Committer): Message {
    return { groupId: this.groupId, generationId: epoch, memberId, groupInstanceId: instanceId }
  }

  async #describe(): Promise<Message> {
    const response = await this.#s.call(
      'DescribeGroups',
      { groups: [this.groupId] },
      { node: this.#node },
    )
    return valuesAt(response, 'groups').at(0) ?? {}
  }
}

export function classicGroupScript(s: Session): Script {
  const group = new ClassicGroup(s)
  const topics = [s.name('a'), s.name('b')]
  return {
    setup: async () => s.createTopics(topics, 2),
    actions: [
      async () => group.add(),
      async () => group.add(),
      async () => group.leave(),
      async () => group.leave(),
      async () => group.restart(),
      async () => group.heartbeat(),
      async () => group.sync(),
      async () => group.joinAlone(),
      ...offsetActions(s, group.groupId, topics, () => group.anyMember()),
      ...adminActions(s, group.groupId, 'DescribeGroups'),
    ],
  }
}
