import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { epoch, offset } from '../../../../src/base/id.ts'
import { stampBatch } from '../../../../src/core/record/batch-header.ts'
import { encodeBatch } from '../../../../src/core/record/batch-writer.ts'
import { encodeMarker } from '../../../../src/core/record/transaction-marker.ts'
import { openSimHost } from '../../../../src/edge/system/sim-host.ts'
import { PartitionProducers } from '../../../../src/engine/partitions/partition-producers.ts'
import { type PartitionLog } from '../../../../src/engine/storage/partition-log.ts'
import { appendTo, makeLog, StorageWorld } from '../../../../src/sim/storage/storage-world.ts'

async function onLog(work: (log: PartitionLog, world: StorageWorld) => Promise<void>) {
  const settings = { tailCacheBytes: 0, settleBytes: 1024 }
  const world = new StorageWorld({ seed: 1, host: openSimHost(), settings })
  await world.scheduler.run(async () => {
    await world.format()
    await work(await makeLog(await world.open(), 0), world)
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

test('transactions before and behind a damaged range are read from the log', async () => {
  await onLog(async (log, world) => {
    await write(log, 7, 'record')
    for (const tag of ['sound', 'rotten', 'sound']) {
      await appendTo(log, tag, { bytes: 2000 })
      await world.pass(500)
    }
    await write(log, 7, 'abort')
    await write(log, 8, 'record')
    const { disk } = world.machine
    const path = present(
      disk.filePaths().find((one) => one.endsWith('.segment')),
      'a segment',
    )
    const [bytes = new Uint8Array(0)] = world.asItLies().segments.values()
    disk.flipBit(path, Buffer.from(bytes).indexOf('rotten') - 40) // in the header of its batch
    const producers = new PartitionProducers(log, world.clock)
    await producers.load()
    expect(log.damagedFrom()).toBe(2)
    expect(producers.abortedIn(offset(0), offset(6))).toEqual([
      { producerId: 7, first: 0, last: 4 },
    ])
    expect(producers.openTransactions()).toMatchObject([{ producerId: 8, first: 5 }])
  })
})

test('a log that was cut and has grown to the same end gets a snapshot again', async () => {
  await onLog(async (log, world) => {
    const producers = new PartitionProducers(log, world.clock)
    for (const id of [7, 8]) {
      await log.restartAt(offset(0))
      producers.invalidate()
      await write(log, id, 'record')
      await producers.load()
      producers.save()
    }
    await log.startAt(offset(1))
    expect(new PartitionProducers(log, world.clock).describe()).toMatchObject([{ producerId: 8 }])
  })
})
