/** Tests idempotent producers across retries, failovers, restarts and expiry. */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../../src/base/bytes.ts'
import { offset, partitionIndex } from '../../../../src/base/id.ts'
import { type PartitionProduced } from '../../../../src/protocol/core/api/produce.ts'
import { shortLivedProducerIdMin } from '../../../../src/protocol/core/api/producer-ids.ts'
import { BatchWriter } from '../../../../src/protocol/core/record/batch-writer.ts'
import { offsetsOf, withBrokers } from './broker-fixture.ts'

/** A batch of `count` empty records, starting at `baseSequence`. */
function numbered(baseSequence: number, count = 1, epoch = 0, id = 5): Uint8Array {
  return batchOf(baseSequence, Array.from({ length: count }), { epoch, id })
}

function batchOf(
  baseSequence: number,
  values: readonly (Uint8Array | undefined)[],
  { epoch, id } = { epoch: 0, id: 5 },
): Uint8Array {
  const bytesMax = values.reduce((sum, value) => sum + (value?.length ?? 0), 1000)
  const writer = new BatchWriter(new Uint8Array(bytesMax), 0, bytesMax)
  for (const value of values) writer.append(undefined, value, 1)
  const length = writer.seal({ producer: { id, epoch, baseSequence } })
  return writer.bytes.slice(0, length)
}

test('producer IDs are unique across brokers', async () => {
  await withBrokers(3, async (fixture) => {
    const ids: number[] = []
    for (const id of [1, 2, 3, 1, 2]) {
      const outcome = await fixture.request(id, 'init-producer-id', {})
      expect(outcome).toMatchObject({ ok: true, value: { producerEpoch: 0 } })
      if (outcome.ok) ids.push(outcome.value.producerId)
    }
    expect(new Set(ids).size).toBe(5)
  })
})

test('a retry returns the original offset and is not appended again', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1])
    await fixture.produce(1, id)
    const run = concatBytes([numbered(0, 2), numbered(2, 3)])
    expect(await fixture.produce(1, id, { bytes: run })).toMatchObject({ baseOffset: 1 })
    expect(await fixture.produce(1, id, { bytes: run })).toMatchObject({ baseOffset: 1 })
    expect(await fixture.produce(1, id, { bytes: numbered(2, 3) })).toMatchObject({ baseOffset: 3 })
    expect(offsetsOf(await fixture.fetch(1, id))).toEqual([0, 1, 3])
  })
})

test('a retry with LogAppendTime returns the original append time', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1], { 'message.timestamp.type': 'LogAppendTime' })
    const first = await fixture.produce(1, id, { bytes: numbered(0, 2) })
    await fixture.sleep(1000)
    expect(await fixture.produce(1, id, { bytes: numbered(0, 2) })).toEqual(first)
    const next = await fixture.produce(1, id, { bytes: numbered(2) })
    expect(next).not.toHaveProperty('error')
    expect(next).not.toMatchObject({
      logAppendTimeMs: (first as PartitionProduced).logAppendTimeMs,
    })
    expect(offsetsOf(await fixture.fetch(1, id))).toEqual([0, 2])
  })
})

test('a retry that arrives before the original is durable is not appended again', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    const responses = await Promise.all([
      fixture.produce(1, id, { bytes: numbered(0, 2) }),
      fixture.produce(1, id, { bytes: numbered(0, 2) }),
    ])
    expect(responses).toMatchObject([{ baseOffset: 0 }, { baseOffset: 0 }])
    expect(responses.map(({ error }) => error)).toEqual([undefined, undefined])
    expect(fixture.replica(1, 't')?.log.endOffset()).toBe(2)
  })
})

test('a retry of an uncommitted batch is not acknowledged', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2], { 'min.insync.replicas': '2' })
    fixture.cluster.stop(fixture.node(2), 'kill')
    const timeoutMs = 500
    const first = await fixture.produce(1, id, { bytes: numbered(0), timeoutMs })
    expect(first.error).toBeDefined()
    const again = await fixture.produce(1, id, { bytes: numbered(0), timeoutMs })
    expect(again.error).toBeDefined()
    expect(fixture.replica(1, 't')?.log.endOffset()).toBe(1)
  })
})

