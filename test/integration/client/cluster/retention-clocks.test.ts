/**
 * Checks that every retention setting keeps data for its period and then releases it, regardless of record timestamps
 * and wall clock jumps.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { epoch, nodeId, offset, partitionIndex } from '../../../../src/base/id.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { type PortableClient } from '../../../portable-client.ts'
import {
  withTieredCluster,
  type TieredFixture,
} from '../../features/tiered-storage/tiered/tiered-fixture.ts'
import { sample } from '../../../sample.ts'

const periodMs = 60_000
const period = String(periodMs)
const yearMs = 365 * 86_400_000
const settings = {
  'remote.log.manager.task.interval.ms': '2000',
  'remote.log.keep.after.delete.ms': period,
  'log.retention.check.interval.ms': '2000',
  'log.cleaner.backoff.ms': '2000',
  'offsets.retention.minutes': '1',
  'offsets.retention.check.interval.ms': '2000',
  'transactional.id.expiration.ms': period,
  'producer.id.expiration.ms': period,
  'metadata.log.max.record.bytes.between.snapshots': '1',
  'metadata.max.retention.bytes': '-1',
  'metadata.max.retention.ms': period,
}
const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '1000' }
const remote = { 'remote.storage.enable': 'true' }
const topics = {
  'retention.ms': { 'retention.ms': period },
  'remote-retention.ms': { ...remote, 'retention.ms': period, 'local.retention.ms': '0' },
  'local.retention.ms': { ...remote, 'retention.ms': '-1', 'local.retention.ms': period },
  'segment.ms': { 'retention.ms': '-1', 'segment.ms': period },
  'min.compaction.lag.ms': { ...compacted, 'min.compaction.lag.ms': period },
  // Once a part of the log is clean, the dirty ratio stays below 1 and only the lag starts a compaction.
  'max.compaction.lag.ms': {
    ...compacted,
    'max.compaction.lag.ms': period,
    'min.cleanable.dirty.ratio': '1',
  },
  'delete.retention.ms': {
    ...compacted,
    'delete.retention.ms': period,
    'min.cleanable.dirty.ratio': '0',
  },
}

interface Case {
  readonly name: string
  /** Computes the record timestamp from the broker's wall clock time. */
  readonly timestampOf?: (nowMs: number) => number
  /** How far the wall clock jumps after the records are written, and whether it jumps back. */
  readonly jump?: { readonly byMs: number; readonly returns: boolean }
  /** The settings whose period expires immediately. */
  readonly expired?: readonly string[]
  /** The settings whose period has not started by the end of the test. */
  readonly pending?: readonly string[]
}

const cases: readonly Case[] = [
  { name: 'current timestamps' },
  {
    name: 'timestamps of 0',
    timestampOf: () => 0,
    expired: ['max.compaction.lag.ms'],
  },
  { name: 'timestamps of -1', timestampOf: () => -1 },
  {
    name: 'timestamps in the future',
    timestampOf: (nowMs) => nowMs + 3_000_000,
    pending: ['retention.ms', 'remote-retention.ms', 'local.retention.ms', 'min.compaction.lag.ms'],
  },
  { name: 'a clock that jumps ahead', jump: { byMs: yearMs, returns: false } },
  { name: 'a clock that jumps ahead and back', jump: { byMs: yearMs, returns: true } },
  { name: 'a clock that is set back', jump: { byMs: -yearMs, returns: false } },
]

