/** Tests rebuilding producer state from logs with corrupt ranges. */
import { expect, test, vi } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { epoch, offset } from '../../../../src/base/id.ts'
import { stampBatch } from '../../../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { encodeMarker } from '../../../../src/protocol/core/record/transaction-marker.ts'
import { parseBatches } from '../../../../src/protocol/core/record/parsed-batches.ts'
import { openSimHost } from '../../../../src/host/system/sim-host.ts'
import { ProducerStateManager } from '../../../../src/log/partitions/producer-state-manager.ts'
import { StorageFault } from '../../../../src/ports/fault.ts'
import { segmentHeaderBytes } from '../../../../src/log/storage/files/segment-files.ts'
import { type PartitionLog } from '../../../../src/log/storage/partition-log.ts'
import {
  appendTo,
  createLog,
  StorageFixture,
} from '../../../sim/scenarios/storage/storage-fixture.ts'

async function onLog(work: (log: PartitionLog, world: StorageFixture) => Promise<void>) {
  const settings = { tailCacheBytes: 0, checkpointBytes: 1024 }
  const world = new StorageFixture({ seed: 1, host: openSimHost(), settings })
  await world.scheduler.run(async () => {
    await world.format()
    await work(await createLog(await world.open(), 0), world)
  })
}

/** Appends the first record of a producer's transaction, or the marker that aborts it. */
async function write(log: PartitionLog, id: number, step: 'record' | 'abort'): Promise<void> {
  const at = { baseOffset: log.endOffset(), leaderEpoch: epoch(1) }
  const producer = { id, epoch: 0, baseSequence: 0 }
  const bytes =
    step === 'abort'
      ? encodeMarker({ producerId: id, producerEpoch: 0, isCommit: false, coordinatorEpoch: 0 }, 1)
      : encodeBatch({ ...at, records: [{ timestampMs: 1 }], isTransactional: true, producer })
  stampBatch(bytes, 0, at)
  await log.append(bytes)
}

function segmentPath({ machine }: StorageFixture): string {
  return present(
    machine.disk.filePaths().find((one) => one.endsWith('.segment')),
    'a segment',
  )
}

/** Flips a bit in the header of the batch with this tag. */
function corrupt(world: StorageFixture, tag: string): void {
  const [bytes = new Uint8Array(0)] = world.rawContents().segments.values()
  world.machine.disk.flipBit(segmentPath(world), Buffer.from(bytes).indexOf(tag) - 40)
}

/** Writes an aborted transaction at offsets 0 and 1, an intact batch at 2 and a corrupt batch at 3. */
async function abortThenCorrupt(log: PartitionLog, world: StorageFixture): Promise<void> {
  await write(log, 7, 'record')
  await write(log, 7, 'abort')
  for (const tag of ['sound', 'rotten']) {
    await appendTo(log, tag, { bytes: 2000 })
    await world.sleep(500)
  }
  corrupt(world, 'rotten')
}

const aborted = [{ producerId: 7, first: 0, last: 1 }]

test('transactions before and after a corrupt range are replayed', async () => {
  await onLog(async (log, world) => {
    await write(log, 7, 'record')
    for (const tag of ['sound', 'rotten', 'sound']) {
      await appendTo(log, tag, { bytes: 2000 })
      await world.sleep(500)
    }
    await write(log, 7, 'abort')
    await write(log, 8, 'record')
    corrupt(world, 'rotten')
    const producers = new ProducerStateManager(log, world.clock)
    await producers.load()
    expect(log.corruptFrom()).toBe(2)
    // The range may hold a marker of producer 7, in which case the abort at 4 ends a different transaction.
    expect([0, 3].map((from) => producers.firstUndecidedFrom(offset(from)))).toEqual([0, undefined])
    expect(producers.openTransactions()).toMatchObject([{ producerId: 8, first: 5 }])
  })
})

// Simulator seed 179828510852908, scenario `transactions`.
test('a truncated corrupt range does not affect earlier records, even while the segment table still lists it', async () => {
  await onLog(async (log, world) => {
    await abortThenCorrupt(log, world)
    await log.truncateTo(offset(3))
    const producers = new ProducerStateManager(log, world.clock)
    await producers.load()
    expect(log.corruptFrom()).toBeUndefined()
    expect(producers.abortedIn(offset(0), offset(3))).toEqual(aborted)
    await world.sleep(500)
    world.kill()
    expect((await world.open()).report.uncleanLogs, 'unclean logs at the next start').toEqual([])
  })
})

