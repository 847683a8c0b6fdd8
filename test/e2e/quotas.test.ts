/** Client quotas on a running broker, over gRPC and the Kafka protocol. */
import { once } from 'node:events'
import { Admin } from '@platformatic/kafka'
import { Kafka, logLevel } from 'kafkajs'
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import {
  apiVersionsApi,
  describeClusterApi,
} from '../../src/protocol/kafka/core/schemas/cluster.ts'
import { incrementalAlterConfigsApi } from '../../src/protocol/kafka/core/schemas/configs.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { TestKafkaClient } from '../unit/protocol/kafka/test-kafka-client.ts'

const bytesPerSecond = 200_000
const value = Buffer.alloc(50_000, 'x')
/** Three seconds' worth of records, of which the first second is not throttled. */
const recordCount = 12

test('a client over its quota is throttled, over gRPC and over the Kafka protocol', async () => {
  await using running = await startTemporaryCluster({ nodeCount: 1 })
  const { bootstrap } = running
  const cli = async (...args: string[]): Promise<string> =>
    (await sluice([...args, '--bootstrap', bootstrap])).stdout
  await cli('topic', 'create', 't', '--partitions', '1')
  await cli('config', 'set', 'client', 'slow', `producer_byte_rate=${bytesPerSecond}`)
  expect(await cli('config', 'get', 'clients')).toMatch(/slow +producer_byte_rate +200000/)

  const overGrpc = async (): Promise<number> => {
    await using client = new Client({ bootstrap, clientId: 'slow' })
    await using producer = client.producer({ compression: 'none' })
    await producer.send('t', { value: Buffer.from('first') })
    const startMs = performance.now()
    for (let sent = 0; sent < recordCount; sent++) await producer.send('t', { value })
    return performance.now() - startMs
  }
  const overKafka = async (): Promise<number> => {
    const kafka = new Kafka({ brokers: [bootstrap], clientId: 'slow', logLevel: logLevel.NOTHING })
    const producer = kafka.producer()
    await producer.connect()
    const startMs = performance.now()
    for (let sent = 0; sent < recordCount; sent++)
      await producer.send({ topic: 't', messages: [{ value }] })
    const elapsedMs = performance.now() - startMs
    await producer.disconnect()
    return elapsedMs
  }
  expect(await overGrpc()).toBeGreaterThan(1700)
  expect(await overKafka()).toBeGreaterThan(1700)
})

test(
  'the SDK, a Kafka client and the CLI see the same user and IP quotas',
  { tags: 'release' },
  async () => {
    await using running = await startTemporaryCluster({ nodeCount: 1 })
    const { bootstrap } = running
    const cli = async (...args: string[]): Promise<string> => {
      const result = await sluice([...args, '--bootstrap', bootstrap])
      expect(result).toMatchObject({ status: 0 })
      return result.stdout
    }
    const set = ['quota', 'set']
    await cli(...set, 'user', 'ann', 'client', 'reports', 'consumer_byte_rate=4194304')
    await cli(...set, 'users', 'request_percentage=12.5')
    await cli(...set, 'ip', '10.0.0.1', 'connection_creation_rate=5')
    const wrong = await sluice([
      ...set,
      'ip',
      'x',
      'producer_byte_rate=1',
      '--bootstrap',
      bootstrap,
    ])
    expect(wrong.stderr).toContain('"x" is not an IP address')

    await using client = new Client({ bootstrap })
    await client.admin.quotas.set({ clientId: 'billing' }, { producer_byte_rate: 1000 })
    const expected = [
      { clientId: 'billing', quotas: { producer_byte_rate: 1000 } },
      { ip: '10.0.0.1', quotas: { connection_creation_rate: 5 } },
      { user: '', quotas: { request_percentage: 12.5 } },
      { user: 'ann', clientId: 'reports', quotas: { consumer_byte_rate: 4_194_304 } },
    ]
    const byText = (one: object, other: object): number =>
      JSON.stringify(one) < JSON.stringify(other) ? -1 : 1
    expect((await client.admin.quotas.list()).toSorted(byText)).toEqual(expected)
    expect([...(await client.admin.describeClientQuotas()).keys()]).toEqual(['billing'])
    const listed = JSON.parse(await cli('quota', 'list', 'user', 'ann', '--json')) as unknown
    expect(listed).toEqual([expected[3]])
    expect(await cli('metadata', 'tree')).toContain('ann/client/reports')

    const admin = new Admin({ clientId: 'admin', bootstrapBrokers: [bootstrap] })
    const ofUsers = async (strict: boolean): Promise<readonly unknown[]> => {
      const components = [{ entityType: 'user', matchType: 2, match: null }] as const
      return admin.describeClientQuotas({ components: [...components], strict })
    }
    expect(await ofUsers(false)).toHaveLength(2)
    expect(await ofUsers(true)).toMatchObject([
      {
        entity: [{ entityType: 'user', entityName: null }],
        values: [{ key: 'request_percentage', value: 12.5 }],
      },
    ])
    const entities = [{ entityType: 'user', entityName: 'ann' }] as const
    const ops = [{ key: 'controller_mutation_rate', value: 2, remove: false }] as const
    for (const validateOnly of [true, false]) {
      await admin.alterClientQuotas({
        entries: [{ entities: [...entities], ops: [...ops] }],
        validateOnly,
      })
      const found = await client.admin.quotas.list()
      expect(found).toHaveLength(validateOnly ? 4 : 5)
    }
    await admin.close()
    await cli('quota', 'unset', 'user', 'ann', 'controller_mutation_rate')
    expect(await client.admin.quotas.list()).toHaveLength(4)
  },
)

