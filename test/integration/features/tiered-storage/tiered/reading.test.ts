/** Tests that reads of a tiered topic differ from local reads only in latency. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { epoch, offset, partitionIndex } from '../../../../../src/base/id.ts'
import { batchOf, offsetsOf, withBrokers } from '../../../log/broker/broker-fixture.ts'
import { numbers, withTieredCluster, storeSettings, tiered } from './tiered-fixture.ts'
import { SimObjectStore } from '../../../../../src/features/tiered-storage/sim/sim-object-store.ts'

test('clients see the log start offset, not the local start offset, and can read everything from there', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const topicId = await fixture.topic('t', [1], tiered)
      const nowMs = fixture.cluster.clock.wallMs()
      const send = async () => fixture.produce(1, topicId, { bytes: batchOf(['x'], nowMs) })
      for (let count = 0; count < 5; count++) await send()
      await fixture.until(() => fixture.replica(1, 't')?.log.startOffset() === 5)
      expect(await send()).toMatchObject({ baseOffset: 5, logStartOffset: 0 })
      const topicPartition = { topicId, partition: partitionIndex(0) }
      const earliest = { ...topicPartition, question: { type: 'earliest' } } as const
      const partitions = [earliest, { ...earliest, isLocal: true } as const]
      expect(await fixture.request(1, 'list-offsets', { partitions })).toMatchObject({
        value: { partitions: [{ offset: 0 }, { offset: 5 }] },
      })
      const beganAtMs = fixture.nowMs()
      const fetched = await fixture.fetch(1, topicId, { from: 0, waitMs: 10_000 })
      expect(offsetsOf(fetched)[0]).toBe(0)
      expect(fetched?.logStartOffset).toBe(0)
      // The fetch completes when the records are loaded, without waiting for its timeout.
      expect(fixture.nowMs() - beganAtMs).toBeLessThan(200)
      const deletion = { waitMsMax: 1000, partitions: [{ ...topicPartition, before: offset(2) }] }
      expect(await fixture.request(1, 'delete-records', deletion)).toMatchObject({
        value: { partitions: [{ lowWatermark: 2 }] },
      })
      expect(await fixture.fetch(1, topicId, { from: 1 })).toMatchObject({
        error: { code: 'OFFSET_OUT_OF_RANGE' },
        logStartOffset: 2,
      })
    },
    storeSettings,
  )
})

test('a fetch returns local records immediately while the store hangs', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const [old, fresh] = [
        await fixture.topic('old', [1], tiered),
        await fixture.topic('fresh', [1]),
      ]
      const bytes = () => batchOf(['x'], fixture.cluster.clock.wallMs())
      for (const topicId of [old, fresh]) await fixture.produce(1, topicId, { bytes: bytes() })
      await fixture.until(() => fixture.replica(1, 'old')?.log.startOffset() === 1)
      fixture.cluster.find(SimObjectStore).faults = () => 'hung'
      const beganAtMs = fixture.nowMs()
      const partitions = [old, fresh].map((topicId) => ({
        topicId,
        partition: partitionIndex(0),
        fetchOffset: offset(0),
        bytesMax: 1000,
      }))
      const request = {
        waitMsMax: 5000,
        bytesMin: 1,
        bytesMax: 9000,
        isolation: 'committed',
        partitions,
      } as const
      const outcome = await fixture.request(1, 'fetch', request)
      expect(fixture.nowMs() - beganAtMs).toBeLessThan(10)
      expect(outcome.ok && outcome.value.partitions.map(offsetsOf)).toEqual([[], [0]])
    },
    storeSettings,
  )
})

test('aborted records stay hidden after a restart, even if their transaction spans many objects', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    const [kept, lost] = ['kept', 'lost'].map((transactionalId) =>
      fixture.client.producer({ transactionalId }),
    )
    const aborting = lost?.transaction(async (aborted) => {
      for (const value of numbers(0, 12)) {
        await aborted.send('t', { value: 'lost'.padEnd(1000) })
        await kept?.transaction(async (committed) => committed.send('t', { value }))
      }
      await fixture.on.sleep(1000)
      // Nothing is uploaded at or after the first record of an open transaction.
      expect(fixture.manifest()?.objects).toEqual([])
      throw new Error('abort')
    })
    await expect(aborting).rejects.toThrow('abort')
    await fixture.awaitLocalStart([1], 37)
    expect(fixture.manifest()?.objects.length).toBeGreaterThan(2)
    fixture.on.cluster.stop(fixture.node(1), 'kill')
    fixture.on.cluster.start(fixture.node(1))
    expect(await fixture.values()).toEqual(numbers(0, 12))
    expect(await fixture.values('uncommitted')).toHaveLength(24)
  })
})

test('a timestamp search finds the same record as in a local topic, wherever the start offsets are', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    await fixture.admin.createTopic('plain', { partitions: 1 })
    const nowMs = fixture.on.cluster.clock.wallMs() - 600_000
    const timeOf = (index: number): number => nowMs + index * 10 + (index % 7 === 3 ? 300 : 0)
    const producer = fixture.client.producer({ lingerMs: 0 })
    const send = async (from: number, to: number): Promise<void> => {
      for (let index = from; index < to; index++)
        for (const topic of ['t', 'plain'])
          await producer.send(topic, { value: 'x'.repeat(400), timestampMs: timeOf(index) })
    }
    const compare = async (): Promise<void> => {
      const times = [-5, 0, 35, 200, 335, 500, 680, 700, 900].map((ms) => nowMs + ms)
      const questions = times.map((timestampMs) => ({ type: 'at-time', timestampMs }) as const)
      for (const question of [...questions, { type: 'max-timestamp' } as const])
        expect(await fixture.offsetOf(question)).toBe(await fixture.offsetOf(question, 'plain'))
    }
    await send(0, 40)
    await fixture.awaitLocalStart([1], 40)
    await compare()
    await fixture.alter({ 'local.retention.bytes': '-1' })
    await send(40, 50)
    await compare()
    for (const topic of ['t', 'plain'])
      await fixture.admin.deleteRecords(topic, [{ partition: 0, before: 18 }])
    await compare()
  })
})

test('a new leader that cannot reach the store never reports remote records as deleted', async () => {
  await withTieredCluster(3, async (fixture) => {
    await fixture.create([1, 2, 3])
    await fixture.send(0, 20)
    await fixture.awaitLocalStart([1, 2, 3], 20)
    await fixture.on.sleep(500)
    fixture.store.faults = () => 'refused'
    await fixture.failOver(1, 2)
    await fixture.send(20, 22)
    // The leader uses the manifest that it cached as a follower.
    expect(await fixture.offsetOf({ type: 'earliest' })).toBe(0)
    const reading = fixture.values()
    await fixture.on.sleep(5000)
    fixture.store.faults = () => undefined
    expect(await reading).toEqual(numbers(0, 22))
  })
})

test('a new leader reads from a store that rejects writes', async () => {
  await withTieredCluster(3, async (fixture) => {
    await fixture.create([1, 2, 3])
    await fixture.send(0, 5)
    await fixture.awaitLocalStart([1, 2, 3], 5)
    fixture.store.faults = ({ operation }) =>
      ['get', 'read'].includes(operation) ? undefined : 'refused'
    await fixture.failOver(1, 2)
    expect(await fixture.values()).toEqual(numbers(0, 5))
  })
})

test('an epoch’s offsets are known when only the store has its records', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const topicId = await fixture.topic('t', [1, 2, 3], tiered)
      const send = async (to: number) =>
        fixture.produce(to, topicId, { bytes: batchOf(['x'], fixture.cluster.clock.wallMs()) })
      await send(1)
      fixture.cluster.stop(fixture.node(1), 'kill')
      await fixture.until(() => fixture.replica(2, 't')?.state.leader() !== undefined)
      await send(2)
      await fixture.until(() => fixture.replica(2, 't')?.log.startOffset() === 2)
      const partitions = [{ topicId, partition: partitionIndex(0), epoch: epoch(0) }]
      expect(await fixture.request(2, 'offset-for-leader-epoch', { partitions })).toMatchObject({
        value: { partitions: [{ end: { epoch: 0, endOffset: 1 } }] },
      })
      const earliest = [
        { topicId, partition: partitionIndex(0), question: { type: 'earliest' } },
      ] as const
      expect(await fixture.request(2, 'list-offsets', { partitions: earliest })).toMatchObject({
        value: { partitions: [{ offset: 0, offsetEpoch: 0 }] },
      })
    },
    storeSettings,
  )
})

test.each([
  ['is gone', /is missing .*\.records, which its manifest lists/],
  [
    'is damaged',
    /\.records in sim:\/\/bucket cannot be used: offsets 0 to \d+ have a wrong checksum/,
  ],
])(
  'a consumer is told which object %s, gets no wrong data, and resumes when the object is restored',
  async (how, expected) => {
    await withTieredCluster(1, async (fixture) => {
      await fixture.create([1])
      await fixture.send(0, 5)
      await fixture.awaitLocalStart([1], 5)
      const key = present(fixture.keys('.records')[0], 'an object')
      const original = present(fixture.store.objects.get(key), key)
      if (how === 'is gone') fixture.store.objects.delete(key)
      else fixture.store.objects.set(key, original.with(7, 9))
      const warnings: unknown[] = []
      const log = (_level: string, _event: string, fields = {}): number =>
        warnings.push(JSON.stringify(fields))
      const consumer = fixture.on
        .newClient({}, { telemetry: { log } })
        .consumer({ from: 'earliest' })
      const first = consumer.subscribe('t').next()
      await fixture.on.sleep(6000)
      expect(warnings.join()).toMatch(expected)
      fixture.store.objects.set(key, original)
      expect(await first).toMatchObject({ value: { offset: 0 } })
    })
  },
)

test('many consumers at different offsets make progress with a small cache, which never exceeds its limit', async () => {
  await withTieredCluster(
    1,
    async (fixture) => {
      const topics = ['a', 'b', 'c', 'd', 'e', 'f']
      for (const topic of topics) await fixture.create([1], {}, topic)
      await Promise.all(topics.map(async (topic) => fixture.send(0, 30, topic)))
      for (const topic of topics) await fixture.awaitLocalStart([1], 30, topic)
      let isRead = false
      const reading = Promise.all(topics.map(async (topic) => fixture.values('committed', topic)))
      const sizes: number[] = []
      const watching = async (): Promise<void> => {
        while (!isRead) {
          await fixture.on.sleep(20)
          sizes.push((await fixture.admin.describeLogDirs(1))[0]?.objectStore?.cacheBytes ?? 0)
        }
      }
      const [values] = await Promise.all([reading.finally(() => (isRead = true)), watching()])
      expect(values).toEqual(topics.map(() => numbers(0, 30)))
      expect(Math.max(...sizes)).toBeGreaterThan(0)
      expect(Math.max(...sizes)).toBeLessThanOrEqual(80_000)
    },
    { 'remote.log.cache.bytes': '80000' },
  )
})

test.each(['copy', 'fetch'])(
  'remote.log.manager.%s.max.bytes.per.second is enforced',
  async (direction) => {
    await withTieredCluster(
      1,
      async (fixture) => {
        await fixture.create([1])
        const beganAtMs = fixture.on.nowMs()
        await fixture.send(0, 100)
        await fixture.awaitLocalStart([1], 100)
        expect(await fixture.values()).toHaveLength(100)
        // The records total 31 kB, and the last object is not delayed.
        expect(fixture.on.nowMs() - beganAtMs).toBeGreaterThan(8000)
        expect(fixture.on.nowMs() - beganAtMs).toBeLessThan(16_000)
      },
      { [`remote.log.manager.${direction}.max.bytes.per.second`]: '3000' },
    )
  },
)

test('a timestamp search or deletion on a hanging store fails with the reason before its deadline, and leaves no requests queued', async () => {
  await withTieredCluster(
    1,
    async (fixture) => {
      await fixture.create([1])
      await fixture.send(0, 5)
      await fixture.awaitLocalStart([1], 5)
      let requestCount = 0
      fixture.store.faults = ({ operation }) => {
        if (operation === 'read') requestCount += 1
        return 'hung'
      }
      const soon = { timeoutMs: 1000 }
      const search = async () =>
        fixture.admin.listOffsets('t', { type: 'at-time', timestampMs: 1 }, soon)
      const searches = await Promise.allSettled(Array.from({ length: 40 }, search))
      expect(searches.at(-1)).toMatchObject({ status: 'rejected' })
      await expect(
        fixture.admin.listOffsets('t', { type: 'at-time', timestampMs: 1 }, { timeoutMs: 3000 }),
      ).rejects.toThrow(/did not respond in time/)
      await expect(
        fixture.admin.deleteRecords('t', [{ partition: 0, before: 2 }], { timeoutMs: 3000 }),
      ).rejects.toThrow(/did not respond in time/)
      await fixture.on.sleep(30_000)
      expect(requestCount).toBe(16)
    },
    { 'remote.log.request.timeout.ms': '20000', 'remote.log.manager.task.interval.ms': '1000' },
  )
})

test('one fetch returns remote records of many partitions, including a batch larger than the cache and the response limit', async () => {
  await withTieredCluster(
    1,
    async (fixture) => {
      await fixture.admin.createTopic('t', { partitions: 14, config: tiered })
      await using producer = fixture.client.producer()
      const sizes = Array.from({ length: 14 }, (_, partition) => (partition === 9 ? 600_000 : 10))
      await Promise.all(
        sizes.map(async (size, partition) =>
          producer.send('t', { partition, value: 'x'.repeat(size) }),
        ),
      )
      const hosted = [...(fixture.on.cluster.partsOf(fixture.node(1))?.hosted() ?? [])]
      await fixture.on.until(() => hosted.every(({ log }) => log.startOffset() === 1))
      const beganAtMs = fixture.on.nowMs()
      expect((await fixture.values()).map(({ length }) => length).toSorted()).toEqual(
        sizes.toSorted(),
      )
      expect(fixture.on.nowMs() - beganAtMs).toBeLessThan(3000)
    },
    { 'remote.log.cache.bytes': '400000' },
  )
})

test('queue workers receive records that only the store has', async () => {
  await withTieredCluster(1, async (fixture) => {
    await fixture.create([1])
    await fixture.send(0, 30)
    await fixture.awaitLocalStart([1], 30)
    const offsets: number[] = []
    const stop = new AbortController()
    await fixture.client.queue('t', { group: 'workers', from: 'earliest' }).run(
      ({ offset: at }) => {
        if (offsets.push(at) === 30) stop.abort()
      },
      { signal: stop.signal },
    )
    expect(offsets.map(String)).toEqual(numbers(0, 30))
  })
})