test('a failed read has registered its corrupt range, whenever a truncation races with it', async () => {
  for (let afterMs = 0; afterMs < 0.6; afterMs += 0.05)
    await onLog(async (log, world) => {
      await abortThenCorrupt(log, world)
      await appendTo(log, 'last', { bytes: 2000 })
      await world.sleep(500)
      const lasting = { afterCount: 0, isPersistent: true, pathPrefix: `${world.path}/segments` }
      world.machine.disk.faults.inject({ on: 'read', code: 'io', ...lasting })
      const truncation = world.sleep(afterMs).then(async () => log.truncateTo(offset(4)))
      const reading = (async () => log.read({ from: offset(3), bytesMax: 1 }))()
      await expect(reading).rejects.toMatchObject({ code: 'corrupt' })
      expect(log.corruptFrom(), `truncated after ${afterMs} ms`).toBe(3)
      await truncation
    })
})

test('a read that fails without a corrupt range skips nothing and leaves the state unloaded', async () => {
  await onLog(async (log, world) => {
    await write(log, 7, 'record')
    await write(log, 7, 'abort')
    const producers = new ProducerStateManager(log, world.clock)
    vi.spyOn(log, 'read').mockRejectedValueOnce(new StorageFault('corrupt', 'a block of the table'))
    await expect(producers.load()).rejects.toMatchObject({ code: 'corrupt' })
    expect(producers.lastStableOffset(offset(2))).toBe(0)
    await producers.load()
    expect(producers.abortedIn(offset(0), offset(2))).toEqual(aborted)
  })
})

test.each([
  { what: 'kind', at: 69, bit: 0 },
  { what: 'key length', at: 65, bit: 3 },
])(
  'a marker with a corrupt $what is quarantined and does not end its transaction',
  async ({ at, bit }) => {
    await onLog(async (log, world) => {
      await write(log, 7, 'record')
      log.checkpointSoon()
      await world.sleep(500)
      const markerAt = (await log.read({ from: offset(0), bytesMax: 1 })).bytes
      await write(log, 7, 'abort')
      log.checkpointSoon()
      await world.sleep(500)
      world.machine.disk.flipBit(segmentPath(world), segmentHeaderBytes + markerAt + at, bit)
      const producers = new ProducerStateManager(log, world.clock)
      await producers.load()
      expect(producers.firstUndecidedFrom(offset(0))).toBe(0)
      expect(log.corruptFrom()).toBe(1)
    })
  },
)

test('a corrupt record does not hide an adjacent marker', async () => {
  await onLog(async (log, world) => {
    await Promise.all([write(log, 7, 'record'), write(log, 7, 'abort')])
    log.checkpointSoon()
    await world.sleep(500)
    world.machine.disk.flipBit(segmentPath(world), segmentHeaderBytes + 63)
    const producers = new ProducerStateManager(log, world.clock)
    await producers.load()
    expect(producers.abortedIn(offset(0), offset(2))).toEqual(aborted)
  })
})

test('a log that was truncated and regrew to the same offset gets a new snapshot', async () => {
  await onLog(async (log, world) => {
    const producers = new ProducerStateManager(log, world.clock)
    for (const id of [7, 8]) {
      await log.restartAt(offset(0))
      producers.invalidate()
      await write(log, id, 'record')
      await producers.load()
      producers.save()
    }
    await log.startAt(offset(1))
    expect(new ProducerStateManager(log, world.clock).describe()).toMatchObject([{ producerId: 8 }])
  })
})

test('a snapshot that a full directory did not accept is saved again', async () => {
  await onLog(async (log, world) => {
    await write(log, 7, 'record')
    const producers = new ProducerStateManager(log, world.clock)
    await producers.load()
    world.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    log.checkpointSoon()
    while (log.directory().state() === 'online') await world.sleep(1)
    producers.save()
    expect(log.producersSnapshot()).toBeUndefined()
    while (log.directory().state() !== 'online') await world.sleep(100)
    producers.save()
    expect(log.producersSnapshot()?.endOffset).toBe(1)
  })
})

