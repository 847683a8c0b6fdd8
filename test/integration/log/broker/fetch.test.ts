/** Tests the read requests of a broker: Fetch, ListOffsets and Metadata. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { epoch, offset, partitionIndex, type TopicId, topicId } from '../../../../src/base/id.ts'
import { type OffsetSpec } from '../../../../src/protocol/core/api/list-offsets.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import {
  batchHeaderBytes,
  withCompressedRecords,
} from '../../../../src/protocol/core/record/batch-header.ts'
import { simCompressor } from '../../../../src/testkit/sim/runtime/sim-compressor.ts'
import { batchOf, offsetsOf, withBrokers } from './broker-fixture.ts'

test('a delayed fetch completes as soon as records are committed', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    const before = fixture.nowMs()
    const fetching = fixture.fetch(1, id, { waitMs: 20_000 })
    await fixture.sleep(100)
    await fixture.produce(1, id)
    expect(offsetsOf(await fetching)).toEqual([0])
    expect(fixture.nowMs() - before).toBeLessThan(150)
  })
})

test('a delayed fetch waits for its minimum bytes or its maximum wait', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1])
    const before = fixture.nowMs()
    expect(await fixture.fetch(1, id, { waitMs: 300 })).toBeUndefined()
    expect(fixture.nowMs() - before).toBeGreaterThanOrEqual(300)
    const size = batchOf(['value']).length
    const fetching = fixture.fetch(1, id, { waitMs: 20_000, bytesMin: size + 1 })
    await fixture.produce(1, id)
    await fixture.sleep(50)
    await fixture.produce(1, id)
    expect(offsetsOf(await fetching)).toEqual([0, 1])
  })
})

test('a response has records for the partitions that fit, and only offsets for the rest', async () => {
  await withBrokers(1, async (fixture) => {
    const ids: TopicId[] = []
    for (const name of ['a', 'b', 'c', 'd']) ids.push(await fixture.topic(name, [1]))
    for (const id of ids) await fixture.produce(1, id)
    const size = batchOf(['value']).length
    const fetched = async (bytesMax: number, partBytesMax: number): Promise<unknown> => {
      const partitions = ids.map((id) => ({
        topicId: id,
        partition: partitionIndex(0),
        fetchOffset: offset(0),
        bytesMax: partBytesMax,
      }))
      const options = { waitMsMax: 0, bytesMin: 1, isolation: 'uncommitted' as const }
      const outcome = await fixture.request(1, 'fetch', { ...options, bytesMax, partitions })
      return (
        outcome.ok && outcome.value.partitions.map((one) => [one.highWatermark, offsetsOf(one)])
      )
    }
    const [full, without] = [
      [1, [0]],
      [1, []],
    ]
    expect(await fetched(1000 * size, size)).toEqual([full, full, full, full])
    expect(await fetched(2 * size, size)).toEqual([full, full, without, without])
    expect(await fetched(3 * size, 1000 * size)).toEqual([full, full, full, without])
  })
})

test('a consumer receives nothing above the high watermark', async () => {
  await withBrokers(2, async (fixture) => {
    const id = await fixture.topic('t', [1, 2], { 'min.insync.replicas': '2' })
    await fixture.produce(1, id)
    fixture.cluster.stop(fixture.node(2), 'kill')
    await fixture.produce(1, id, { acks: 1, timeoutMs: 1000 })
    expect(fixture.replica(1, 't')?.log.endOffset()).toBe(2)
    expect(offsetsOf(await fixture.fetch(1, id))).toEqual([0])
    expect(await fixture.fetch(1, id, { from: 1 })).toBeUndefined()
    expect(await fixture.fetch(1, id, { from: 3 })).toMatchObject({
      error: { code: 'OFFSET_OUT_OF_RANGE' },
    })
  })
})

test('a fetch is rejected by a follower and for an unknown leader epoch', async () => {
  await withBrokers(2, async (fixture) => {
    const id = await fixture.topic('t', [1, 2])
    const { leaderEpoch } = await fixture.describe('t')
    const codeOf = async (at: number, entry?: number): Promise<string | undefined> =>
      (await fixture.fetch(at, id, entry === undefined ? {} : { leaderEpoch: entry }))?.error?.code
    expect(await codeOf(1, leaderEpoch + 1)).toBe('UNKNOWN_LEADER_EPOCH')
    expect(await codeOf(1, leaderEpoch)).toBeUndefined()
    expect(await codeOf(2)).toBe('NOT_LEADER_OR_FOLLOWER')
  })
})

test('a delayed fetch completes when its broker loses leadership', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    const before = fixture.nowMs()
    const fetching = fixture.fetch(1, id, { waitMs: 20_000 })
    await fixture.sleep(50)
    const stopping = fixture.node(1).node?.shutdown()
    const fetched = await fetching
    expect(fetched?.error?.code ?? 'ended').toMatch(/NOT_LEADER_OR_FOLLOWER|ended/)
    expect(fixture.nowMs() - before).toBeLessThan(5000)
    await stopping
  })
})

test('ListOffsets returns the earliest offset, the latest offset and offsets by timestamp', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1])
    await fixture.produce(1, id, { values: ['a', 'b'] })
    await fixture.produce(1, id)
    const list = async (query: OffsetSpec, leaderEpoch?: number): Promise<unknown> => {
      const entry = { topicId: id, partition: partitionIndex(0), question: query }
      const fenced =
        leaderEpoch === undefined ? entry : { ...entry, leaderEpoch: epoch(leaderEpoch) }
      const outcome = await fixture.request(1, 'list-offsets', { partitions: [fenced] })
      const [result] = outcome.ok ? outcome.value.partitions : []
      return result?.error?.code ?? result?.offset
    }
    expect(await list({ type: 'earliest' })).toBe(0)
    expect(await list({ type: 'latest' })).toBe(3)
    expect(await list({ type: 'at-time', timestampMs: 1 })).toBe(0)
    expect(await list({ type: 'at-time', timestampMs: 2 })).toBeUndefined()
    expect(await list({ type: 'latest' }, 77)).toBe('UNKNOWN_LEADER_EPOCH')
  })
})

test('ListOffsets succeeds immediately after a topic is created', async () => {
  await withBrokers(1, async (fixture) => {
    const topics = [{ name: 't', partitionCount: 50, configs: {} }]
    const created = await fixture.request(1, 'create-topics', { topics, validateOnly: false })
    const topicId = present(created.ok ? created.value.topics[0]?.topicId : undefined, 'the topic')
    const partitions = Array.from({ length: 50 }, (_, index) => ({
      topicId,
      partition: partitionIndex(49 - index),
      question: { type: 'latest' } as const,
    }))
    const outcome = await fixture.request(1, 'list-offsets', { partitions })
    const results =
      outcome.ok && outcome.value.partitions.map((one) => one.error?.code ?? one.offset)
    expect(results).toEqual(partitions.map(() => 0))
  })
})

test('a timestamp lookup searches inside compressed batches and respects the log start offset', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1])
    const compressor = simCompressor()
    for (const times of [[10, 30, 20], [15], [30, 5]]) {
      const plain = encodeBatch({
        records: times.map((timestampMs) => ({ value: utf8('v'), timestampMs })),
        baseOffset: offset(0),
        leaderEpoch: epoch(0),
      })
      const records = await compressor.compress('lz4', plain.subarray(batchHeaderBytes))
      await fixture.produce(1, id, {
        bytes: withCompressedRecords(plain, 0, { codec: 'lz4', records }),
      })
    }
    const list = async (query: OffsetSpec): Promise<unknown> => {
      const entry = { topicId: id, partition: partitionIndex(0), question: query }
      const outcome = await fixture.request(1, 'list-offsets', { partitions: [entry] })
      const [result] = outcome.ok ? outcome.value.partitions : []
      return [result?.offset, result?.timestampMs]
    }
    expect(await list({ type: 'at-time', timestampMs: 11 })).toEqual([1, 30])
    expect(await list({ type: 'max-timestamp' })).toEqual([1, 30])
    expect(await list({ type: 'at-time', timestampMs: 31 })).toEqual([undefined, undefined])
    await fixture.replica(1, 't')?.log.startAt(offset(2))
    expect(await list({ type: 'at-time', timestampMs: 11 })).toEqual([2, 20])
    expect(await list({ type: 'at-time', timestampMs: 21 })).toEqual([4, 30])
    expect(await list({ type: 'max-timestamp' })).toEqual([4, 30])
  })
})

test('a timestamp lookup stops at a batch that cannot be decoded', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1], { 'sluice.record.validation': 'uncompressed' })
    await fixture.produce(1, id)
    const records = new Uint8Array([1, 2, 3])
    const bytes = withCompressedRecords(batchOf(['x', 'y']), 0, { codec: 'lz4', records })
    await fixture.produce(1, id, { bytes })
    const list = async (query: OffsetSpec): Promise<unknown> => {
      const entry = { topicId: id, partition: partitionIndex(0), question: query }
      const outcome = await fixture.request(1, 'list-offsets', { partitions: [entry] })
      return outcome.ok ? outcome.value.partitions[0]?.offset : outcome
    }
    expect(await list({ type: 'at-time', timestampMs: 1 })).toBe(0)
    await fixture.replica(1, 't')?.log.startAt(offset(1))
    expect(await list({ type: 'at-time', timestampMs: 1 })).toBe(1)
  })
})

test('any broker serves metadata and admin requests', async () => {
  await withBrokers(3, async (fixture) => {
    await fixture.topic('t', [2, 3])
    for (const id of [1, 2, 3]) {
      const outcome = await fixture.request(id, 'metadata', { topics: ['t', 'nothing'] })
      expect(outcome.ok && outcome.value.brokers.length).toBe(3)
      expect(outcome.ok && outcome.value.topics[1]?.error?.code).toBe('UNKNOWN_TOPIC_OR_PARTITION')
      const quorum = await fixture.request(id, 'describe-quorum', {})
      expect(quorum.ok && quorum.value.voters.length).toBe(3)
    }
    const described = await fixture.request(1, 'describe-configs', {
      resources: [
        { type: 'topic', name: 't' },
        { type: 'broker', name: '1' },
        { type: 'broker', name: '2' },
      ],
    })
    const [topic, own, other] = described.ok ? described.value.resources : []
    expect(topic?.entries.some(({ key }) => key === 'flush')).toBe(true)
    expect(own?.entries.some(({ key }) => key === 'node.id')).toBe(true)
    expect(other?.error?.code).toBe('INVALID_REQUEST')
  })
})

test('a replica fetch is accepted only on a connection that identified itself as that broker', async () => {
  await withBrokers(2, async (fixture) => {
    const outcome = await fixture.request(1, 'replica-fetch', {
      replicaId: fixture.node(2).planned.id as never,
      brokerEpoch: 1 as never,
      sessionId: 9,
      sessionEpoch: 0,
      sequence: 0,
      waitMsMax: 10,
      bytesMax: 1000,
      copyAfterMs: 0,
      positions: [],
      forgotten: [],
    })
    expect(outcome).toMatchObject({ ok: false, code: 'CLUSTER_AUTHORIZATION_FAILED' })
    expect(await fixture.fetch(1, topicId('X'.repeat(22)))).toMatchObject({
      error: { code: 'UNKNOWN_TOPIC_OR_PARTITION' },
    })
  })
})
