/**
 * Runs third-party Kafka clients against a real cluster, and checks that other clients can read what each one writes.
 * The JavaScript clients always run. Clients that need an installed program are skipped without it, and
 * `npm run interop` adds the slow ones.
 */
import { Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'
import kafkajs, {
  CompressionTypes,
  type Consumer as KafkaJsConsumer,
  Kafka,
  logLevel,
  PartitionAssigners,
  Partitioners,
} from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client, serde } from '../../src/app/sdk/index.ts'
import { waitForMetadata, waitForTopic } from '../processes/wait-for-metadata.ts'
import { sluice } from '../processes/command.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'
import { isInstalled, outputOf } from './external-programs.ts'
import { sample } from '../sample.ts'

const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
const isFullRun = process.env['INTEROP'] === 'all'
const hasKcat = isInstalled('kcat', '-V')
const python = ['python3', '/usr/bin/python3'].find((path) =>
  isInstalled(path, '-c', 'import confluent_kafka'),
)

let running: TemporaryCluster
let observer: Client

beforeAll(async () => {
  running = await startTemporaryCluster({
    set: [longFetchTimeout, 'group.initial.rebalance.delay.ms=0'],
  })
  observer = new Client({ bootstrap: running.bootstrap })
})

afterAll(async () => {
  await observer.close()
  await running[Symbol.asyncDispose]()
})

async function cli(args: readonly string[], input = ''): Promise<string> {
  const result = await sluice([...args, '--bootstrap', running.bootstrap], { input })
  expect(result).toMatchObject({ status: 0 })
  return result.stdout
}

async function create(topic: string): Promise<void> {
  await cli(['topic', 'create', topic, '--partitions', '3'])
  await waitForTopic(observer, topic)
}

/** Returns the sorted values of a topic, read with `sluice consume`. */
async function valuesIn(topic: string): Promise<readonly string[]> {
  const text = await cli(['consume', topic, '--from', 'beginning', '--until', 'end'])
  return text.trim().split('\n').sort()
}

/** Returns the sorted values of a topic, read with kcat. */
async function valuesFromKcat(topic: string): Promise<readonly string[]> {
  const text = await outputOf('kcat', ['-b', running.bootstrap, '-C', '-t', topic, '-e', '-q'])
  return text.trim().split('\n').sort()
}

test('KafkaJS creates a topic, produces to it, describes it and deletes it', async () => {
  const client = kafkaJs()
  const admin = client.admin()
  const producer = client.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await Promise.all([admin.connect(), producer.connect()])
  const configEntries = [
    { name: 'retention.ms', value: '1234567' },
    { name: 'flush.messages', value: '1' }, // maps to flush=ack
  ]
  await admin.createTopics({ topics: [{ topic: 'from-kafkajs', numPartitions: 2, configEntries }] })
  await waitForTopic(observer, 'from-kafkajs')
  for (const compression of [CompressionTypes.None, CompressionTypes.GZIP]) {
    const messages = [{ key: 'k', value: `codec ${compression}`, headers: { trace: 'abc' } }]
    await producer.send({ topic: 'from-kafkajs', compression, messages })
  }
  expect(await valuesIn('from-kafkajs')).toEqual(['codec 0', 'codec 1'])
  const ends = await admin.fetchTopicOffsets('from-kafkajs')
  expect(ends.map(({ high }) => Number(high)).sort()).toEqual([0, 2])
  const configNames = configEntries.map(({ name }) => name)
  const { resources } = await admin.describeConfigs({
    includeSynonyms: false,
    resources: [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: 'from-kafkajs', configNames }],
  })
  const described = resources[0]?.configEntries.map(({ configName, configValue }) => ({
    name: configName,
    value: configValue,
  }))
  expect(described).toEqual(expect.arrayContaining(configEntries))
  await admin.deleteTopics({ topics: ['from-kafkajs'] })
  await waitForMetadata(observer)
  expect(await admin.listTopics()).not.toContain('from-kafkajs')
  await Promise.all([admin.disconnect(), producer.disconnect()])
})

