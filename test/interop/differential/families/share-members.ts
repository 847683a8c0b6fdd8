/** Two members of a share group that compete for one partition, and acknowledge parts of what they have acquired. */
import { isSuccess, type Message, numberAt, range, valuesAt } from '../message.ts'
import { type Script } from '../sequence.ts'
import { type Session } from '../session.ts'
import { produceRequest } from './records.ts'
import { shareGroupScript } from './share-group.ts'

const [accept, release, reject, renew] = [1, 2, 3, 4]

interface Member {
  readonly memberId: string
  sessionEpoch: number
  /** The offsets that it has acquired, in order. */
  held: number[]
}

export function shareMembersScript(s: Session): Script {
  const groupId = s.name('g')
  const topic = s.name('a')
  const members: Member[] = ['x', 'y'].map((memberId) => ({ memberId, sessionEpoch: 0, held: [] }))
  // Kafka delivers a record alone once it has failed several times, so each is released at most once.
  const released = new Set<number>()
  const send = async (
    api: string,
    member: Member,
    batches: Message[],
    more: Message,
  ): Promise<Message> => {
    const { memberId, sessionEpoch: shareSessionEpoch } = member
    const { input, ...fields } = more
    const partitions = [{ partitionIndex: 0, acknowledgementBatches: batches }]
    const topics = [{ topicId: s.topicId(topic), partitions }]
    const response = await s.send(
      api,
      { groupId, memberId, shareSessionEpoch, topics, ...fields },
      {
        lane: memberId,
        input: input as string | undefined,
        minVersion: 'isRenewAck' in fields ? 2 : 1,
      },
    )
    if (response['errorCode'] === 0) member.sessionEpoch++
    return response
  }
  // A new record is always there, so that a fetch never waits.
  const fetch = async (member = s.pick(members)): Promise<void> => {
    await s.send('Produce', produceRequest(s, topic, 0, { recordCount: 1 + s.int(4) }))
    const limits = { maxWaitMs: 3000, minBytes: 1, maxBytes: 1e6, maxRecords: 500, batchSize: 500 }
    const response = await send('ShareFetch', member, [], limits)
    for (const acquired of valuesAt(response, 'responses.partitions.acquiredRecords')) {
      const first = numberAt(acquired, 'firstOffset')
      member.held.push(...range(numberAt(acquired, 'lastOffset') - first + 1).map((n) => first + n))
    }
    member.held.sort((a, b) => a - b)
  }
  const acknowledge = async (kind: 'own' | 'renews' | 'not-acquired'): Promise<void> => {
    const member = s.pick(members)
    const owner = kind === 'not-acquired' ? members[1 - members.indexOf(member)] : member
    if (owner.held.length === 0 || member.sessionEpoch === 0) return fetch(member)
    const from = s.chance(0.8) ? 0 : s.int(owner.held.length)
    const offsets = owner.held
      .slice(from, from + 1 + s.int(6))
      .filter((offset, index) => offset === (owner.held.at(from) ?? 0) + index)
    const mayRelease = offsets.every((offset) => !released.has(offset))
    const types = (s.chance(0.5) ? offsets : [0]).map(() =>
      kind === 'renews'
        ? renew
        : s.pick([accept, accept, accept, accept, mayRelease ? release : accept, reject]),
    )
    if (types.includes(release)) for (const offset of offsets) released.add(offset)
    const batch = { firstOffset: offsets[0], lastOffset: offsets.at(-1), acknowledgeTypes: types }
    const response = await send('ShareAcknowledge', member, [batch], {
      ...(kind !== 'own' && { input: kind }),
      ...(kind === 'renews' && { isRenewAck: true }),
    })
    if (isSuccess(response) && kind === 'own') owner.held.splice(from, offsets.length)
  }
  return {
    async setup() {
      await shareGroupScript(s).setup()
      const request = { groupId, memberId: 'y', memberEpoch: 0, subscribedTopicNames: [topic] }
      await s.call('ShareGroupHeartbeat', request, { node: s.target.groupCoordinator })
    },
    actions: [
      async () => fetch(),
      async () => fetch(),
      ...(['own', 'own', 'own', 'own', 'own', 'renews', 'not-acquired'] as const).map(
        (kind) => async () => acknowledge(kind),
      ),
    ],
  }
}