/** Returns the settings whose data is still retained. */
async function retained(fixture: TieredFixture, deletedId: string): Promise<readonly string[]> {
  const { admin } = fixture
  const replica = (name: string) => present(fixture.replica(1, name), name)
  const holds = async (name: string, at = 0) => (await offsetsIn(fixture.client, name)).includes(at)
  const found = {
    'retention.ms': replica('retention.ms').firstOffset() === 0,
    'remote-retention.ms': replica('remote-retention.ms').firstOffset() === 0,
    'local.retention.ms': replica('local.retention.ms').log.startOffset() === 0,
    'segment.ms': replica('segment.ms').log.segments().length <= 1,
    'min.compaction.lag.ms': await holds('min.compaction.lag.ms'),
    'max.compaction.lag.ms': await holds('max.compaction.lag.ms', 2),
    'delete.retention.ms': await holds('delete.retention.ms'),
    'offsets.retention.minutes': (await admin.groups.list()).length > 0,
    'transactional.id.expiration.ms': (await admin.transactions.list()).length > 0,
    'producer.id.expiration.ms': await hasProducers(fixture),
    'remote.log.keep.after.delete.ms': fixture
      .keys('.records')
      .some((key) => key.includes(deletedId)),
    'metadata.max.retention.ms': metadataStart(fixture) === 0,
  }
  return Object.entries(found).flatMap(([key, isRetained]) => (isRetained ? [key] : []))
}

async function offsetsIn(client: PortableClient, topic: string): Promise<readonly number[]> {
  await using consumer = client.consumer({ from: 'earliest' })
  const offsets: number[] = []
  for await (const record of consumer.subscribe(topic, { until: 'end' }))
    offsets.push(record.offset)
  return offsets
}

function metadataStart(fixture: TieredFixture): number {
  return present(
    fixture.on.cluster.partsOf(fixture.node(1)),
    'a running node',
  ).metadataLog.startOffset()
}

/** Changes the metadata, which causes a snapshot: the metadata log is truncated only after one. */
async function causeSnapshot(fixture: TieredFixture): Promise<void> {
  const changes = { 'num.partitions': String(Math.round(fixture.on.nowMs())) }
  await fixture.admin.alterConfig({ type: 'cluster', name: '' }, changes)
}

async function topicPartitionOf({ admin }: TieredFixture, topic: string) {
  return { topicId: (await admin.describeTopic(topic)).id, partition: partitionIndex(0) }
}

async function hasProducers(fixture: TieredFixture): Promise<boolean> {
  const partitions = [await topicPartitionOf(fixture, 'ledger')]
  const outcome = await fixture.client
    .connection()
    .request(nodeId(1), 'describe-producers', { partitions }, { timeoutMs: 5000 })
  return outcome.ok && outcome.value.partitions[0]?.producers.length === 1
}

/** Writes a batch directly, since the SDK does not send a timestamp of -1. */
async function write(
  fixture: TieredFixture,
  topic: string,
  { key, value, timestampMs }: { key: string; value?: string; timestampMs: number },
): Promise<void> {
  const records = encodeBatch({
    records: [{ key: utf8(key), ...(value !== undefined && { value: utf8(value) }), timestampMs }],
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
  })
  const partitions = [{ ...(await topicPartitionOf(fixture, topic)), records }]
  const outcome = await fixture.client
    .connection()
    .request(nodeId(1), 'produce', { acks: 'all', partitions }, { timeoutMs: 5000 })
  expect(outcome.ok && outcome.value.partitions[0]?.error).toBeUndefined()
}

