/** The storage checker's comparison of producer snapshots, which the crash tests take from a recovered log. */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../src/base/id.ts'
import { openSimHost } from '../../../../src/host/system/sim-host.ts'
import { CompactedLog } from '../../../sim/scenarios/storage/compacted-log.ts'
import { keyedBatch } from '../../../sim/scenarios/storage/keyed-log.ts'
import {
  LogModel,
  producersAfter,
  readRecovered,
} from '../../../sim/scenarios/storage/log-model.ts'
import { createLog, StorageFixture } from '../../../sim/scenarios/storage/storage-fixture.ts'

/** A batch of two records with the same key, of which compaction removes the first. */
function batchAt(base: number, leaderEpoch = 0, fill = 'x'): Uint8Array {
  const record = ['key', fill.repeat(3000)] as const
  return keyedBatch(base, [record, record], leaderEpoch)
}

function snapshotAfter(batch: Uint8Array, endOffset: number) {
  return { endOffset: offset(endOffset), epoch: epoch(0), bytes: producersAfter(batch) }
}

test('a snapshot after a compacted batch matches the appended batch, unless its epoch differs', async () => {
  const world = new StorageFixture({ seed: 1, host: openSimHost() })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 0, 'ack', 8192)
    const compacted = new CompactedLog(true)
    const model = new LogModel(0, 'ack', compacted)
    for (let base = 0; base < 20; base += 2) {
      model.append(base, base + 2, batchAt(base))
      await log.append(batchAt(base))
      await world.sleep(300)
    }
    await compacted.compact(log, world.clock)
    const end = compacted.compactedTo
    const recovered = new LogModel(0, 'ack', compacted)
    recovered.adopt(await readRecovered(log))
    const last = recovered.bytesFrom(end - 1)
    expect(producersAfter(last)).not.toEqual(producersAfter(batchAt(end - 2)))
    expect(model.checkProducers(snapshotAfter(last, end))).toBeUndefined()
    expect(model.checkProducers(snapshotAfter(batchAt(end - 2, 1), end))).toMatch('different')
    await directory.close()
  })
})

test('a snapshot after a batch that was never compacted must match its whole header', () => {
  const model = new LogModel(0, 'ack', new CompactedLog(true))
  model.append(0, 2, batchAt(0))
  expect(model.checkProducers(snapshotAfter(batchAt(0), 2))).toBeUndefined()
  expect(model.checkProducers(snapshotAfter(batchAt(0, 0, 'y'), 2))).toMatch('different')
})
