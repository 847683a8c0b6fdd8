/** Checks, on real files, that a log with a very large number of small extents can be dropped like any other. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { storagePorts } from '../../../src/app/server/storage-ports.ts'
import { clusterId, epoch, nodeId, offset } from '../../../src/base/id.ts'
import { type Extent, extentRow } from '../../../src/log/storage/table/extent.ts'
import { LogDirectory } from '../../../src/log/storage/log-directory.ts'
import { LogTable, put } from '../../../src/log/storage/table/log-table.ts'
import { SharedTally } from '../../../src/log/storage/files/shared-tally.ts'
import {
  createLog,
  partition,
  smallStorage,
  topicOf,
} from '../../sim/scenarios/storage/storage-fixture.ts'

/** More than the maximum number of arguments of one function call. */
const extentCount = 140_000

/** Returns an extent of one batch. Its file need not exist for the extent to be removed. */
function extentAt(index: number): Extent {
  return {
    first: offset(index),
    next: offset(index + 1),
    epoch: epoch(1),
    batchCount: 1,
    maxTimestampMs: 1,
    headersCrc: 0,
    length: 100,
    segmentId: 900,
    fileId: 900,
    position: 64 + index * 100,
  }
}

test('a log with more extents than fit in one argument list is dropped, and its directory stays online', async () => {
  const root = mkdtempSync(join(tmpdir(), 'sluice-many-'))
  const owner = {
    path: join(root, 'data'),
    clusterId: clusterId('C'.repeat(22)),
    nodeId: nodeId(1),
  }
  const ports = storagePorts()
  const open = async (): Promise<LogDirectory> =>
    LogDirectory.open({ ...owner, ports, settings: smallStorage })
  try {
    await LogDirectory.format({ ...ports, ...owner })
    const first = await open()
    await createLog(first, 0)
    await first.close()

    const store = await ports.stores.open(`${owner.path}/table`, { create: false })
    const table = new LogTable(1, offset(0))
    const extents = Array.from({ length: extentCount }, (_, index) => extentAt(index))
    const { operations } = table.planExtents(extents, new SharedTally())
    await store.batch([...operations, put(table.tail())], { sync: true })
    expect(await store.get(extentRow(1, extentAt(7)).key)).toBeDefined()
    await store.close()

    const directory = await open()
    expect(directory.find(topicOf(0), partition)?.endOffset()).toBe(extentCount)
    await directory.dropLog(topicOf(0), partition)
    await directory.close()
    expect(directory.state()).toBe('online')
    const again = await open()
    expect(again.logs()).toEqual([])
    await again.close()
  } finally {
    rmSync(root, { recursive: true, force: true })
  }
})
