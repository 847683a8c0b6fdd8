/**
 * Tests the schema registry in a simulated cluster: takeover, the `_schemas` topic, leader failover and schema
 * validation.
 */
import { expect, test } from 'vitest'
import { type Client, serde, topic } from '../../../../src/app/sdk/index.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { startCluster } from '../../client/start-cluster.ts'
import { requestBroker, recordOf, withId } from './fixture.ts'
import { present } from '../../../../src/base/assert.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { epoch, offset as offsetOf } from '../../../../src/base/id.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { withKafkaSource } from '../mirrors/mirror-fixture.ts'

const log = topic('_schemas', { key: serde.string, value: serde.nullable(serde.string) })
const failing = (code: string, message = ''): object => ({
  code,
  message: expect.stringContaining(message) as unknown,
})

/** A record as Karapace writes it. The fields of its key are in a different order than Confluent's. */
function foreign(subject: string, version: number, value: object): { key: string; value: string } {
  const key = JSON.stringify({ subject, version, magic: 1, keytype: 'SCHEMA' })
  return { key, value: JSON.stringify({ subject, version, deleted: false, ...value }) }
}

async function recordsOfLog(
  client: Client,
): Promise<readonly (readonly [string | undefined, string | undefined])[]> {
  const [end] = await client.admin.listOffsets('_schemas', { type: 'latest' })
  const records: (readonly [string | undefined, string | undefined])[] = []
  for await (const { key, value, offset } of client.consumer({ from: 'earliest' }).subscribe(log)) {
    records.push([key, value])
    if (offset + 1 === end?.offset) break
  }
  return records
}

test('after a takeover, another registry’s schemas are served and only the cluster may write _schemas', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic('_schemas', { partitions: 1 })
  await expect(admin.schemas.list()).rejects.toMatchObject(
    failing('SCHEMA_REGISTRY_OFF', 'sluice schema takeover'),
  )
  const producer = client.producer({ compression: 'gzip' })
  await producer.sendMany(log, [
    foreign('orders-value', 1, {
      id: 7,
      schema: '{"fields":[],"name":"Order","type":"record"}',
      metadata: { a: 1 },
    }),
    foreign('a', 1, { id: 8, schema: '"int"' }),
    foreign('b', 1, { id: 8, schema: '"string"' }),
    foreign('loop', 1, {
      id: 9,
      schema: '"Loop"',
      references: [{ name: 'Loop', subject: 'loop', version: 1 }],
    }),
    foreign(':.team:c', 1, { id: 7, schema: '"long"' }),
    { key: '{"keytype":"NOOP","magic":0}', value: undefined },
    {
      key: '{"keytype":"CONFIG","subject":null,"magic":0}',
      value: '{"compatibilityLevel":"FULL"}',
    },
    { key: 'not json', value: 'at all' },
  ])
  await producer.flush()

  expect(await admin.schemas.takeOver()).toMatchObject({
    subjectCount: 4,
    effective: { compatibility: 'FULL' },
    findings: [
      expect.stringContaining('ID 8 is used by different schemas: version 1 of a, version 1 of b'),
      expect.stringContaining('unsupported schema contexts: 1, the first at offset 4'),
      expect.stringContaining('not schema registry records: 1, the first at offset 7'),
    ],
  })
  await expect(producer.send(log, { key: 'k', value: 'v' })).rejects.toMatchObject(
    failing('INVALID_TOPIC_EXCEPTION', 'schema registry only'),
  )
  await expect(admin.schemas.get(8)).rejects.toMatchObject(
    failing('INVALID_SCHEMA', 'used by different schemas'),
  )
  await expect(admin.schemas.get(9)).rejects.toMatchObject(
    failing('INVALID_SCHEMA', 'form a cycle'),
  )
  expect(await admin.schemas.register('other', recordOf())).toMatchObject({ id: 7 })
  expect(await admin.schemas.register('c', { text: '"string"' })).toMatchObject({ id: 1010 })

  await admin.schemas.delete('orders-value', { version: 1 })
  await admin.schemas.delete('orders-value', { version: 1, permanent: true })
  const key = '{"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}'
  const records = await recordsOfLog(client)
  expect(records).toContainEqual([
    '{"keytype":"SCHEMA","subject":"c","version":1,"magic":1}',
    '{"subject":"c","version":1,"id":1010,"schema":"\\"string\\"","deleted":false}',
  ])
  expect(records).toContainEqual([
    key,
    expect.stringMatching(/"metadata":\{"a":1\}.*"deleted":true/),
  ])
  expect(records.slice(-2)).toEqual([
    [foreign('orders-value', 1, {}).key, undefined],
    [key, undefined],
  ])

  await admin.schemas.undoTakeOver()
  await expect(admin.schemas.list()).rejects.toMatchObject(failing('SCHEMA_REGISTRY_OFF'))
  await client.producer().send(log, foreign('d', 1, { id: 1011, schema: '"bytes"' }))
  await admin.schemas.takeOver()
  expect(await admin.schemas.get(1011)).toMatchObject({ text: '"bytes"' })
  expect((await admin.schemas.register('e', { text: '"float"' })).id).toBeGreaterThan(100_000)
})