test('a sequence gap, an old epoch and non-consecutive batches are rejected', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1])
    const code = async (bytes: Uint8Array): Promise<unknown> =>
      (await fixture.produce(1, id, { bytes })).error?.code
    expect(await code(numbered(1))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
    expect(await code(numbered(0, 1, 2))).toBeUndefined()
    expect(await code(numbered(2, 1, 2))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
    expect(await code(numbered(0, 1, 1))).toBe('INVALID_PRODUCER_EPOCH')
    expect(await code(numbered(0, 1, 3))).toBeUndefined()
    const torn = concatBytes([numbered(1, 1, 3), numbered(3, 1, 3)])
    expect(await code(torn)).toBe('INVALID_RECORD')
    expect(fixture.replica(1, 't')?.log.endOffset()).toBe(2)
  })
})

test('a new leader detects duplicates of the previous leader’s appends', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    for (const sequence of [0, 1, 2]) await fixture.produce(1, id, { bytes: numbered(sequence) })
    fixture.cluster.stop(fixture.node(1), 'kill')
    await fixture.until(() => [2, 3].some((node) => fixture.replica(node, 't')?.state.leader()))
    const leader = fixture.replica(2, 't')?.state.leader() === undefined ? 3 : 2
    expect(await fixture.produce(leader, id, { bytes: numbered(1) })).toMatchObject({
      baseOffset: 1,
    })
    expect(await fixture.produce(leader, id, { bytes: numbered(3) })).toMatchObject({
      baseOffset: 3,
    })
  })
})

for (const mode of ['kill', 'power-loss'] as const)
  test(`after a ${mode}, producer state is rebuilt from the snapshot and the log`, async () => {
    await withBrokers(1, async (fixture) => {
      const id = await fixture.topic('t', [1])
      await fixture.produce(1, id, { bytes: numbered(0) })
      await fixture.produce(1, id, { bytes: batchOf(1, [new Uint8Array(300_000)]) })
      await fixture.sleep(7000) // A snapshot is taken and the log is checkpointed up to here.
      await fixture.produce(1, id, { bytes: numbered(2) })
      await fixture.sleep(3000) // This batch is only in the journal.
      fixture.cluster.stop(fixture.node(1), mode)
      fixture.cluster.start(fixture.node(1))
      await fixture.until(() => fixture.replica(1, 't')?.producers.isCurrent() === true)
      await fixture.until(() => fixture.replica(1, 't')?.state.leader() !== undefined)
      await fixture.until(() => fixture.node(1).node?.status().broker?.state === 'running')
      expect(fixture.replica(1, 't')?.log.producersSnapshot()?.endOffset).toBe(2)
      expect(await fixture.produce(1, id, { bytes: numbered(0) })).toMatchObject({ baseOffset: 0 })
      expect(await fixture.produce(1, id, { bytes: numbered(2) })).toMatchObject({ baseOffset: 2 })
      expect(await fixture.produce(1, id, { bytes: numbered(3) })).toMatchObject({ baseOffset: 3 })
    })
  })

for (const [before, mode] of [
  [3, 'kill'],
  [3, 'power-loss'],
  [2, 'kill'],
  [2, 'power-loss'],
] as const)
  test(`after a ${mode}, producer state survives the deletion of ${before} of 3 records`, async () => {
    await withBrokers(1, async (fixture) => {
      const id = await fixture.topic('t', [1])
      for (const sequence of [0, 1, 2]) await fixture.produce(1, id, { bytes: numbered(sequence) })
      const partitions = [{ topicId: id, partition: partitionIndex(0), before: offset(before) }]
      expect(
        await fixture.request(1, 'delete-records', { partitions, waitMsMax: 5000 }),
      ).toMatchObject({
        value: { partitions: [{ lowWatermark: before }] },
      })
      fixture.cluster.stop(fixture.node(1), mode)
      fixture.cluster.start(fixture.node(1))
      await fixture.until(() => fixture.replica(1, 't')?.producers.isCurrent() === true)
      await fixture.until(() => fixture.replica(1, 't')?.state.leader() !== undefined)
      await fixture.until(() => fixture.node(1).node?.status().broker?.state === 'running')
      expect(fixture.replica(1, 't')?.log.startOffset()).toBe(before)
      expect(await fixture.produce(1, id, { bytes: numbered(1) })).toMatchObject({ baseOffset: 1 })
      expect(await fixture.produce(1, id, { bytes: numbered(3) })).toMatchObject({ baseOffset: 3 })
    })
  })