test('KafkaJS transactions commit consumer offsets, and an aborted transaction has no effect', async () => {
  await create('paid-by-kafkajs')
  const of = { topic: 'paid-by-kafkajs', partition: 0 }
  const producer = kafkaJs().producer({
    transactionalId: 'kafkajs',
    idempotent: true,
    maxInFlightRequests: 1,
    createPartitioner: Partitioners.DefaultPartitioner,
  })
  const admin = kafkaJs().admin()
  await Promise.all([producer.connect(), admin.connect()])
  for (const value of ['first', 'lost', 'second']) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: of.topic, messages: [{ value }] })
    const offset = value === 'second' ? '2' : '1'
    const topics = [{ topic: of.topic, partitions: [{ partition: 0, offset }] }]
    await transaction.sendOffsets({ consumerGroupId: 'payers', topics })
    await (value === 'lost' ? transaction.abort() : transaction.commit())
  }
  // A commit is acknowledged before its transaction markers are written.
  const polling = { timeout: 60_000 }
  await expect.poll(async () => valuesIn(of.topic), polling).toEqual(['first', 'second'])
  await expect
    .poll(async () => admin.fetchOffsets({ groupId: 'payers', topics: [of.topic] }), polling)
    .toMatchObject([
      {
        partitions: expect.arrayContaining([
          { partition: 0, offset: '2', metadata: null },
        ]) as unknown,
      },
    ])
  await Promise.all([producer.disconnect(), admin.disconnect()])
})

/** Produces the values `v0`, `v1`, … across the partitions of a topic. */
async function fill(topic: string, count: number): Promise<void> {
  await using client = new Client({ bootstrap: running.bootstrap })
  await using producer = client.producer()
  const to = client.topic(topic, { key: serde.string, value: serde.string })
  const records = Array.from({ length: count }, (_, i) => ({ key: `k${i}`, value: `v${i}` }))
  await Promise.all(records.map(async (record) => producer.send(to, record)))
}

function kafkaJs(): Kafka {
  const brokers = running.bootstrap.split(',')
  return new Kafka({ clientId: 'interop', brokers, logLevel: logLevel.NOTHING })
}

/** Runs a KafkaJS consumer until it has read `count` records, and returns their sorted values. */
async function readWith(consumer: KafkaJsConsumer, count: number): Promise<readonly string[]> {
  const values: string[] = []
  await new Promise<void>((resolve, reject) => {
    consumer.on('consumer.crash', ({ payload }) => {
      reject(payload.error)
    })
    const eachMessage = async ({
      message,
    }: {
      message: { value: Buffer | null }
    }): Promise<void> => {
      if (values.push(String(message.value)) === count) resolve()
      return Promise.resolve()
    }
    consumer.run({ eachMessage }).catch(reject)
  })
  return values.sort()
}

test('a KafkaJS group commits its offsets, and can be reset and deleted', async () => {
  await create('group-kafkajs')
  await fill('group-kafkajs', 6)
  const of = { groupId: 'kafkajs', topic: 'group-kafkajs' }
  const admin = kafkaJs().admin()
  await admin.connect()
  const committed = async (): Promise<number> => {
    const [topic] = await admin.fetchOffsets({ groupId: of.groupId, topics: [of.topic] })
    return (topic?.partitions ?? []).reduce((sum, { offset }) => sum + Number(offset), 0)
  }
  const consumer = kafkaJs().consumer({ groupId: of.groupId })
  await consumer.subscribe({ topic: of.topic, fromBeginning: true })
  const all = ['v0', 'v1', 'v2', 'v3', 'v4', 'v5']
  expect(await readWith(consumer, 6)).toEqual(all)
  const { groups } = await admin.describeGroups([of.groupId])
  expect(groups).toMatchObject([{ state: 'Stable', protocol: 'RoundRobinAssigner' }])
  await consumer.disconnect()
  expect(await committed()).toBe(6)
  await admin.resetOffsets({ ...of, earliest: true })
  expect(await committed()).toBe(-6) // -2 (earliest) for each partition, stored as is, as in Kafka
  const again = kafkaJs().consumer({ groupId: of.groupId })
  await again.subscribe({ topic: of.topic, fromBeginning: true })
  expect(await readWith(again, 6)).toEqual(all)
  await again.disconnect()
  await admin.deleteGroups([of.groupId])
  expect((await admin.listGroups()).groups.map(({ groupId }) => groupId)).not.toContain(of.groupId)
  await admin.disconnect()
})

test.each(sample(['classic', 'consumer'] as const))(
  'a %s group of @platformatic/kafka resumes from its committed offsets',
  async (groupProtocol) => {
    const topic = `group-platformatic-${groupProtocol}`
    await create(topic)
    const readNext = async (count: number): Promise<readonly string[]> => {
      const consumer = platformatic(topic, groupProtocol)
      const stream = await consumer.consume({
        topics: [topic],
        mode: 'committed',
        fallbackMode: 'earliest',
      })
      const values: string[] = []
      for await (const message of stream) {
        await message.commit()
        if (values.push(message.value) === count) break
      }
      await consumer.close(true)
      return values.sort()
    }
    await fill(topic, 3)
    expect(await readNext(3)).toEqual(['v0', 'v1', 'v2'])
    await fill(topic, 2)
    expect(await readNext(2)).toEqual(['v0', 'v1'])
  },
)

