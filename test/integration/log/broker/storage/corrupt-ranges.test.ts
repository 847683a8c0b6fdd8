/** Tests that replicas repair each other by range, and continue past a range that none of them has. */
import { describe, expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { epoch, offset as toOffset, partitionIndex } from '../../../../../src/base/id.ts'
import { stampBatch } from '../../../../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import { parseBatches } from '../../../../../src/protocol/core/record/parsed-batches.ts'
import { encodeMarker } from '../../../../../src/protocol/core/record/transaction-marker.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { type Transport } from '../../../../../src/ports/transport.ts'
import { type PortsHook } from '../../../../../src/testkit/sim/sim-cluster.ts'
import { keyedBatch, valuesByKey } from '../../../../sim/scenarios/storage/keyed-log.ts'
import { storeSettings } from '../../../features/tiered-storage/tiered/tiered-fixture.ts'
import { alter, withBrokers, type BrokerFixture } from '../broker-fixture.ts'
import { corruptJournal, corruptRecord, readableRecords } from '../corrupt-segments.ts'
import {
  allOffsets,
  consume,
  fill,
  offsetsOn,
  problemsOn,
  recordCount,
  settings,
  stopAndShrink,
  valueOf,
  without,
} from './corrupt-ranges-fixture.ts'
import { sample } from '../../../../sample.ts'

const scrubbing = { ...settings, 'log.scrub.interval.ms': '3000' }

test.each([{ places: [3, 14] }, { places: [3, 14, 20] }])(
  'corrupt records $places in the journals of the replicas lose none after a power loss',
  async ({ places }) => {
    await withBrokers(3, async (fixture) => {
      const brokers = places.map((_, at) => at + 1)
      const id = await fixture.topic('t', brokers)
      for (const n of allOffsets)
        await fixture.produce(1, id, { bytes: keyedBatch(0, [[`k${n}`, valueOf(n)]]) })
      for (const broker of brokers) fixture.cluster.stop(fixture.node(broker), 'power-loss')
      for (const [at, n] of places.entries()) corruptJournal(fixture, at + 1, `record-${n}-`)
      for (const broker of brokers) fixture.cluster.start(fixture.node(broker))
      await fixture.sleep(20_000)
      for (const broker of brokers) expect(await offsetsOn(fixture, broker)).toEqual(allOffsets)
      expect(await consume(fixture, id)).toEqual({ read: allOffsets, lost: [] })
      expect((await fixture.describe('t')).isr).toHaveLength(brokers.length)
    })
  },
)

describe.each(['body', 'length', 'base offset'] as const)('a corrupt %s', (part) => {
  test.each(
    sample(
      [
        { places: [3, 14], policy: 'delete' },
        { places: [14, 12], policy: 'delete' },
        { places: [3, 14, 25], policy: 'delete' },
        { places: [25, 3, 14], policy: 'compact' },
      ],
      2,
    ),
  )(
    'in records $places of the replicas loses none, with cleanup.policy=$policy',
    async ({ places, policy }) => {
      await withBrokers(
        3,
        async (fixture) => {
          const brokers = places.map((_, at) => at + 1)
          const id = await fixture.topic('t', brokers, { 'cleanup.policy': policy })
          await fill(fixture, id)
          for (const [at, n] of places.entries())
            corruptRecord(fixture, at + 1, `record-${n}-`, part)
          expect(await consume(fixture, id)).toEqual({ read: allOffsets, lost: [] })
          await fixture.sleep(10_000)
          for (const broker of brokers) expect(await offsetsOn(fixture, broker)).toEqual(allOffsets)
          expect(await fixture.describe('t')).toMatchObject({
            leader: 1,
            leaderEpoch: 0,
            isr: brokers,
          })
          expect(
            await fixture.produce(1, id, { bytes: keyedBatch(0, [['k', 'v']]) }),
          ).toMatchObject({ baseOffset: recordCount })
        },
        scrubbing,
      )
    },
  )

  test('costs a single replica at most its batch, also after a power loss', async () => {
    await withBrokers(
      1,
      async (fixture) => {
        const id = await fixture.topic('t', [1])
        await fill(fixture, id)
        corruptRecord(fixture, 1, 'record-14-', part)
        const lost = part === 'body' ? [14] : []
        expect(await consume(fixture, id)).toEqual({ read: without(...lost), lost })
        fixture.cluster.stop(fixture.node(1), 'power-loss')
        fixture.cluster.start(fixture.node(1))
        await fixture.until(() => fixture.isRunning(fixture.node(1)))
        expect(await consume(fixture, id)).toEqual({ read: without(...lost), lost })
        expect(fixture.replica(1, 't')?.state.registration()?.uncleanElectionCount).toBe(0)
        expect(await problemsOn(fixture, 1)).toEqual(
          lost.map(() => ({
            condition: 'lost',
            topics: ['t'],
            detail: 'offsets 14 to 14 of t-0 on broker 1',
          })),
        )
      },
      settings,
    )
  })
})

test.each(['ack', 'interval'])(
  'a range that no replica has stops neither replication nor writes, with flush=%s',
  async (flush) => {
    await withBrokers(
      3,
      async (fixture) => {
        const id = await fixture.topic('t', [1, 2, 3], { flush })
        await stopAndShrink(fixture, 3)
        await fill(fixture, id)
        for (const broker of [1, 2]) corruptRecord(fixture, broker, 'record-14-')
        fixture.cluster.start(fixture.node(3))
        await fixture.sleep(15_000)
        expect(await fixture.describe('t')).toMatchObject({ isr: [1, 2, 3] })
        expect(
          await fixture.produce(1, id, { bytes: keyedBatch(0, [['k', valueOf(30)]]) }),
        ).toMatchObject({ baseOffset: 30 })
        await fixture.sleep(3000)
        // The follower that never had the record must not skip it when it leads.
        fixture.cluster.stop(fixture.node(3), 'power-loss')
        fixture.cluster.start(fixture.node(3))
        await fixture.sleep(15_000)
        const moves = [{ topic: 't', partition: partitionIndex(0), replicas: [3] as never }]
        expect(
          await fixture.request(1, 'alter-reassignments', { partitions: moves }),
        ).toMatchObject({ ok: true })
        await fixture.until(() => fixture.replica(3, 't')?.state.leader() !== undefined)
        expect(await consume(fixture, id, 31)).toEqual({ read: [...without(14), 30], lost: [14] })
      },
      settings,
    )
  },
)

test('a replica that returns with the only intact copy repairs the leader, and the follower that was sent a hole', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3])
      await stopAndShrink(fixture, 3)
      await fill(fixture, id)
      fixture.cluster.stop(fixture.node(2), 'kill')
      corruptRecord(fixture, 1, 'record-14-')
      fixture.cluster.start(fixture.node(3))
      await fixture.sleep(20_000)
      expect(await fixture.produce(1, id)).toMatchObject({ baseOffset: recordCount })
      expect(await fixture.fetch(1, id, { from: 14 })).toMatchObject({
        error: { code: 'KAFKA_STORAGE_ERROR' },
      })
      expect(await problemsOn(fixture, 3)).toMatchObject([{ condition: 'corrupt' }])
      fixture.cluster.start(fixture.node(2))
      await fixture.sleep(15_000)
      for (const broker of [1, 3]) {
        expect(await offsetsOn(fixture, broker)).toEqual([...allOffsets, recordCount])
        expect(await problemsOn(fixture, broker)).toEqual([])
      }
    },
    settings,
  )
})

