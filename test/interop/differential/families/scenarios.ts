/**
 * Fixed sequences for the states and values that the other families avoid, mostly because the two products are known to
 * differ there. Each is a separate sequence, so that no difference ends the comparison of another.
 */
import { nativeCompressor } from '../../../../src/host/compression/codecs.ts'
import { encodeVersioned } from '../../../../src/protocol/kafka/core/versioned.ts'
import { consumerSubscription } from '../../../../src/protocol/kafka/core/schemas/consumer-protocol.ts'
import { defectiveBatch, defects } from '../../../golden/record/batch-defects.ts'
import { type Message, numberAt } from '../message.ts'
import { type Script } from '../sequence.ts'
import { type Session } from '../session.ts'
import { subscribe } from './patterns.ts'
import { produceRequest, timeoutMs } from './records.ts'
import { shareGroupScript } from './share-group.ts'

type Scenario = (s: Session) => Promise<unknown>

const [topicType, groupType] = [2, 32]
const longMax = '9223372036854775807'

const produce =
  (defect: string, codec: 'none' | 'gzip'): Scenario =>
  async (s) => {
    const topic = s.name('a')
    await s.createTopics([topic], 1)
    const options = { codec, compressor: nativeCompressor(), nowMs: s.baseMs }
    const partitionData = [{ index: 0, records: await defectiveBatch(defects[defect], options) }]
    return s.send(
      'Produce',
      { acks: -1, timeoutMs, topicData: [{ ...s.topic(topic), partitionData }] },
      { input: `${codec}:${defect.replaceAll(' ', '-')}` },
    )
  }

/** Sets a config through each of the three APIs that can, and reads `readName` back. */
const readBack =
  (name: string, value: string, readName = name): Scenario =>
  async (s) => {
    const resourceType = name.startsWith('consumer.') ? groupType : topicType
    const resource = { resourceType, resourceName: s.name('a') }
    const input = `${name}=${value}`
    const describe = async (): Promise<unknown> => {
      await s.awaitMetadata()
      const resources = [{ ...resource, configurationKeys: [readName] }]
      return s.send('DescribeConfigs', { resources }, { input })
    }
    const configs = [{ name, value, configOperation: 0 }]
    if (resourceType === topicType) {
      const topics = [{ name: s.name('a'), numPartitions: 1, replicationFactor: 1, configs }]
      await s.send('CreateTopics', { topics, timeoutMs }, { input })
      await s.awaitTopics([s.name('a')])
      await describe()
    }
    for (const api of ['AlterConfigs', 'IncrementalAlterConfigs']) {
      await s.send(api, { resources: [{ ...resource, configs }] }, { input })
      await describe()
      const deletion = [{ ...resource, configs: [{ name, value: null, configOperation: 1 }] }]
      await s.send('IncrementalAlterConfigs', { resources: deletion }, { input })
      await describe()
    }
  }

const matchPattern =
  (input: string, pattern: (s: Session) => string): Scenario =>
  async (s) => {
    await s.createTopics([s.name('always'), s.name('a-1'), s.name('aa'), `__${s.name('a')}`], 1)
    await s.awaitMetadata()
    await subscribe(s, s.name('g'), pattern(s), input)
  }

/** Sends a pattern that matches no topic to both APIs that take one. */
const validatePattern =
  (input: string, pattern: string): Scenario =>
  async (s) => {
    await s.send('ListTransactions', { transactionalIdPattern: pattern }, { input, minVersion: 2 })
    const member = { groupId: s.name('g'), memberId: 'x', memberEpoch: 0, topicPartitions: [] }
    return s.send(
      'ConsumerGroupHeartbeat',
      { ...member, rebalanceTimeoutMs: 120_000, subscribedTopicRegex: pattern },
      { input, minVersion: 1 },
    )
  }

async function withoutTimeout(s: Session): Promise<unknown> {
  const topics = [{ name: s.name('a'), numPartitions: 1, replicationFactor: 1 }]
  const request = { topics, timeoutMs: s.pick([0, -1]), validateOnly: true }
  return s.send('CreateTopics', request, { input: 'no-timeout', maxVersion: 4 })
}

