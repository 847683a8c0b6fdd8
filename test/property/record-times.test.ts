/**
 * Compares offset lookup by timestamp with a plain list of records. The logs have deleted prefixes, offset gaps from
 * compaction, and batch headers that overstate their maximum timestamp.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { crc32c } from '../../src/base/crc32c.ts'
import { setInt32, setInt64 } from '../../src/base/big-endian.ts'
import { epoch, offset, type Offset } from '../../src/base/id.ts'
import {
  batchHeaderBytes,
  crcFrom,
  withCompressedRecords,
} from '../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../src/protocol/core/record/batch-writer.ts'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import {
  TimestampLookup,
  type TimestampAndOffset,
} from '../../src/log/partitions/timestamp-lookup.ts'
import { type PartitionLog } from '../../src/log/storage/partition-log.ts'
import { simCompressor } from '../../src/testkit/sim/runtime/sim-compressor.ts'
import { createLog, StorageFixture } from '../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()
const compressor = simCompressor()
const timeMax = 40

/**
 * One batch: the offset gap before it, its timestamps, and by how much its header overstates the maximum
 * (`lie`).
 */
const batch = fc.record({
  gap: fc.integer({ min: 0, max: 3 }),
  times: fc.array(fc.integer({ min: -1, max: timeMax }), { minLength: 1, maxLength: 4 }),
  lie: fc.oneof({ weight: 4, arbitrary: fc.constant(0) }, fc.integer({ min: 1, max: 20 })),
  codec: fc.constantFrom('none' as const, 'lz4' as const),
})

const history = fc.record({
  batches: fc.array(batch, { minLength: 1, maxLength: 30 }),
  where: fc.constantFrom('memory', 'disk', 'disk, reopened'),
  bytes: fc.constantFrom(20, 1500),
  /** The log start offset and the end of the committed records, as fractions of the log. */
  startShare: fc.double({ min: 0, max: 1, noNaN: true }),
  endShare: fc.double({ min: 0, max: 1, noNaN: true }),
})

type History = typeof history extends fc.Arbitrary<infer T> ? T : never

/** A log with a generated history, the records that are visible to consumers, and the offset where they end. */
interface LogFixture {
  readonly log: PartitionLog
  readonly records: readonly TimestampAndOffset[]
  readonly upTo: Offset
  readonly lookup: TimestampLookup
}

async function onLog(of: History, work: (fixture: LogFixture) => Promise<void>): Promise<void> {
  const isOnDisk = of.where !== 'memory'
  const settings = isOnDisk ? { tailCacheBytes: 0, checkpointBytes: 1 } : {}
  const world = new StorageFixture({ seed: 1, host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    let log = await createLog(await world.open(), 0, 'ack', 4096)
    const all: TimestampAndOffset[] = []
    const ends: Offset[] = []
    for (const { gap, times, lie, codec } of of.batches) {
      const base = log.endOffset() + gap
      times.forEach((timestampMs, index) => {
        all.push({ offset: offset(base + index), timestampMs })
      })
      await log.appendFetched(await encoded({ base, times, lie, codec, bytes: of.bytes }))
      ends.push(log.endOffset())
    }
    const start = offset(Math.floor(log.endOffset() * of.startShare))
    await log.startAt(start)
    if (isOnDisk) await world.sleep(300)
    if (of.where === 'disk, reopened') {
      world.kill()
      const again = await world.open()
      log = again.find(log.topicId, log.partition) ?? log
    }
    const upTo = ends[Math.floor((ends.length - 1) * of.endShare)] ?? offset(0)
    const records = all.filter(({ offset: at }) => at >= start && at < upTo)
    const lookup = new TimestampLookup({ compressor, clock: world.clock })
    await work({ log, records, upTo, lookup })
  })
}

async function encoded(of: {
  readonly base: number
  readonly times: readonly number[]
  readonly lie: number
  readonly codec: 'none' | 'lz4'
  readonly bytes: number
}): Promise<Uint8Array> {
  const plain = encodeBatch({
    records: of.times.map((timestampMs) => ({ value: new Uint8Array(of.bytes), timestampMs })),
    baseOffset: offset(of.base),
    leaderEpoch: epoch(1),
  })
  const section = plain.subarray(batchHeaderBytes)
  const records = of.codec === 'none' ? section : await compressor.compress(of.codec, section)
  const bytes = withCompressedRecords(plain, 0, { codec: of.codec, records })
  setInt64(bytes, 35, Math.max(...of.times) + of.lie)
  setInt32(bytes, 17, crc32c(bytes.subarray(crcFrom)))
  return bytes
}

test('a timestamp lookup finds the first visible record with that timestamp or a later one', async () => {
  await fc.assert(
    fc.property(
      history,
      fc.array(fc.integer({ min: 0, max: timeMax + 22 }), { minLength: 5, maxLength: 5 }),
      async (of, times) => {
        await onLog(of, async ({ log, records, upTo, lookup }) => {
          const limits = { upTo, deadlineAtMs: Infinity }
          for (const timestampMs of times) {
            const expected = records.find((record) => record.timestampMs >= timestampMs)
            const found = await lookup.firstAt(log, timestampMs, limits)
            expect(found).toEqual(
              expected === undefined ? 'none' : expect.objectContaining(expected),
            )
          }
        })
      },
    ),
    { numRuns: 60 },
  )
})

test('the max-timestamp lookup finds the first visible record with the greatest timestamp', async () => {
  await fc.assert(
    fc.property(history, async (of) => {
      await onLog(of, async ({ log, records, upTo, lookup }) => {
        const greatestMs = Math.max(-1, ...records.map(({ timestampMs }) => timestampMs))
        const expected =
          greatestMs < 0 ? undefined : records.find(({ timestampMs }) => timestampMs === greatestMs)
        const found = await lookup.maxTimestamp(log, { upTo, deadlineAtMs: Infinity })
        expect(found).toEqual(expected === undefined ? 'none' : expect.objectContaining(expected))
      })
    }),
    { numRuns: 60 },
  )
})