test('a large producer snapshot is not retaken after a small append', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1])
    for (let producer = 0; producer < 100; producer++)
      await fixture.produce(1, id, { bytes: numbered(0, 1, 0, producer) })
    const log = fixture.replica(1, 't')?.log
    await fixture.until(() => log?.producersSnapshot()?.endOffset === 100)
    await fixture.produce(1, id, { bytes: numbered(0, 1, 0, 100) })
    await fixture.sleep(3000)
    expect(log?.producersSnapshot()?.endOffset).toBe(100)
    await fixture.produce(1, id, { bytes: batchOf(1, [new Uint8Array(30_000)]) })
    await fixture.sleep(3000)
    expect(log?.producersSnapshot()?.endOffset).toBe(102)
  })
})

test('a producer expires after producer.id.expiration.ms and may then resume at any sequence number', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const id = await fixture.topic('t', [1])
      const code = async (bytes: Uint8Array): Promise<unknown> =>
        (await fixture.produce(1, id, { bytes })).error?.code
      await fixture.produce(1, id, { bytes: numbered(0) })
      await fixture.sleep(15_000)
      expect(await code(numbered(7))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
      await fixture.sleep(60_000)
      expect(await code(numbered(7))).toBeUndefined()
    },
    { 'producer.id.expiration.ms': '30000' },
  )
})

test('a new leader returns the original offset of a duplicate for every acks setting', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    await fixture.produce(1, id, { bytes: numbered(0) })
    fixture.cluster.stop(fixture.node(1), 'kill')
    await fixture.until(() => [2, 3].some((node) => fixture.replica(node, 't')?.state.leader()))
    const leader = fixture.replica(2, 't')?.state.leader() === undefined ? 3 : 2
    for (const acks of [1, 0, 'all'] as const) {
      const again = await fixture.produce(leader, id, { bytes: numbered(0), acks })
      expect(again).toMatchObject({ baseOffset: 0 })
      expect(again.error).toBeUndefined()
    }
  })
})

// Simulator seed 179827329793701, scenario `tiered`.
test.each([2, 3])(
  'a former leader with %i uncommitted records drops their producer state, even if the log now starts at 2',
  async (count) => {
    await withBrokers(3, async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3])
      const { cluster } = fixture
      for (const other of [2, 3]) cluster.network.links.cut('node-1', `node-${other}`)
      for (let sequence = 0; sequence < count; sequence++)
        await fixture.produce(1, id, { bytes: numbered(sequence), timeoutMs: 50 })
      cluster.stop(fixture.node(1), 'kill')
      await fixture.until(() => fixture.replica(2, 't')?.state.leader() !== undefined)
      cluster.network.links.healAll()
      expect(await fixture.produce(2, id, { values: ['a', 'b'] })).toMatchObject({ baseOffset: 0 })
      const partition = partitionIndex(0)
      const partitions = [{ topicId: id, partition, before: offset(2) }]
      await fixture.request(2, 'delete-records', { partitions, waitMsMax: 5000 })
      cluster.start(fixture.node(1))
      while ((await fixture.describe('t')).isr.length < 3) await fixture.sleep(10)
      cluster.stop(fixture.node(2), 'kill')
      await fixture.until(() => fixture.replica(1, 't')?.state.leader() !== undefined)
      await fixture.sleep(1000)
      expect(await fixture.produce(1, id, { bytes: numbered(0) })).toMatchObject({ baseOffset: 2 })
    })
  },
)

