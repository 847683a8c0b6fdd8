/** Checks that consumed records can be printed and compared, and that arbitrary bytes round-trip. */
import { deepStrictEqual, notDeepStrictEqual } from 'node:assert/strict'
import { inspect } from 'node:util'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type ConsumedRecord } from '../../../../src/client/consumer/consumed-record.ts'
import { serde } from '../../../../src/client/serde.ts'
import { type TopicHandle } from '../../../../src/client/topic-handle.ts'
import { startCluster } from '../start-cluster.ts'

async function firstOf<K, V>(
  client: Client,
  topic: TopicHandle<K, V> | string,
): Promise<ConsumedRecord<K, V>> {
  const records = client.consumer({ from: 'beginning' }).subscribe(topic)
  const { value } = (await records.next()) as IteratorYieldResult<ConsumedRecord<K, V>>
  await records.return?.()
  return value
}

test('records with different content are unequal for both assert and expect', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const timestampMs = 1_700_000_000_000
  for (const [name, value] of Object.entries({ apples: 'red', pears: 'green', plums: 'red' })) {
    await client.admin.createTopic(name, { partitions: 1 })
    await client.producer().send(name, { key: 'k', value, timestampMs })
  }
  const [apple, pear, plum] = [
    await firstOf(client, 'apples'),
    await firstOf(client, 'pears'),
    await firstOf(client, 'plums'),
  ]
  for (const other of [pear, plum]) {
    notDeepStrictEqual(apple, other)
    expect(apple).not.toEqual(other)
  }
  const again = await firstOf(client, 'apples')
  deepStrictEqual(apple, again)
  expect(apple).toEqual(again)
})

test('inspecting a record shows all fields, prints text as text, and never throws', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const headers = { trace: 'abc' }
  const record = { key: 'ann', value: 'tea', headers, timestampMs: 5 }
  await client.producer().send('t', record)
  expect(inspect(await firstOf(client, 't'), { breakLength: Infinity })).toBe(
    `ConsumedRecord { topic: 't', partition: 0, offset: 0, timestampMs: 5, key: bytes "ann", value: bytes "tea", headers: [ 'trace="abc"' ] }`,
  )
  const typed = client.topic('t', { key: serde.string, value: serde.json() })
  const shown = inspect(await firstOf(client, typed))
  expect(shown).toContain("key: 'ann'")
  expect(shown).toContain('value: <t-0 at offset 0: the record is not JSON>')
})

test('arbitrary bytes in keys, values and headers round-trip', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const bytes = fc.oneof(
    fc.uint8Array({ maxLength: 300 }),
    fc.constantFrom('\uFEFFk', '\r\n', '').map((text) => Uint8Array.from(Buffer.from(text))),
  )
  const header = fc.record({
    name: fc.string({ unit: 'grapheme' }),
    value: fc.option(bytes, { nil: undefined }),
  })
  const expected = await fc.sample(
    fc.record({
      key: fc.option(bytes, { nil: undefined }),
      value: fc.option(bytes, { nil: undefined }),
      headers: fc.array(header, { maxLength: 3 }),
    }),
    { numRuns: 500, seed: 7 },
  )
  const producer = client.producer()
  await Promise.all(expected.map(async (record) => producer.send('t', record)))
  const seen: unknown[] = []
  for await (const { key, value, headers } of client.consumer({ from: 0 }).subscribe('t')) {
    seen.push({ key, value, headers })
    if (seen.length === expected.length) break
  }
  expect(seen).toEqual(expected)
})
