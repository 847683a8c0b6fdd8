/** Partition logs: segment files, compacted segments, and records that only the journal holds. */
import assert from 'node:assert/strict'
import {
  type Feature,
  fillTopic,
  recordsOf,
  textOf,
  valuesOf,
  waitUntil,
  writtenAtMs,
} from '../feature.ts'

const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
const written = [0, 1, 2].flatMap((partition) =>
  codecs.map((codec, offset) => ({
    partition,
    offset,
    key: codec,
    // The last partition's records are large enough to bypass the journal.
    value: `${codec} é `.repeat(partition === 2 ? 40_000 : 100),
    timestampMs: writtenAtMs - 1000 + offset,
  })),
)

export const records: Feature = {
  name: 'records in each codec, and log start offsets',
  level: 1,
  isBackedUp: true,
  async write(context) {
    const { client, sdk } = context
    const topic = client.topic('records', { key: sdk.serde.string, value: sdk.serde.string })
    await client.admin.createTopic('records', { partitions: 3 })
    for (const { offset: _offset, ...record } of written) {
      await using producer = client.producer({ compression: record.key })
      await producer.send(topic, { ...record, headers: { trace: 'abc' } })
    }
    await fillTopic(context, 'trimmed', ['a', 'b', 'c'], { flush: 'interval' })
    await client.admin.deleteRecords('trimmed', [{ partition: 0, before: 2 }])
  },
  async check(context) {
    const found = (await recordsOf(context, 'records')).sort(
      (left, right) => left.partition - right.partition,
    )
    assert.deepEqual(
      found.map(({ partition, offset, key, value, timestampMs }) => ({
        partition,
        offset,
        key: textOf(key),
        value: textOf(value),
        timestampMs,
      })),
      written,
    )
    for (const record of found) assert.equal(context.sdk.headerText(record, 'trace'), 'abc')
    const byTime = await context.client.admin.listOffsets('records', {
      type: 'at-time',
      timestampMs: writtenAtMs - 997,
    })
    assert.deepEqual(
      byTime.map(({ offset }) => offset),
      [3, 3, 3],
    )
    assert.deepEqual(await valuesOf(context, 'trimmed'), ['c'])
  },
}

export const compaction: Feature = {
  name: 'compacted topic',
  level: 2,
  isBackedUp: true,
  async write(context) {
    const config = {
      'cleanup.policy': 'compact',
      'segment.ms': '1000',
      'max.compaction.lag.ms': '1000',
    }
    await fillTopic(context, 'compacted', [], config)
    await using producer = context.client.producer()
    for (const [key, value] of [['a', '1'], ['b', '1'], ['a', '2'], ['b']])
      await producer.send('compacted', { key, value })
    await waitUntil('the topic is compacted', async () => {
      // Only a new record starts a new segment.
      await producer.send('compacted', { key: 'filler', value: '' })
      return !(await valuesOf(context, 'compacted')).includes('1')
    })
  },
  async check(context) {
    const found = (await recordsOf(context, 'compacted')).filter(
      ({ key }) => textOf(key) !== 'filler',
    )
    assert.deepEqual(
      found.map(({ offset, key, value }) => [offset, textOf(key), textOf(value)]),
      [
        [2, 'a', '2'],
        [3, 'b', undefined],
      ],
    )
  },
}

export const journal: Feature = {
  name: 'records from just before a crash',
  level: 1,
  isBackedUp: false,
  async writeLast(context) {
    await fillTopic(context, 'last', ['a', 'b'])
  },
  async check(context) {
    await context.client.producer().send('last', { value: 'c' })
    assert.deepEqual(await valuesOf(context, 'last'), ['a', 'b', 'c'])
  },
}

export const erasure: Feature = {
  name: 'records next to erased ones',
  level: 8,
  isBackedUp: true,
  async write(context) {
    await fillTopic(context, 'erased', ['erased', 'kept'])
    await context.client.admin.deleteRecords('erased', [{ partition: 0, before: 1 }])
    await context.command('logdirs', 'erase')
  },
  async check(context) {
    assert.deepEqual(await valuesOf(context, 'erased'), ['kept'])
  },
}
