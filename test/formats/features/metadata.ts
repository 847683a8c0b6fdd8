/** The contents of the metadata log and its snapshots, and the schema registry. */
import assert from 'node:assert/strict'
import { openKafkaSource } from '../../processes/kafka-source.ts'
import {
  collect,
  type Context,
  type Feature,
  fillTopic,
  valuesOf,
  waitUntil,
  writtenAtMs,
} from '../feature.ts'

export const featureLevel: Feature = {
  name: 'feature level',
  level: 1,
  isBackedUp: false,
  async check({ client, level }) {
    assert.partialDeepStrictEqual(await client.admin.describeFeatures(), [
      // The first start raises a lower level to 9, and no further, so that 0.5.0 can still run the cluster.
      { name: 'metadata.version', level: Math.max(level, 9) },
    ])
  },
}

const altered = { type: 'topic', name: 'altered' } as const

export const topics: Feature = {
  name: 'altered and recreated topics',
  level: 1,
  isBackedUp: true,
  async write(context) {
    const { admin } = context.client
    await fillTopic(context, 'altered', ['deleted'])
    await admin.deleteTopic('altered')
    await admin.createTopic('altered', { partitions: 2 })
    await admin.createPartitions('altered', 3)
    await admin.alterConfig(altered, { 'max.message.bytes': '123456' })
  },
  async check(context) {
    const { admin } = context.client
    assert.equal((await admin.describeTopic('altered')).partitions.length, 3)
    assert.partialDeepStrictEqual(await admin.describeConfig(altered), [
      { key: 'max.message.bytes', value: '123456' },
    ])
    assert.deepEqual(await valuesOf(context, 'altered'), [])
  },
}

const acl = {
  principal: 'User:ann',
  host: '*',
  patternType: 'literal',
  permission: 'allow',
} as const
const acls = [
  { ...acl, resourceType: 'topic', name: 'alt', patternType: 'prefixed', operation: 'read' },
  { ...acl, resourceType: 'group', name: 'readers', operation: 'delete', permission: 'deny' },
  { ...acl, resourceType: 'transactional-id', name: 'bank', operation: 'write', host: '127.0.0.1' },
] as const

export const security: Feature = {
  name: 'users and ACLs',
  level: 3,
  isBackedUp: true,
  async write({ client: { admin } }) {
    await admin.users.set('ann', 'password of ann')
    await admin.acls.add(acls)
  },
  async check({ client, sdk, saslAddress }) {
    assert.deepEqual(new Set(await client.admin.acls.list()), new Set(acls))
    const sasl = { username: 'ann', password: 'password of ann' }
    await using ann = new sdk.Client({ bootstrap: saslAddress, sasl })
    assert.deepEqual(
      (await ann.admin.listTopics()).map(({ name }) => name),
      ['altered'],
    )
  },
}

export const quotas: Feature = {
  name: 'quotas',
  level: 4,
  isBackedUp: true,
  async write({ client }) {
    await client.admin.quotas.set({ user: 'ann' }, { producer_byte_rate: 5000 })
  },
  async check({ client }) {
    assert.deepEqual(await client.admin.quotas.list(), [
      { user: 'ann', quotas: { producer_byte_rate: 5000 } },
    ])
  },
}

const order = { type: 'record', name: 'Order', fields: [{ name: 'item', type: 'string' }] } as const

function schemaTopics({ sdk: { serde }, client }: Context) {
  return [
    client.topic('avro', { value: serde.avro(order) }),
    client.topic('protobuf', {
      value: serde.protobuf<{ item: string }>(
        'syntax = "proto3"; message Order { string item = 1; }',
      ),
    }),
    client.topic('json', {
      value: serde.json<{ item: string }>({ type: 'object' }, { registry: true }),
    }),
  ]
}

export const schemas: Feature = {
  name: 'schemas, and records in each schema format',
  level: 4,
  isBackedUp: true,
  async write(context) {
    const { client } = context
    await client.admin.schemas.takeOver()
    for (const topic of schemaTopics(context)) {
      await fillTopic(context, topic.name, [])
      await client.producer().send(topic, { value: { item: 'tea' } })
    }
    await client.admin.schemas.configure({ compatibility: 'FULL' })
  },
  async check(context) {
    const { client } = context
    assert.partialDeepStrictEqual(await client.admin.schemas.describe(), {
      configured: { compatibility: 'FULL' },
    })
    for (const [index, topic] of schemaTopics(context).entries()) {
      assert.partialDeepStrictEqual(await client.admin.schemas.version(`${topic.name}-value`), {
        id: index + 1,
        version: 1,
      })
      await using consumer = client.consumer({ from: 'earliest' })
      const found = await collect(consumer.subscribe(topic, { until: 'end' }))
      assert.deepEqual(
        found.map(({ value }) => value.item),
        ['tea'],
      )
    }
  },
}

export const mirror: Feature = {
  name: 'mirror, which resumes',
  level: 4,
  isBackedUp: false,
  async write(context) {
    // The source stays open until the generator exits.
    const source = await openKafkaSource('mirrored', writtenAtMs)
    context.ids['sourcePort'] = String(source.port)
    await context.client.admin.mirrors.start({ from: source.address, topics: 'mirrored' })
    await waitUntil('the record is mirrored', async () =>
      (await valuesOf(context, 'mirrored')).includes('old'),
    )
  },
  async check(context) {
    await waitUntil('the next record is mirrored', async () =>
      (await valuesOf(context, 'mirrored')).includes('new'),
    )
    assert.deepEqual(await valuesOf(context, 'mirrored'), ['old', 'new'])
  },
}

export const protection: Feature = {
  name: 'protected topic',
  level: 8,
  isBackedUp: true,
  async write(context) {
    await fillTopic(context, 'protected', ['kept'], { 'sluice.deletion.protection': 'true' })
  },
  async check(context) {
    await assert.rejects(context.client.admin.deleteTopic('protected'), {
      code: 'POLICY_VIOLATION',
    })
    assert.deepEqual(await valuesOf(context, 'protected'), ['kept'])
  },
}