async function tooManyPartitions(s: Session): Promise<unknown> {
  const input = 'too-many-partitions'
  await s.createTopics([s.name('a')], 1)
  const topics = ['a', 'b', 'c'].map((suffix) => ({
    name: s.name(suffix),
    numPartitions: 4000,
    replicationFactor: 1,
  }))
  await s.send('CreateTopics', { topics, timeoutMs }, { input })
  const grown = [{ name: s.name('a'), count: 10_500, assignments: null }]
  // Kafka would create these, and be busy for minutes.
  return s.send('CreatePartitions', { topics: grown, timeoutMs, validateOnly: true }, { input })
}

async function findShareCoordinator(s: Session): Promise<unknown> {
  await shareGroupScript(s).setup()
  const coordinatorKeys = [`${s.name('g')}:${'A'.repeat(21)}Q:0`]
  const options = { input: 'share-coordinator', minVersion: 6 }
  return s.send('FindCoordinator', { keyType: 2, coordinatorKeys }, options)
}

/** A producer that has been replaced tries to recover while its successor has an open transaction. */
async function fencedProducerRecovers(s: Session): Promise<unknown> {
  const [topic, transactionalId] = [s.name('a'), s.name('t')]
  await s.createTopics([topic], 1)
  const init = async (fields: Message, input: string): Promise<Message> => {
    const request = { transactionalId, transactionTimeoutMs: 600_000, ...fields }
    const options = { input, minVersion: 3 }
    const { producerId, producerEpoch } = await s.send('InitProducerId', request, options)
    return { producerId, producerEpoch }
  }
  const [fenced, current] = [await init({}, 'valid'), await init({}, 'valid')]
  const producer = {
    id: numberAt(current, 'producerId'),
    epoch: numberAt(current, 'producerEpoch'),
    baseSequence: 0,
  }
  const batch = { recordCount: 1, producer, transactionalId }
  await s.send('Produce', produceRequest(s, topic, 0, batch), { isExact: true, minVersion: 12 })
  await init(fenced, 'fenced-producer')
  const commit = { transactionalId, ...current, committed: true }
  return s.send('EndTxn', commit, { input: 'after-fenced-init', minVersion: 5 })
}

const acknowledge =
  (firstOffset: number, options: Parameters<Session['send']>[2]): Scenario =>
  async (s) => {
    await shareGroupScript(s).setup()
    await s.send('Produce', produceRequest(s, s.name('a'), 0, { recordCount: 1 }), {
      isExact: true,
    })
    const entries = (shareSessionEpoch: number, acknowledgementBatches: Message[]): Message => ({
      groupId: s.name('g'),
      memberId: 'x',
      shareSessionEpoch,
      topics: [
        { ...s.topic(s.name('a')), partitions: [{ partitionIndex: 0, acknowledgementBatches }] },
      ],
    })
    const limits = { maxWaitMs: 3000, minBytes: 1, maxBytes: 1e6, maxRecords: 500, batchSize: 500 }
    await s.send('ShareFetch', { ...entries(0, []), ...limits }, { isExact: true })
    const accepted = [{ firstOffset, lastOffset: 0, acknowledgeTypes: [1] }]
    return s.send('ShareAcknowledge', entries(1, accepted), options)
  }

async function alterShareOffsetsOfNothing(s: Session): Promise<unknown> {
  return s.send(
    'AlterShareGroupOffsets',
    { groupId: s.name('g'), topics: [] },
    { input: 'topics=empty' },
  )
}

/** Creates a streams group with a join that has these fields, and then looks at the member. */
const joinStreamsGroup =
  (fields: Message): Scenario =>
  async (s) => {
    const [groupId, topic] = [s.name('g'), s.name('a')]
    await s.createTopics([topic], 1)
    const member = { groupId, memberId: 'x', activeTasks: [], standbyTasks: [], warmupTasks: [] }
    const topology = { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: [topic] }] }
    const join = {
      memberEpoch: 0,
      rebalanceTimeoutMs: 120_000,
      topology,
      processId: 'process',
      clientTags: [],
    }
    const exact = { isExact: true }
    const joined = await s.send('StreamsGroupHeartbeat', { ...member, ...join, ...fields }, exact)
    const { memberEpoch, activeTasks } = joined
    await s.send(
      'StreamsGroupHeartbeat',
      { ...member, memberEpoch, activeTasks, rebalanceTimeoutMs: -1 },
      exact,
    )
    return s.send('StreamsGroupDescribe', { groupIds: [groupId] }, exact)
  }