test('a reassignment waits for a replica that it removes while that may have the only intact copy', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2])
      await fill(fixture, id)
      await stopAndShrink(fixture, 2)
      corruptRecord(fixture, 1, 'record-14-')
      const moves = [{ topic: 't', partition: partitionIndex(0), replicas: [1, 3] as never }]
      await fixture.request(1, 'alter-reassignments', { partitions: moves })
      await fixture.sleep(20_000)
      expect(await fixture.produce(1, id)).toMatchObject({ baseOffset: recordCount })
      fixture.cluster.start(fixture.node(2))
      await fixture.sleep(20_000)
      expect(await fixture.describe('t')).toMatchObject({ replicas: [1, 3] })
      expect(await offsetsOn(fixture, 3)).toEqual([...allOffsets, recordCount])
    },
    settings,
  )
})

test('a leader hands over to an ISR member whose release serves no ranges, and keeps its log', async () => {
  const withoutRanges: PortsHook = (_, __, ports) => {
    const connect: Transport['connect'] = (options) => {
      const channel = ports.transport.connect(options)
      const request = channel.request.bind(channel)
      return Object.assign(channel, {
        request: async (...args: Parameters<typeof request>) =>
          args[0] === 'read-range'
            ? reject('UNSUPPORTED_VERSION', 'unimplemented')
            : request(...args),
      })
    }
    const transport = Object.create(ports.transport) as Transport
    return { ...ports, transport: Object.assign(transport, { connect }) }
  }
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2])
      await fill(fixture, id)
      corruptRecord(fixture, 1, 'record-14-')
      expect(await consume(fixture, id)).toEqual({ read: allOffsets, lost: [] })
      expect(await fixture.leaderOf('t')).toBe(2)
      expect(await offsetsOn(fixture, 1)).toEqual(without(14))
    },
    settings,
    withoutRanges,
  )
})