test('_schemas must have one partition and stay compacted', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic('_schemas', { partitions: 2 })
  await expect(admin.schemas.takeOver()).rejects.toMatchObject(
    failing('INVALID_PARTITIONS', '2 partitions'),
  )
  await admin.deleteTopic('_schemas')
  await admin.schemas.register('a', recordOf())
  const rejected = failing('INVALID_TOPIC_EXCEPTION', 'stores the schemas')
  await expect(admin.deleteTopic('_schemas')).rejects.toMatchObject(rejected)
  await expect(admin.createPartitions('_schemas', 2)).rejects.toMatchObject(rejected)
  const resource = { type: 'topic', name: '_schemas' } as const
  for (const policy of ['delete', 'compact,delete', undefined])
    await expect(admin.alterConfig(resource, { 'cleanup.policy': policy })).rejects.toMatchObject(
      rejected,
    )
  await expect(
    admin.alterConfig(resource, { 'sluice.schema.takeover': undefined }),
  ).rejects.toMatchObject(failing('INVALID_CONFIG'))
})

test.each(Array.from({ length: Number(process.env['SCHEMA_SEEDS'] ?? 2) }, (_, seed) => seed))(
  'a registration is visible on every broker at once, and IDs are stable across failovers: seed %i',
  async (seed) => {
    await using cluster = await startCluster(3, { seed: `schemas ${seed}` })
    await using client = cluster.client()
    const random = seededRandom(seed)
    await client.admin.schemas.configure({ compatibility: 'BACKWARD' })
    const texts = new Map<number, string>()
    for (let round = 0; round < 4; round++) {
      await cluster.waitForIsr('_schemas', 3)
      const leader = await cluster.leaderOf('_schemas')
      const others = [1, 2, 3].filter((id) => id !== leader)
      const registering = Array.from({ length: 6 }, async (_, index) => {
        const [first = 0, second = 0] = index % 2 === 0 ? others : others.toReversed()
        const schema = {
          type: 'AVRO',
          references: [],
          ...recordOf(`f${round}_${index >> 1}`),
        } as const
        const { registered } = await requestBroker(client, first, 'register-schema', {
          subject: 'a',
          schema,
          normalize: false,
        })
        const { id } = registered
        expect(
          (await requestBroker(client, second, 'get-schema', { id, asDescriptors: false })).schema,
        ).toEqual(schema)
        expect(texts.get(id) ?? schema.text).toBe(schema.text)
        texts.set(id, schema.text)
      })
      await cluster.advance(random.below(12))
      const fault = random.below(3)
      if (fault === 0) await cluster.kill(leader)
      else if (fault === 1) cluster.pause(leader)
      else cluster.partition([leader], others)
      await Promise.all(registering)
      if (fault === 0) await cluster.start(leader)
      else if (fault === 1) cluster.resume(leader)
      else cluster.heal()
    }
    const versions = await client.admin.schemas.list({ subject: 'a' })
    expect(versions.map(({ id }) => id)).toEqual(
      [...texts.keys()].sort((one, other) => one - other),
    )
    expect(versions).toHaveLength(12)
  },
)

test('of two concurrent registrations that are incompatible with each other, one is rejected', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { schemas } = client.admin
  await schemas.register('a', recordOf())
  const asText = { text: recordOf('x').text.replace('"int","default":0', '"string","default":""') }
  const both = await Promise.allSettled([
    schemas.register('a', recordOf('x')),
    schemas.register('a', asText),
  ])
  expect(both.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected'])
})