/** The last member of the consumer protocol leaves, and another joins before the classic member has rejoined. */
async function joinDuringDowngrade(s: Session): Promise<unknown> {
  const [groupId, topic] = [s.name('g'), s.name('a')]
  await s.createTopics([topic], 2)
  const member = (memberId: string, memberEpoch: number): Message => ({
    groupId,
    memberId,
    memberEpoch,
    rebalanceTimeoutMs: 120_000,
    subscribedTopicNames: [topic],
    serverAssignor: 'range',
    topicPartitions: [],
  })
  await s.call('ConsumerGroupHeartbeat', member('zzzzx', 0))
  const metadata = encodeVersioned(consumerSubscription, 0, { topics: [topic], userData: null })
  const protocols = [{ name: 'range', metadata }]
  const timeouts = { sessionTimeoutMs: 120_000, rebalanceTimeoutMs: 120_000 }
  const classic = { groupId, memberId: '', protocolType: 'consumer', protocols, ...timeouts }
  await s.call('JoinGroup', classic, { version: 3 })
  await s.call('ConsumerGroupHeartbeat', member('zzzzx', -1))
  const options = { input: 'during-downgrade', isRetried: false }
  return s.send('ConsumerGroupHeartbeat', member('zzzzy', 0), options)
}

/** A new scenario goes last: a seed selects its scenario by position. */
export const scenarios: readonly Scenario[] = [
  produce('noise instead of records', 'gzip'),
  produce('record in the future, hidden by the header', 'gzip'),
  produce('noise instead of records', 'none'),
  produce('offset delta repeated', 'none'),
  produce('record length too high', 'gzip'),
  produce('log append time', 'none'),
  produce('delete horizon', 'none'),
  readBack('retention.ms', longMax),
  readBack('retention.bytes', longMax),
  readBack('flush.messages', '10000'),
  readBack('flush.messages', '0'),
  readBack('max.message.bytes', '100'),
  readBack('max.message.bytes', '2147483647'),
  readBack('consumer.heartbeat.interval.ms', '6000', 'streams.heartbeat.interval.ms'),
  readBack('consumer.session.timeout.ms', '50000', 'streams.session.timeout.ms'),
  matchPattern('reserved-prefix', (s) => `__${s.name('a')}`),
  matchPattern('escaped-range', (s) => s.name(String.raw`a[\.-_]1`)),
  matchPattern('leading-zero', (s) => s.name('a{02}')),
  validatePattern('long-pattern', 'z'.repeat(1001)),
  validatePattern('large-pattern', `(${'yz'.repeat(10)}){1000}`),
  validatePattern('folded-pattern', '(?i)\u0416'),
  validatePattern('stacked-repetition', 'z**'),
  validatePattern('unknown-class', '[[:nope:]]'),
  withoutTimeout,
  tooManyPartitions,
  findShareCoordinator,
  fencedProducerRecovers,
  acknowledge(0, { input: 'another-connection', lane: 'other' }),
  joinDuringDowngrade,
  acknowledge(-1, { input: 'topics.partitions.acknowledgementBatches.firstOffset=negative' }),
  alterShareOffsetsOfNothing,
  joinStreamsGroup({ shutdownApplication: true }),
  joinStreamsGroup({ processId: null }),
]

export function scenariosScript(s: Session): Script {
  return {
    setup: async () => Promise.resolve(),
    actions: [async () => scenarios[s.seed % scenarios.length](s)],
  }
}

/** Needs a cluster that creates topics automatically. */
export function autoCreationScript(s: Session): Script {
  let count = 0
  const create = async (): Promise<void> => {
    const name = s.name(`a${++count}`)
    const request = { topics: [{ name }], allowAutoTopicCreation: true }
    await s.send('Metadata', request, { input: 'auto-creation' })
    await s.until('the topic', async () => {
      const [topic] = await s.awaitTopics([name])
      return topic['errorCode'] === 0
    })
    await s.send('Metadata', request, { input: 'valid' })
  }
  return { setup: async () => Promise.resolve(), actions: [create] }
}