test('only a client that keeps taking producer IDs gets those that are evicted first', async () => {
  await withBrokers(1, async (fixture) => {
    const isShortLivedFor = async (clientId: string): Promise<boolean> => {
      const hello = { clientId, protocolMin: 1, protocolMax: 1, features: [] }
      const outcome = await fixture.request(1, 'init-producer-id', {}, { hello })
      return outcome.ok && outcome.value.producerId >= shortLivedProducerIdMin
    }
    for (let count = 0; count < 110; count++) await isShortLivedFor('faulty')
    expect([await isShortLivedFor('faulty'), await isShortLivedFor('billing')]).toEqual([
      true,
      false,
    ])
  })
})

test('a flood of producers is throttled, other clients keep writing, and every acknowledged batch is deduplicated after a failover', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const topicId = await fixture.topic('t', [1, 2, 3])
      const acknowledged = new Map<number, Uint8Array>()
      const send = async (id: number, clientId: string, records: Uint8Array) => {
        const hello = { clientId, protocolMin: 1, protocolMax: 1, features: [] }
        const partitions = [{ topicId, partition: partitionIndex(0), records }]
        const outcome = await fixture.request(id, 'produce', { acks: 'all', partitions }, { hello })
        return outcome.ok ? outcome.value.partitions[0] : undefined
      }
      let producerId = 0
      const sendAsNew = async (id: number, clientId: string): Promise<string | undefined> => {
        const records = numbered(0, 1, 0, producerId++)
        const result = await send(id, clientId, records.slice())
        if (result?.error !== undefined) return result.error.code
        acknowledged.set(Number(result?.baseOffset), records)
        return undefined
      }
      const flood = async (id: number, count: number) => {
        const codes = new Set<string | undefined>()
        for (let sent = 0; sent < count; sent += 200)
          for (const code of await Promise.all(
            Array.from({ length: 200 }, async () => sendAsNew(id, 'faulty')),
          ))
            codes.add(code)
        return codes
      }
      expect(await flood(1, 2600)).toEqual(new Set([undefined, 'THROTTLED']))
      expect(await sendAsNew(1, 'billing')).toBeUndefined()
      // A second batch must not overtake a first one that was throttled.
      expect(await send(1, 'billing', numbered(1, 1, 0, producerId - 2))).toMatchObject({
        error: { code: 'OUT_OF_ORDER_SEQUENCE_NUMBER' },
      })
      await fixture.sleep(3000)
      fixture.cluster.stop(fixture.node(1), 'kill')
      await fixture.until(() => fixture.replica(2, 't')?.state.leader() !== undefined)
      await Promise.all(
        Array.from(acknowledged, async ([baseOffset, records]) => {
          expect(await send(2, 'faulty', records)).toMatchObject({ baseOffset })
        }),
      )
      await fixture.sleep(300_000)
      expect(await flood(2, 1000)).toEqual(new Set([undefined]))
      await fixture.until(() =>
        [2, 3].every((id) => Number(fixture.replica(id, 't')?.producers.count()) <= 2048),
      )
    },
    { 'producer.state.max.bytes': '1048576' },
  )
})

test.each([
  ['producer_ids_rate', 'init-producer-id', {}],
  ['offset_commits_rate', 'commit-offsets', { groupId: 'g', partitions: [] }],
] as const)('%s limits parallel requests', async (key, api, request) => {
  await withBrokers(1, async (fixture) => {
    const resources = [
      { resource: { type: 'user', name: '' }, changes: [{ key, value: '1' }] },
    ] as const
    await fixture.request(1, 'alter-configs', { resources, validateOnly: false })
    await fixture.sleep(1000)
    const startMs = fixture.nowMs()
    const outcomes = await Promise.all(
      Array.from({ length: 100 }, async () => fixture.request(1, api, request)),
    )
    const servedCount = outcomes.filter((one) => one.ok || one.code !== 'THROTTLED').length
    expect(fixture.nowMs() - startMs).toBeGreaterThan(14_000)
    expect(servedCount).toBeGreaterThan(14)
    expect(servedCount).toBeLessThan(28)
  })
})