test(
  'controller_mutation_rate throttles topic creation until the quota is removed',
  { tags: 'release' },
  async () => {
    await using running = await startTemporaryCluster({ nodeCount: 1 })
    const { bootstrap } = running
    await using client = new Client({ bootstrap })
    await client.admin.quotas.set({ user: 'ANONYMOUS' }, { controller_mutation_rate: 2 })
    const admin = new Admin({ clientId: 'admin', bootstrapBrokers: [bootstrap], retries: 0 })
    const create = async (topic: string): Promise<unknown> =>
      admin.createTopics({ topics: [topic], partitions: 30, replicas: 1 })
    await create('first')
    await expect(create('second')).rejects.toThrow()
    await admin.close()
    const rejected = client.admin.createTopic('third', { partitions: 1, timeoutMs: 1000 })
    await expect(rejected).rejects.toMatchObject({ code: 'THROTTLED' })
    await client.admin.quotas.set({ user: 'ANONYMOUS' }, { controller_mutation_rate: undefined })
    await client.admin.createTopic('third', { partitions: 1 })
    expect((await client.admin.listTopics()).map(({ name }) => name)).toEqual(['first', 'third'])
  },
)

test(
  'max.connections.per.ip closes new connections until others close, and a controller can raise a limit of 0',
  { tags: 'release' },
  async () => {
    await using running = await startTemporaryCluster({ nodeCount: 1 })
    const { bootstrap } = running
    const set = ['config', 'set', 'cluster', 'max.connections.per.ip=8', '--bootstrap', bootstrap]
    expect(await sluice(set)).toMatchObject({
      status: 0,
      stderr: expect.not.stringContaining('ignored') as unknown,
    })
    await using open = new AsyncDisposableStack()
    const isServed = async (stack: AsyncDisposableStack): Promise<boolean> => {
      const client = stack.use(await TestKafkaClient.connect(Number(bootstrap.split(':')[1])))
      client.send(apiVersionsApi, 0, 1, {})
      const closed = once(client.socket, 'close').catch(() => undefined)
      return (await Promise.race([client.frame(), closed])) instanceof Uint8Array
    }
    await expect.poll(async () => isServed(open), { timeout: 30_000 }).toBe(false)
    await open.disposeAsync()
    await using client = new Client({ bootstrap })
    expect(await client.admin.listTopics()).toEqual([])

    // The controller's listener has no limit, so a tool with --bootstrap-controller can undo one that locks clients out.
    const [voter] = (await client.admin.describeQuorum()).voters
    const { host, port = 0 } = voter?.endpoint ?? {}
    await using tool = await TestKafkaClient.connect(port)
    const describe = async (endpointType: number): Promise<unknown> => {
      const flags = { includeClusterAuthorizedOperations: false, includeFencedBrokers: false }
      tool.send(describeClusterApi, 2, 1, { ...flags, endpointType })
      return tool.read(describeClusterApi, 2)
    }
    expect(await describe(2)).toMatchObject({
      controllerId: 1,
      brokers: [{ brokerId: 1, host, port }],
    })
    expect(await describe(1)).toMatchObject({ errorCode: 114 })
    const limitTo = async (value: string): Promise<boolean> => {
      const configs = [{ name: 'max.connections', configOperation: 0, value }]
      const resources = [{ resourceType: 4, resourceName: '', configs }]
      tool.send(incrementalAlterConfigsApi, 1, 2, { resources, validateOnly: false })
      expect(await tool.read(incrementalAlterConfigsApi, 1)).toMatchObject({
        responses: [{ errorCode: 0 }],
      })
      await using probe = new AsyncDisposableStack()
      return await isServed(probe)
    }
    await expect.poll(async () => limitTo('0'), { timeout: 30_000 }).toBe(false)
    await expect.poll(async () => limitTo('1000'), { timeout: 30_000 }).toBe(true)
  },
)