function platformatic(
  groupId: string,
  groupProtocol: 'classic' | 'consumer',
): Consumer<string, string, string, string> {
  const bootstrapBrokers = running.bootstrap.split(',')
  const deserializers = stringDeserializers
  const options = { clientId: 'interop', bootstrapBrokers, deserializers, autocommit: false }
  return new Consumer({ ...options, groupId, groupProtocol })
}

test(
  'KafkaJS and @platformatic/kafka share the partitions of a topic in one group',
  { tags: 'release' },
  async () => {
    await create('group-mixed')
    const other = platformatic('mixed', 'classic')
    const stream = await other.consume({ topics: ['group-mixed'], mode: 'earliest' })
    const consumer = kafkaJs().consumer({
      groupId: 'mixed',
      // All members must use the same assignor name.
      partitionAssigners: [
        (config) => ({ ...PartitionAssigners.roundRobin(config), name: 'roundrobin' }),
      ],
    })
    await consumer.subscribe({ topic: 'group-mixed', fromBeginning: true })
    const joined = new Promise<readonly number[]>((resolve) => {
      consumer.on('consumer.group_join', ({ payload }) => {
        resolve(payload.memberAssignment['group-mixed'] ?? [])
      })
    })
    await consumer.run({ eachMessage: async () => Promise.resolve() })
    const mine = await joined
    await expect
      .poll(() => [...mine, ...(other.assignments?.[0]?.partitions ?? [])].sort(), {
        timeout: 20_000,
      })
      .toEqual([0, 1, 2])
    expect(mine.length).toBeGreaterThan(0)
    expect(mine.length).toBeLessThan(3)
    await Promise.all([stream.close(), consumer.disconnect()])
    await other.close(true)
  },
)

test('@platformatic/kafka produces with every codec, and Sluice’s client reads it', async () => {
  await create('from-platformatic')
  const producer = new Producer({
    clientId: 'interop',
    bootstrapBrokers: running.bootstrap.split(','),
    serializers: stringSerializers,
  })
  for (const codec of codecs) {
    const messages = [{ topic: 'from-platformatic', key: codec, value: `codec ${codec}` }]
    await producer.send({ messages, compression: codec })
  }
  await producer.close()
  expect(await valuesIn('from-platformatic')).toEqual(
    codecs.map((codec) => `codec ${codec}`).sort(),
  )
})

test.skipIf(!hasKcat)(
  'kcat and Sluice’s client read each other’s records in every codec (skipped without: apt-get install kcat)',
  async () => {
    await create('from-sluice')
    await create('from-kcat')
    const values = codecs.map((codec) => `codec ${codec}`)
    await using client = new Client({ bootstrap: running.bootstrap })
    for (const codec of codecs) {
      await using producer = client.producer({ compression: codec })
      await producer.send(client.topic('from-sluice', { value: serde.string }), {
        value: `codec ${codec}`,
      })
      const args = ['-b', running.bootstrap, '-P', '-t', 'from-kcat', '-z', codec]
      await outputOf('kcat', args, { input: `codec ${codec}\n` })
    }
    expect(await valuesFromKcat('from-sluice')).toEqual(values.toSorted())
    expect(await valuesIn('from-kcat')).toEqual(values.toSorted())
  },
)

const pythonProgram = `
import sys
from confluent_kafka import Producer, Consumer, TopicPartition
to = {'bootstrap.servers': sys.argv[1]}
producer = Producer({**to, 'enable.idempotence': True, 'compression.type': 'lz4'})
for i in range(500): producer.produce(sys.argv[2], key=str(i), value='python %d' % i)
assert producer.flush(20) == 0
consumer = Consumer({**to, 'group.id': 'interop', 'enable.auto.commit': False})
consumer.assign([TopicPartition(sys.argv[2], i, 0) for i in range(3)])
for _ in range(500):
  message = consumer.poll(20)
  assert message is not None and message.error() is None, message and message.error()
`

test.skipIf(python === undefined)(
  'confluent-kafka for Python produces idempotently and consumes (skipped without: apt-get install python3-confluent-kafka)',
  async () => {
    await create('from-python')
    await outputOf(python ?? '', ['-c', pythonProgram, running.bootstrap, 'from-python'])
    expect(await valuesIn('from-python')).toHaveLength(500)
  },
)

test.skipIf(!isFullRun || !isInstalled('go', 'version'))(
  'franz-go produces and consumes (only in `npm run interop`; skipped without Go)',
  async () => {
    await create('from-go')
    const cwd = new URL('franz-go', import.meta.url).pathname
    const args = ['run', '.', running.bootstrap, 'from-go']
    const printed = await outputOf('go', args, { cwd, limitMs: 300_000 })
    expect(printed.trim().split('\n')).toHaveLength(100)
    expect(await valuesIn('from-go')).toHaveLength(100)
  },
)
