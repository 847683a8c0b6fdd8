/** Tests how the registry starts without an enabling step, and when it leaves `_schemas` to another registry. */
import { expect, test } from 'vitest'
import { type Client, serde } from '../../../../src/app/sdk/index.ts'
import { originsKey } from '../../../../src/config/record-origins.ts'
import { startCluster } from '../../client/start-cluster.ts'
import { withKafkaSource } from '../mirrors/mirror-fixture.ts'
import { recordOf, requestBroker } from './fixture.ts'

const off = { code: 'SCHEMA_REGISTRY_OFF' }
const compacted = { partitions: 1, config: { 'cleanup.policy': 'compact' } }
const noop = { key: '{"keytype":"NOOP","magic":0}', value: undefined }

async function hasTopic({ admin }: Pick<Client, 'admin'>): Promise<boolean> {
  return (await admin.listTopics({ internal: true })).some(({ name }) => name === '_schemas')
}

test('a new cluster writes and reads records with a schema, and then protects _schemas', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  const orders = client.topic('orders', { value: serde.avro('string') })
  await client.admin.createTopic(orders)
  await client.producer().send(orders, { value: 'first' })
  const records = cluster
    .client()
    .consumer({ from: 'earliest' })
    .subscribe(orders, { until: 'end' })
  expect(await Array.fromAsync(records, ({ value }) => value)).toEqual(['first'])
  expect(await client.admin.schemas.list()).toMatchObject([{ subject: 'orders-value', id: 1 }])
  await cluster.waitForIsr('_schemas', 3)
  await expect(client.producer().send('_schemas', noop)).rejects.toThrow('takeover --undo')
})

test('reads and rejected changes create nothing, so another registry can start later', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { schemas } = client.admin
  expect(await schemas.list()).toEqual([])
  expect(await schemas.describe()).toMatchObject({ effective: { compatibility: 'BACKWARD' } })
  expect(await schemas.check('a', recordOf())).toMatchObject({ problems: [] })
  await expect(schemas.get(1)).rejects.toMatchObject({ code: 'SCHEMA_NOT_FOUND' })
  await expect(schemas.delete('a')).rejects.toMatchObject({ code: 'SUBJECT_NOT_FOUND' })
  await expect(schemas.register('a', { text: '{' })).rejects.toMatchObject({
    code: 'INVALID_SCHEMA',
  })
  expect(await hasTopic(client)).toBe(false)

  await client.admin.createTopic('_schemas', compacted)
  await expect(schemas.register('a', recordOf())).rejects.toMatchObject(off)
  await expect(schemas.configure({ compatibility: 'FULL' })).rejects.toMatchObject(off)
  await expect(schemas.list()).rejects.toMatchObject(off)
  expect(await client.producer().send('_schemas', noop)).toMatchObject({ offset: 0 })
})

test('a setting is a first change too', async () => {
  await using cluster = await startCluster(1)
  const { schemas } = cluster.client().admin
  await schemas.configure({ compatibility: 'FULL' })
  expect(await schemas.describe()).toMatchObject({ configured: { compatibility: 'FULL' } })
})

test('first registrations through all brokers at once share one registry', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await client.admin.listTopics()
  const ids = await Promise.all(
    [1, 2, 3].map(async (broker) => {
      const schema = { type: 'AVRO', references: [], ...recordOf(`f${broker}`) } as const
      const request = { subject: `s${broker}`, schema, normalize: false }
      const { id } = (await requestBroker(client, broker, 'register-schema', request)).registered
      const read = { id, asDescriptors: false }
      expect(await requestBroker(client, (broker % 3) + 1, 'get-schema', read)).toMatchObject({
        schema,
      })
      return id
    }),
  )
  expect(ids.toSorted((one, other) => one - other)).toEqual([1, 2, 3])
})