test('a topic with validation accepts tombstones, and its subject’s IDs as soon as they are registered', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic('orders', {
    partitions: 3,
    config: { 'sluice.schema.validation': 'true' },
  })
  await admin.createTopic('keyed', {
    partitions: 1,
    config: { 'sluice.schema.key.validation': 'true' },
  })
  const producer = client.producer({ compression: 'gzip' })
  const send = async (value: Uint8Array | string | undefined, partition = 0): Promise<unknown> =>
    producer.send('orders', { value, partition })
  await expect(send(withId(1))).rejects.toMatchObject(
    failing('INVALID_RECORD', 'schema ID 1 in record 0'),
  )
  const other = await admin.schemas.register('other-value', recordOf('other'))
  for (const partition of [0, 1, 2]) {
    const { id } = await admin.schemas.register('orders-value', recordOf(`f${partition}`))
    await send(withId(id), partition)
  }
  await send(undefined)
  await expect(send(withId(other.id))).rejects.toMatchObject(
    failing('INVALID_RECORD', `schema ID ${other.id} in record 0`),
  )
  await expect(send('plain')).rejects.toMatchObject(
    failing('INVALID_RECORD', 'without a schema ID'),
  )
  await producer.send('keyed', { value: 'plain' })
  await expect(producer.send('keyed', { key: 'k', value: 'plain' })).rejects.toMatchObject(
    failing('INVALID_RECORD', 'keyed-key'),
  )

  const { id } = await admin.schemas.version('orders-value', { version: 1 })
  await admin.schemas.delete('orders-value', { version: 1 })
  await cluster.advance(11_000)
  await expect(send(withId(id))).rejects.toMatchObject(failing('INVALID_RECORD'))
})

test('while the registry has no leader, records with cached IDs are accepted and others wait', async () => {
  await using cluster = await startCluster(3, {
    settings: { 'offsets.topic.replication.factor': 1 },
  })
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic('_schemas', { assignments: [[3]] })
  await admin.createTopic('orders', {
    assignments: [[1]],
    config: { 'sluice.schema.validation': 'true' },
  })
  await admin.schemas.takeOver()
  const producer = client.producer()
  const first = await admin.schemas.register('orders-value', recordOf('a'))
  await producer.send('orders', { value: withId(first.id) })
  const second = await admin.schemas.register('orders-value', recordOf('b'))
  await cluster.kill(3)
  await cluster.advance(11_000)
  await producer.send('orders', { value: withId(first.id) })
  const waiting = producer.send('orders', { value: withId(second.id) })
  await cluster.advance(3000)
  await cluster.start(3)
  expect(await waiting).toMatchObject({ offset: 2 })
})

test('while _schemas is a mirror topic the registry is read-only, and after promotion it accepts writes', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { schemas } = fixture.client.admin
    const write = (id: number): void => {
      const { key, value } = foreign('a', id, { id, schema: recordOf(`f${id}`).text })
      const records = [{ key: utf8(key), value: utf8(value), timestampMs: fixture.wallMs() }]
      fixture
        .log('_schemas')
        .append(encodeBatch({ records, baseOffset: offsetOf(0), leaderEpoch: epoch(0) }))
    }
    write(1)
    await fixture.start()
    await fixture.awaitState('caught-up', '_schemas')
    expect(await schemas.takeOver()).toMatchObject({ schemaCount: 1 })
    write(2)
    await fixture.eventually(async () => (await schemas.list({ subject: 'a' })).length === 2)
    expect(await schemas.register('a', recordOf('f2'))).toMatchObject({ id: 2 })
    await expect(schemas.register('a', recordOf('new'))).rejects.toThrow('sluice mirror promote')
    await expect(fixture.mirrors.restart('_schemas')).rejects.toThrow('takeover --undo')
    // The source's configs are mirrored, except for those that could lose schemas.
    const policy = async () =>
      (await fixture.client.admin.describeConfig({ type: 'topic', name: '_schemas' })).find(
        ({ key }) => key === 'cleanup.policy',
      )?.value
    const source = present(fixture.kafka.topics.get('_schemas'), 'the source')
    const problems = async () => (await fixture.mirrors.describe()).problems.join()
    source.configs = { 'cleanup.policy': 'compact,delete' }
    await fixture.eventually(async () => (await problems()).includes('a cleanup.policy other than'))
    const { logs } = source
    fixture.kafka.addPartition(source)
    await fixture.eventually(async () => (await problems()).includes('more than one partition'))
    logs.pop()
    expect(await policy()).toBe('compact')
    await fixture.mirrors.promote()
    expect(await schemas.register('a', recordOf('new'))).toMatchObject({ version: 3, id: 1003 })
  })
})

test('only an import creates a subject with a space at one end', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { schemas } = client.admin
  const subject = 'pay-value '
  await expect(schemas.register(subject, { text: '"int"' })).rejects.toMatchObject(
    failing('INVALID_SUBJECT', 'start or end with a space'),
  )
  await schemas.configure({ mode: 'IMPORT' }, { subject })
  const schema = { type: 'AVRO', text: '"int"', references: [] } as const
  await requestBroker(client, 1, 'register-schema', { subject, schema, normalize: false, id: 5 })
  await schemas.configure({ mode: 'READWRITE' }, { subject })
  expect(await schemas.register(subject, { text: '"long"' })).toMatchObject({ version: 2 })
})