test('a truncation removes the producers and transactions of the truncated records', async () => {
  await onLog(async (log, world) => {
    for (const id of [7, 8]) await write(log, id, 'record')
    const producers = new ProducerStateManager(log, world.clock)
    await producers.load()
    await log.truncateTo(offset(1))
    producers.invalidate()
    await producers.load()
    expect(producers.describe()).toMatchObject([{ producerId: 7 }])
    expect(producers.openTransactions()).toMatchObject([{ producerId: 7 }])
    const retry = { producerId: 8, producerEpoch: 0, firstSequence: 0, recordCount: 1 }
    expect(producers.check(retry)).toMatchObject({ type: 'accept' })
  })
})

test('a state that skipped a range is discarded once the range is no longer corrupt', async () => {
  await onLog(async (log, world) => {
    for (const step of ['record', 'abort', 'record'] as const) {
      await write(log, 7, step)
      log.checkpointSoon()
      await world.sleep(500)
    }
    const { disk } = world.machine
    const markerAt = (await log.read({ from: offset(0), bytesMax: 1 })).bytes
    const flip = (): void => {
      disk.flipBit(segmentPath(world), segmentHeaderBytes + markerAt + 69, 0)
    }
    flip()
    // The disk has no space to persist the quarantine.
    disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    const producers = new ProducerStateManager(log, world.clock)
    await producers.load()
    expect(log.corruptFrom()).toBe(1)
    flip()
    await world.sleep(10_000)
    expect(log.corruptFrom()).toBeUndefined()
    producers.save()
    for (const each of [new ProducerStateManager(log, world.clock), producers]) {
      await each.load()
      expect(each.abortedIn(offset(0), offset(3))).toEqual(aborted)
    }
  })
})

/** Producer 7 has a record at offset 0 and a corrupt marker at 1. Producer 8 has an open transaction at 2. */
async function withCorruptMarker(log: PartitionLog, world: StorageFixture) {
  for (const [id, step] of [
    [7, 'record'],
    [7, 'abort'],
    [8, 'record'],
  ] as const) {
    await write(log, id, step)
    log.checkpointSoon()
    await world.sleep(500)
  }
  const markerAt = (await log.read({ from: offset(0), bytesMax: 1 })).bytes
  world.machine.disk.flipBit(segmentPath(world), segmentHeaderBytes + markerAt + 69, 0)
  const producers = new ProducerStateManager(log, world.clock)
  await producers.load()
  producers.save()
  return producers
}

test('a snapshot over a corrupt range preserves the producers and the undecided records', async () => {
  await onLog(async (log, world) => {
    await withCorruptMarker(log, world)
    const restored = new ProducerStateManager(log, world.clock)
    expect(restored.isCurrent(), 'without reading the log').toBe(true)
    expect(restored.firstUndecidedFrom(offset(0))).toBe(0)
    expect(restored.lastStableOffset(offset(3))).toBe(2)
    const append = { producerId: 7, producerEpoch: 0, recordCount: 1 }
    expect(restored.check({ ...append, firstSequence: 0 })).toMatchObject({ type: 'duplicate' })
    expect(restored.check({ ...append, firstSequence: 9 })).toMatchObject({ type: 'accept' })
  })
})

test('once retention deletes a corrupt marker, snapshots no longer contain its transaction', async () => {
  await onLog(async (log, world) => {
    const producers = await withCorruptMarker(log, world)
    await log.startAt(offset(2))
    await write(log, 8, 'abort')
    producers.appended(
      parseBatches(
        present((await log.read({ from: offset(3), bytesMax: 1 })).slices[0], 'a marker'),
      ),
    )
    producers.save()
    const restored = new ProducerStateManager(log, world.clock)
    expect(restored.lastStableOffset(offset(4))).toBe(4)
    expect(log.producersSnapshot()?.bytes[0], 'a format that older releases read').toBe(2)
  })
})

test('a snapshot that was loaded at the log end offset is saved again only after an append', async () => {
  await onLog(async (log, world) => {
    await write(log, 7, 'record')
    const before = new ProducerStateManager(log, world.clock)
    await before.load()
    before.save()
    const save = vi.spyOn(log, 'saveProducers')
    const producers = new ProducerStateManager(log, world.clock)
    producers.maybeSave()
    expect(save).not.toHaveBeenCalled()
    await write(log, 7, 'abort')
    await producers.load()
    producers.save()
    expect(log.producersSnapshot()?.endOffset).toBe(2)
  })
})
