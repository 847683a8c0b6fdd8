/** A share group on one partition: membership, share sessions, acknowledgements and the group's offsets. */
import { isSuccess, type Message, numberAt, valuesAt } from '../message.ts'
import { type Action, type Script } from '../sequence.ts'
import { type Session } from '../session.ts'
import { adminActions } from './group-requests.ts'
import { learn } from './heartbeat-groups.ts'
import { produceRequest } from './records.ts'

const accept = 1
const release = 2
const reject = 3

export function shareGroupScript(s: Session): Script {
  const groupId = s.name('g')
  const topic = s.name('a')
  const member = { epoch: 0, owned: undefined as unknown }
  const request = (memberEpoch: number): Message => ({
    groupId,
    memberId: 'x',
    memberEpoch,
    subscribedTopicNames: memberEpoch === 0 ? [topic] : null,
  })
  const heartbeat = async (isLeaving: boolean): Promise<void> => {
    const memberEpoch = isLeaving && member.epoch > 0 ? -1 : member.epoch
    learn(
      member,
      await s.send('ShareGroupHeartbeat', request(memberEpoch), s.to('groupCoordinator')),
      undefined,
    )
  }
  return {
    async setup() {
      await s.createTopics([topic], 1)
      const configs = [
        { name: 'share.auto.offset.reset', value: 'earliest' },
        { name: 'share.record.lock.duration.ms', value: '60000' },
      ]
      await s.call('IncrementalAlterConfigs', {
        resources: [{ resourceType: 32, resourceName: groupId, configs }],
      })
      await s.awaitMetadata()
      // Kafka assigns a partition only after it has initialized its state in the background.
      await s.until('an assignment', async () => {
        const response = await s.call('ShareGroupHeartbeat', request(member.epoch), {
          node: s.target.groupCoordinator,
        })
        learn(member, response, undefined)
        return valuesAt(response, 'assignment.topicPartitions').length > 0
      })
      await s.send('ShareGroupHeartbeat', request(member.epoch), {
        node: s.target.groupCoordinator,
        isExact: true,
      })
    },
    actions: [
      ...deliveries(s, groupId, topic),
      async () => heartbeat(false),
      ...adminActions(s, groupId, 'ShareGroupDescribe').slice(0, 4),
    ],
  }
}

/** A share group without members, whose offsets an administrator can change. */
export function shareOffsetsScript(s: Session): Script {
  const groupId = s.name('g')
  const topic = s.name('a')
  const member = { epoch: 0, owned: undefined as unknown }
  const to = (): ReturnType<Session['to']> => s.to('groupCoordinator')
  const alter = async (): Promise<unknown> =>
    s.send(
      'AlterShareGroupOffsets',
      {
        groupId,
        topics: [
          { topicName: topic, partitions: [{ partitionIndex: s.int(2), startOffset: s.int(4) }] },
        ],
      },
      to(),
    )
  const describe = async (): Promise<unknown> =>
    s.send(
      'DescribeShareGroupOffsets',
      { groups: [{ groupId, topics: [{ topicName: topic, partitions: [0, 1] }] }] },
      to(),
    )
  // The member subscribes to a topic that does not exist, so Kafka initializes nothing in the background.
  const heartbeat = async (): Promise<void> => {
    const memberEpoch = member.epoch > 0 && s.chance(0.7) ? -1 : member.epoch
    const subscribedTopicNames = memberEpoch === 0 ? [s.name('absent')] : null
    learn(
      member,
      await s.send(
        'ShareGroupHeartbeat',
        { groupId, memberId: 'x', memberEpoch, subscribedTopicNames },
        to(),
      ),
      undefined,
    )
  }
  return {
    async setup() {
      await s.createTopics([topic], 2)
      await s.send('Produce', produceRequest(s, topic, 0, { recordCount: 3 }), { isExact: true })
    },
    actions: [
      alter,
      alter,
      describe,
      describe,
      heartbeat,
      heartbeat,
      async () =>
        s.send('DeleteShareGroupOffsets', { groupId, topics: [{ topicName: topic }] }, to()),
      ...adminActions(s, groupId, 'ShareGroupDescribe'),
    ],
  }
}

function deliveries(s: Session, groupId: string, topic: string): Action[] {
  let sessionEpoch = 0
  const held: Message[] = []
  const entries = (acknowledgementBatches: readonly Message[]): Message => ({
    groupId,
    memberId: 'x',
    shareSessionEpoch: sessionEpoch,
    topics: [
      { topicId: s.topicId(topic), partitions: [{ partitionIndex: 0, acknowledgementBatches }] },
    ],
  })
  const acknowledgement = (type: number): Message[] =>
    held
      .splice(0, 1)
      .map(({ firstOffset, lastOffset }) => ({ firstOffset, lastOffset, acknowledgeTypes: [type] }))
  const advance = (response: Message): void => {
    if (response['errorCode'] === 0) sessionEpoch++
  }
  // A new record is always there, so that a fetch never waits. Only accepted records are acknowledged with a fetch,
  // because Kafka runs the two parts concurrently.
  const fetch = async (): Promise<void> => {
    await s.send('Produce', produceRequest(s, topic, 0, { recordCount: 1 + s.int(3) }), {
      isExact: true,
    })
    const limits = {
      maxWaitMs: 3000,
      minBytes: 1,
      maxBytes: 1_000_000,
      maxRecords: 500,
      batchSize: 500,
    }
    const request = {
      ...entries(sessionEpoch > 0 && s.chance(0.5) ? acknowledgement(accept) : []),
      ...limits,
    }
    const response = await s.send('ShareFetch', request, {
      isExact: sessionEpoch === 0 || s.chance(0.5),
    })
    advance(response)
    held.push(...valuesAt(response, 'responses.partitions.acquiredRecords'))
  }
  const acknowledge = async (): Promise<void> => {
    if (held.length === 0) return fetch()
    const request = entries(acknowledgement(s.pick([accept, accept, release, reject])))
    const response = await s.send('ShareAcknowledge', request, { isExact: s.chance(0.5) })
    advance(response)
    if (isSuccess(response) && s.chance(0.2))
      advance(
        await s.send(
          'ShareAcknowledge',
          { ...request, shareSessionEpoch: sessionEpoch },
          { input: 'repeated' },
        ),
      )
    if (numberAt(response, 'errorCode') > 0) sessionEpoch = 0
  }
  return [fetch, fetch, fetch, acknowledge, acknowledge, acknowledge]
}