test('a leader whose disk returns nothing that it writes hands over', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2])
      await fill(fixture, id)
      const reads = { on: 'read', code: 'io', afterCount: 0, isPersistent: true } as const
      fixture.node(1).machine.disk.faults.inject({ ...reads, pathPrefix: '/data/segments' })
      expect(await consume(fixture, id)).toEqual({ read: allOffsets, lost: [] })
    },
    settings,
  )
})

test('an extent whose headers cannot be corrected is replaced as a whole', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2])
      await fill(fixture, id)
      corruptRecord(fixture, 1, 'record-14-', 'header')
      expect(await consume(fixture, id)).toEqual({ read: allOffsets, lost: [] })
    },
    settings,
  )
})

test('a leader repairs an uploaded range from tiered storage', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const id = await fixture.topic('t', [1], { 'retention.ms': '-1', 'local.retention.ms': '-1' })
      await fill(fixture, id)
      await alter(fixture, 1, 't', { key: 'remote.storage.enable', value: 'true' })
      await fixture.sleep(20_000)
      corruptRecord(fixture, 1, 'record-14-')
      expect(await consume(fixture, id)).toEqual({ read: allOffsets, lost: [] })
      expect(await offsetsOn(fixture, 1)).toEqual(allOffsets)
    },
    { ...settings, ...storeSettings, 'log.retention.check.interval.ms': '300000' },
  )
})

describe('replicas that are compacted differently', () => {
  /** Only broker `compacted` compacts. The key `secret` is written beside `first`, and deleted beside `second`. */
  async function writeAndCompact(
    fixture: BrokerFixture,
    compacted: number,
    beforeFirst?: () => Promise<void>,
  ): Promise<ReadonlyMap<string, string>> {
    const configs = {
      'cleanup.policy': 'compact',
      'segment.bytes': '16384',
      'min.cleanable.dirty.ratio': '0',
    }
    const id = await fixture.topic('t', [1, 2], { ...configs, 'delete.retention.ms': '1000' })
    // As for a backup, a compaction that seems to be running keeps others from starting.
    const paused = present(fixture.replica(3 - compacted, 't'), 'a replica')
    paused.compaction = Promise.resolve()
    const expected = new Map<string, string>()
    const put = async (...records: [string, string | undefined][]) => {
      await fixture.produce(1, id, { bytes: keyedBatch(0, records) })
      for (const [key, value] of records)
        if (value === undefined) expected.delete(key)
        else expected.set(key, value)
    }
    const more = async (): Promise<void> => {
      for (let n = 0; n < 16; n++) await put([`k${n % 5}`, 'x'.repeat(5000)])
      await fixture.sleep(1500)
    }
    await beforeFirst?.()
    await put(['secret', 'old'], ['first', 'record-1-'.padEnd(200, 'y')])
    await more()
    await put(['secret', undefined], ['second', 'record-2-'.padEnd(200, 'y')])
    for (let round = 0; round < 5; round++) await more()
    const keys = async (broker: number) =>
      (await readableRecords(fixture, broker)).map(({ key }) => key)
    expect(await keys(compacted)).not.toContain('secret')
    expect(await keys(3 - compacted)).toContain('secret')
    return expected
  }

  test('bring back no record of an aborted transaction', async () => {
    await withBrokers(
      3,
      async (fixture) => {
        const expected = await writeAndCompact(fixture, 1, async () => {
          const hosted = present(fixture.replica(1, 't'), 'a replica')
          const producer = { id: 7, epoch: 0, baseSequence: 0 }
          const records = [{ key: utf8('aborted'), value: utf8('x'), timestampMs: 1 }]
          const place = { baseOffset: toOffset(0), leaderEpoch: epoch(0) }
          const abort = { producerId: 7, producerEpoch: 0, isCommit: false, coordinatorEpoch: 0 }
          for (const bytes of [
            encodeBatch({ ...place, records, producer, isTransactional: true }),
            encodeMarker(abort, 1),
          ]) {
            stampBatch(bytes, 0, { ...place, baseOffset: hosted.log.endOffset() })
            await new Promise((resolve) => {
              hosted.appendAsLeader(parseBatches(bytes), fixture.nowMs(), resolve)
            })
          }
        })
        // Without an intact header, the whole start of the extent is replaced.
        corruptRecord(fixture, 1, 'record-1-', 'header')
        await fixture.sleep(15_000)
        const values = valuesByKey(await readableRecords(fixture, 1))
        expect([values.get('first'), values.has('aborted')]).toEqual([expected.get('first'), false])
      },
      { ...scrubbing, 'log.cleaner.backoff.ms': '200' },
    )
  })

  test.each(
    sample([
      { compacted: 1, corrupt: [[1, 1]] },
      { compacted: 1, corrupt: [[2, 2]] },
      { compacted: 2, corrupt: [[2, 1]] },
      { compacted: 2, corrupt: [[1, 2]] },
      {
        compacted: 1,
        corrupt: [
          [1, 2],
          [2, 1],
        ],
      },
      {
        compacted: 2,
        corrupt: [
          [2, 2],
          [1, 1],
        ],
      },
    ]),
  )(
    'keep every value and no deleted key, if broker $compacted has compacted and [broker, record] $corrupt are corrupt',
    async ({ compacted, corrupt }) => {
      await withBrokers(
        3,
        async (fixture) => {
          const expected = await writeAndCompact(fixture, compacted)
          for (const [broker = 0, n] of corrupt) corruptRecord(fixture, broker, `record-${n}-`)
          const check = async (): Promise<void> => {
            await fixture.sleep(15_000)
            for (const broker of [1, 2]) {
              expect(valuesByKey(await readableRecords(fixture, broker))).toEqual(expected)
              expect(fixture.replica(broker, 't')?.log.corruptRanges()).toEqual([])
            }
          }
          await check()
          expect(fixture.cluster.telemetry.lines().map(({ event }) => event)).toContain(
            'range-repaired',
          )
          for (const broker of [1, 2]) {
            fixture.cluster.stop(fixture.node(broker), 'power-loss')
            fixture.cluster.start(fixture.node(broker))
            await fixture.sleep(10_000)
          }
          await check()
        },
        { ...scrubbing, 'log.cleaner.backoff.ms': '200' },
      )
    },
  )
})

