/** Tests when a log's producer state snapshots are written to the table, and when they are deleted. */
import { expect, test } from 'vitest'
import { epoch, offset, type Offset } from '../../../../../src/base/id.ts'
import { EpochHistory } from '../../../../../src/protocol/core/record/epoch-history.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { type KeyValueOperation } from '../../../../../src/ports/key-value-store.ts'
import { type ProducersSnapshot } from '../../../../../src/log/storage/log-query.ts'
import {
  ProducersSnapshots,
  type LogRange,
} from '../../../../../src/log/storage/table/producers-snapshots.ts'
import { lastOffsetOf } from '../../../../../src/log/storage/table/keys.ts'
import {
  createBatch,
  createLog,
  StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()
const oneSegment = (): Offset => offset(0)

function snapshotAt(end: number, of = 1): ProducersSnapshot {
  return { endOffset: offset(end), epoch: epoch(of), bytes: Uint8Array.of(end) }
}

/** Returns a log range in epoch 1, and in epoch 2 from `changedAt` on. */
function logTo(end: number, changedAt?: number): LogRange {
  const epochs = new EpochHistory([{ epoch: epoch(1), startOffset: offset(0) }])
  if (changedAt !== undefined) epochs.assign(epoch(2), offset(changedAt))
  return { start: offset(0), end: offset(end), epochs }
}

function kindsOf(operations: readonly KeyValueOperation[]): readonly string[] {
  return operations.map(({ type }) => type)
}

test('a snapshot is written when the table reaches its offset, not before', () => {
  const snapshots = new ProducersSnapshots(1)
  snapshots.offer(snapshotAt(10))
  expect(snapshots.planWrites(logTo(9), oneSegment)).toEqual([])
  expect(snapshots.newest(logTo(10))).toEqual(snapshotAt(10))
  expect(kindsOf(snapshots.planWrites(logTo(12), oneSegment))).toEqual(['put'])
  expect(snapshots.planWrites(logTo(13), oneSegment)).toEqual([])
})

test('while the table lags, only the oldest and the newest pending snapshot are kept', () => {
  const snapshots = new ProducersSnapshots(1)
  for (const end of [10, 20, 30, 40]) snapshots.offer(snapshotAt(end))
  expect(kindsOf(snapshots.planWrites(logTo(15), oneSegment))).toEqual(['put'])
  expect(snapshots.newest(logTo(15))).toEqual(snapshotAt(10))
  expect(kindsOf(snapshots.planWrites(logTo(40), oneSegment))).toEqual(['put'])
  expect(snapshots.newest(logTo(40))).toEqual(snapshotAt(40))
})

test('a snapshot of records that were truncated and replaced is not written', () => {
  const snapshots = new ProducersSnapshots(1)
  snapshots.offer(snapshotAt(10))
  expect(snapshots.planWrites(logTo(12, 8), oneSegment)).toEqual([])
  expect(snapshots.newest(logTo(12, 8))).toBeUndefined()
})

test('a snapshot at the log start is valid, and is deleted by a truncation below it', () => {
  const snapshots = new ProducersSnapshots(1)
  snapshots.offer(snapshotAt(10))
  expect(snapshots.isPendingAt(offset(10))).toBe(true)
  expect(snapshots.isPendingAt(offset(11))).toBe(false)
  const emptied: LogRange = { start: offset(10), end: offset(10), epochs: new EpochHistory() }
  expect(kindsOf(snapshots.planWrites(emptied, oneSegment))).toEqual(['put'])
  expect(snapshots.isPendingAt(offset(10))).toBe(false)
  expect(snapshots.newest(emptied)).toEqual(snapshotAt(10))
  snapshots.truncateTo(offset(10))
  expect(snapshots.planWrites(emptied, oneSegment)).toEqual([])
  snapshots.truncateTo(offset(9))
  expect(snapshots.newest(emptied)).toBeUndefined()
  expect(kindsOf(snapshots.planWrites(emptied, oneSegment))).toEqual(['delete'])
})

test('the newest two snapshots are kept, plus the last one of a few earlier segments', () => {
  const snapshots = new ProducersSnapshots(1)
  const segmentOver = (end: Offset): Offset => offset(Math.floor((end - 1) / 100) * 100)
  const rows = new Set<number>()
  for (let end = 10; end <= 1000; end += 10) {
    snapshots.offer(snapshotAt(end))
    for (const { type, key } of snapshots.planWrites(logTo(end), segmentOver)) {
      const at = lastOffsetOf(key)
      if (type === 'put') rows.add(at)
      else rows.delete(at)
    }
  }
  expect([...rows]).toEqual([700, 800, 900, 990, 1000])
})

test('after a crash a log has the snapshot that matches its table, whatever the journal holds beyond it', async () => {
  const world = new StorageFixture({ seed: 3, host })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 1)
    await log.append(createBatch({ base: 0, tag: 'large', bytes: 100_000 }))
    log.saveProducers({ ...snapshotAt(1), epoch: log.lastEpoch() ?? epoch(0) })
    await world.sleep(1000)
    await log.append(createBatch({ base: 1, tag: 'small', bytes: 300 }))
    log.saveProducers({ ...snapshotAt(2), epoch: log.lastEpoch() ?? epoch(0) })
    world.kill()
    const [same] = (await world.open()).logs()
    expect(same?.endOffset()).toBe(2)
    expect(same?.producersSnapshot()?.endOffset).toBe(1)
  })
})