test.each(sample(cases, 2))('every retention setting holds with $name', async (testCase) => {
  const { timestampOf = (nowMs) => nowMs, jump, expired = [], pending = [] } = testCase
  const scenario = async (fixture: TieredFixture): Promise<void> => {
    const { admin, on } = fixture
    const { machine } = fixture.node(1)
    const timestampMs = (): number =>
      timestampOf(Math.round(on.cluster.clock.wallMs() + machine.wallSkewMs))
    for (const [name, config] of Object.entries({
      ...topics,
      ledger: { 'retention.ms': '-1' },
      deleted: remote,
    }))
      await admin.createTopic(name, { partitions: 1, config })
    await fixture.send(0, 1, 'deleted')
    await fixture.client
      .producer({ transactionalId: 'till' })
      .transaction(async (transaction) => transaction.send('ledger', { value: 'x' }))
    await admin.groups.resetOffsets('billing', 'latest', { topic: 'ledger' })
    for (const name of Object.keys(topics)) {
      const value = name === 'delete.retention.ms' ? {} : { value: 'old' }
      await write(fixture, name, { key: 'k', ...value, timestampMs: timestampMs() })
    }
    await write(fixture, 'min.compaction.lag.ms', {
      key: 'k',
      value: 'new',
      timestampMs: timestampMs(),
    })
    fixture.replica(1, 'segment.ms')?.log.checkpointSoon()
    const lagging = present(fixture.replica(1, 'max.compaction.lag.ms'), 'a replica')
    const writeLagging = async (key: string): Promise<void> => {
      await write(fixture, lagging.topicName, { key, value: 'x', timestampMs: timestampMs() })
      lagging.log.checkpointSoon()
    }
    lagging.log.checkpointSoon()
    await on.sleep(1500)
    await writeLagging('other')
    await on.sleep(3500)
    expect(lagging.log.cleanedTo()).toBeGreaterThan(0)
    for (const key of ['replaced', 'replaced']) await writeLagging(key)
    const { id } = await admin.describeTopic('deleted')
    await admin.deleteTopic('deleted')
    /** Segments roll, and logs are compacted, only when more records follow. */
    const pass = async (ms: number): Promise<void> => {
      for (let step = 0; step < 3; step++) {
        for (const name of [
          'segment.ms',
          'min.compaction.lag.ms',
          'max.compaction.lag.ms',
          'delete.retention.ms',
        ]) {
          const stampMs = jump === undefined ? timestampMs() : -1
          await write(fixture, name, { key: 'other', value: 'x'.repeat(100), timestampMs: stampMs })
          fixture.replica(1, name)?.log.checkpointSoon()
        }
        await causeSnapshot(fixture)
        await on.sleep(ms / 3)
      }
    }
    await pass(15_000)
    machine.wallSkewMs += jump?.byMs ?? 0
    await pass(15_000)
    if (jump?.returns === true) machine.wallSkewMs -= jump.byMs
    await pass(15_000)
    const all = [
      ...Object.keys(topics),
      'offsets.retention.minutes',
      'transactional.id.expiration.ms',
      'producer.id.expiration.ms',
      'remote.log.keep.after.delete.ms',
      'metadata.max.retention.ms',
    ]
    expect(await retained(fixture, id)).toEqual(all.filter((key) => !expired.includes(key)))
    await pass(periodMs)
    expect(await retained(fixture, id)).toEqual(pending)
  }
  await withTieredCluster(1, scenario, settings)
})

test('a metadata log that was truncated keeps its new records for the whole period, also after a restart', async () => {
  const scenario = async (fixture: TieredFixture): Promise<void> => {
    const change = async (count: number, pauseMs: number): Promise<void> => {
      for (let step = 0; step < count; step++) {
        await causeSnapshot(fixture)
        await fixture.on.sleep(pauseMs)
      }
    }
    await change(3, 100)
    fixture.restart([1])
    await change(3, 100)
    expect(metadataStart(fixture)).toBe(0)
    await fixture.on.sleep(periodMs)
    await change(4, 100)
    const start = metadataStart(fixture)
    expect(start).toBeGreaterThan(0)
    await change(4, periodMs / 8)
    expect(metadataStart(fixture)).toBe(start)
  }
  await withTieredCluster(1, scenario, settings)
})

test('explain still knows a topic, a broker or the controller whose events were trimmed from the metadata log', async () => {
  const scenario = async (fixture: TieredFixture): Promise<void> => {
    for (const name of ['kept', 'deleted']) await fixture.admin.createTopic(name, { partitions: 1 })
    await fixture.admin.deleteTopic('deleted')
    await fixture.on.sleep(1000)
    for (let step = 0; step < 4; step++) {
      await causeSnapshot(fixture)
      await fixture.on.sleep(100)
    }
    for (const [type, name] of [
      ['topic', 'kept'],
      ['broker', '1'],
      ['controller', ''],
    ] as const)
      expect(await fixture.admin.explain({ type, name })).toMatchObject([
        { what: expect.stringContaining('earlier events are no longer available') as unknown },
      ])
    await expect(fixture.admin.explain({ type: 'topic', name: 'deleted' })).rejects.toMatchObject({
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: expect.stringContaining('does not exist, and') as unknown,
    })
  }
  await withTieredCluster(1, scenario, { ...settings, 'metadata.max.retention.bytes': '0' })
})