test('an unclean election resets no compacted follower before its leader has the records', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2], { 'cleanup.policy': 'compact' })
      const put = async (from: number, to: number) => {
        for (let n = from; n < to; n++)
          await fixture.produce(1, id, { bytes: keyedBatch(0, [[`k${n}`, valueOf(n)]]) })
      }
      await put(0, 20)
      await stopAndShrink(fixture, 2)
      await put(20, 200)
      // The follower is cut off while it is catching up.
      fixture.cluster.start(fixture.node(2))
      await fixture.until(() => (fixture.replica(2, 't')?.log.endOffset() ?? 0) > 20)
      const { links } = fixture.cluster.network
      links.cut(fixture.node(1).host, fixture.node(2).host)
      await fixture.sleep(2500)
      expect(fixture.replica(2, 't')?.log.endOffset()).toBeLessThan(200)
      corruptRecord(fixture, 1, 'record-3-')
      const partitions = [{ topic: 't', partition: partitionIndex(0) }]
      await fixture.request(3, 'elect-leaders', {
        partitions,
        isUnclean: true,
        replica: fixture.node(1).planned.id,
      })
      links.healAll()
      await fixture.sleep(30_000)
      expect(fixture.replica(1, 't')?.state.registration()).toMatchObject({
        uncleanElectionCount: 1,
        isr: [1, 2],
      })
      for (const broker of [1, 2]) expect(await offsetsOn(fixture, broker)).toHaveLength(200)
    },
    { ...settings, 'replica.fetch.response.max.bytes': '65536' },
  )
})

test.each(sample([0, 20_000]))(
  'after a power loss with min.insync.replicas=1, a longer log outside the last known ELR leads, if it returns %i ms later',
  async (delayMs) => {
    await withBrokers(
      5,
      async (fixture) => {
        const id = await fixture.topic('t', [1, 2], {
          flush: 'interval',
          'min.insync.replicas': '1',
        })
        for (let n = 0; n < 5; n++) await fixture.produce(1, id)
        // The follower's process dies, which loses nothing that it has written.
        await stopAndShrink(fixture, 2)
        fixture.cluster.stop(fixture.node(1), 'power-loss')
        await fixture.sleep(5000)
        fixture.cluster.start(fixture.node(1))
        await fixture.until(() => fixture.replica(1, 't') !== undefined)
        expect(fixture.replica(1, 't')?.log.endOffset()).toBeLessThan(5)
        await fixture.sleep(delayMs)
        fixture.cluster.start(fixture.node(2))
        await fixture.sleep(15_000)
        expect([1, 2].map((broker) => fixture.replica(broker, 't')?.log.endOffset())).toEqual([
          5, 5,
        ])
      },
      { 'log.flush.interval.ms': '60000' },
    )
  },
)