test('of this registry and another one that start together, exactly one gets _schemas', async () => {
  const winners = new Set<string>()
  for (const delayMs of [0, 1, 2, 3, 4, 6, 8, 12, 500]) {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    await client.admin.listTopics()
    const [own, other] = await Promise.allSettled([
      client.admin.schemas.register('a', recordOf()),
      cluster.advance(delayMs).then(async () => client.admin.createTopic('_schemas', compacted)),
    ])
    expect([own.status, other.status].toSorted()).toEqual(['fulfilled', 'rejected'])
    const [sent] = await Promise.allSettled([client.producer().send('_schemas', noop)])
    expect(sent.status).toBe(other.status)
    winners.add(own.status)
  }
  expect(winners.size).toBe(2)
})

test('undoing the takeover of an unused registry reserves _schemas for another one', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.schemas.undoTakeOver()
  await expect(client.admin.schemas.register('a', recordOf())).rejects.toMatchObject(off)
  expect(await client.producer().send('_schemas', noop)).toMatchObject({ offset: 0 })
})

test('beside a mirror, the registry leaves _schemas to the source, which may create it later', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { schemas } = fixture.client.admin
    fixture.log('orders')
    await fixture.start()
    await expect(schemas.register('a', recordOf())).rejects.toThrow('mirrored or restored')
    await expect(schemas.get(1)).rejects.toMatchObject(off)
    await schemas.undoTakeOver()
    expect(await hasTopic(fixture.client)).toBe(false)
    fixture.log('_schemas')
    await fixture.eventually(async () => hasTopic(fixture.client))
    await fixture.awaitState('caught-up', '_schemas')
    expect((await fixture.mirrors.describe()).problems).toEqual([])
  })
})

test('an undo before the upgrade keeps the registry off after it', async () => {
  await using cluster = await startCluster(1)
  const { admin } = cluster.client()
  await admin.updateFeatures({ 'metadata.version': 9 }, { mayLower: true })
  await admin.schemas.undoTakeOver()
  await admin.updateFeatures({ 'metadata.version': 10 })
  await expect(admin.schemas.register('a', recordOf())).rejects.toMatchObject(off)
})

test('a promoted topic without origins keeps the registry off, and an undo outlasts the topic', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { admin } = fixture.client
    fixture.log('orders')
    await fixture.start()
    await fixture.awaitState('caught-up')
    await fixture.mirrors.promote()
    await fixture.mirrors.stop()
    const { configs } = fixture.brokers.node(1).node?.internals().metadata.current() ?? {}
    expect(configs?.get('topic/orders') ?? {}).not.toHaveProperty([originsKey])
    await expect(admin.schemas.register('a', recordOf())).rejects.toThrow('mirrored or restored')

    await admin.schemas.undoTakeOver()
    await admin.deleteTopic('orders')
    await fixture.mirrors.stop()
    await expect(admin.schemas.register('a', recordOf())).rejects.toMatchObject(off)
  })
})

test.each(['orders', '.*'])(
  'a mirror of %s is rejected if both clusters have schemas, and starts after the advised steps',
  async (topics) => {
    await withKafkaSource(1, async (fixture) => {
      const { admin } = fixture.client
      await admin.schemas.register('a', recordOf())
      fixture.log('orders')
      fixture.log('_schemas')
      await expect(fixture.start({ topics })).rejects.toThrow(
        'To allow the deletion, run: sluice schema takeover --undo',
      )
      expect(await fixture.mirrors.list()).toEqual([])
      await admin.schemas.undoTakeOver()
      await admin.deleteTopic('_schemas')
      expect((await fixture.start({ topics })).topics).toContain('orders')
    })
  },
)

test('a mirror starts beside local schemas if it excludes _schemas, and can then be changed', async () => {
  await withKafkaSource(1, async (fixture) => {
    await fixture.client.admin.schemas.register('a', recordOf())
    fixture.log('orders')
    fixture.log('_schemas')
    expect(await fixture.start({ except: '_schemas' })).toMatchObject({ topics: ['orders'] })
    expect(await fixture.start({ topics: 'orders' })).toMatchObject({ topics: ['orders'] })
    await expect(fixture.start()).rejects.toThrow('takeover --undo')
  })
})
