/** Tests that pending reads of adjacent logs in a shared file are merged into one disk read. */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { offset } from '../../../../../src/base/id.ts'
import { releaseSlice } from '../../../../../src/base/buffer-refcount.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { StorageFault } from '../../../../../src/ports/fault.ts'
import { type FileStore } from '../../../../../src/ports/file-store.ts'
import { type LogRead } from '../../../../../src/log/storage/log-query.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import {
  createBatch,
  createLog,
  StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()
/** More than the number of concurrent reads, so that some have to wait. */
const logCount = 40

/**
 * Records the reads of batches from segment files. The first file that is read at `badPosition` gets a bad sector
 * there.
 */
class WatchedReads {
  readonly lengths: number[] = []
  badPosition = Infinity
  #badPath: string | undefined

  wrap(files: FileStore): FileStore {
    return {
      ...files,
      open: async (path, options) => {
        const file = await files.open(path, options)
        const read = async (position: number, length: number): Promise<Uint8Array> => {
          const isRecordRead = path.endsWith('.segment') && length > 100
          if (isRecordRead) this.lengths.push(length)
          if (
            isRecordRead &&
            position <= this.badPosition &&
            this.badPosition < position + length
          ) {
            this.#badPath ??= path
            if (path === this.#badPath) throw new StorageFault('io', 'a bad sector')
          }
          return file.read(position, length)
        }
        return {
          read,
          submit: file.submit.bind(file),
          sync: async () => file.sync(),
          size: async () => file.size(),
          allocate: async (length) => file.allocate(length),
          close: async () => file.close(),
        }
      },
    }
  }
}

/** Runs `work` with logs of one batch each, which were written to the same file together. */
async function withNeighbours(
  work: (logs: readonly PartitionLog[], reads: WatchedReads) => Promise<void>,
): Promise<void> {
  const settings = { tailCacheBytes: 0, checkpointBytes: 1 }
  const world = new StorageFixture({ seed: 'neighbours', host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    const reads = new WatchedReads()
    const directory = await world.open(undefined, (disk) => ({
      ...disk,
      files: reads.wrap(disk.files),
    }))
    const logs: PartitionLog[] = []
    for (let index = 0; index < logCount; index++) logs.push(await createLog(directory, index))
    await Promise.all(logs.map(async (log, index) => log.append(batchOf(index))))
    await world.sleep(300)
    reads.lengths.length = 0
    await work(logs, reads)
    await directory.close()
  })
}

function batchOf(index: number): Uint8Array {
  return createBatch({ base: 0, tag: `log ${index}`, bytes: 4000 })
}

async function readFrom(log: PartitionLog): Promise<Uint8Array> {
  return concatBytes((await log.read({ from: offset(0), bytesMax: 1e6 })).slices)
}

test('pending reads of adjacent logs are merged', async () => {
  await withNeighbours(async (logs, reads) => {
    const found = await Promise.all(logs.map(readFrom))
    expect(found).toEqual(logs.map((_, index) => batchOf(index)))
    expect(reads.lengths.length).toBeLessThan(logCount / 2)
  })
})

test('in a merged read, only the log with the unreadable bytes fails', async () => {
  await withNeighbours(async (logs, reads) => {
    reads.badPosition = 64 + 1.5 * batchOf(0).length
    const found = await Promise.allSettled(logs.map(readFrom))
    const lost = found.flatMap(({ status }, index) => (status === 'rejected' ? [index] : []))
    expect(lost).toHaveLength(1)
    expect(logs.map((log) => log.corruptFrom() !== undefined)).toEqual(
      logs.map((_, index) => lost.includes(index)),
    )
  })
})

test('a reader that releases its buffers does not affect other readers', async () => {
  await withNeighbours(async (logs) => {
    const read = async (log: PartitionLog): Promise<LogRead> =>
      log.read({ from: offset(0), bytesMax: 1e6 })
    const reads = await Promise.all(logs.flatMap((log) => [read(log), read(log)]))
    for (const [index, { slices }] of reads.entries())
      if (index % 2 === 0) slices.forEach(releaseSlice)
    const kept = reads.filter((_, index) => index % 2 === 1)
    const written = logs.map((_, index) => batchOf(index))
    expect(kept.map(({ slices }) => concatBytes(slices))).toEqual(written)
    expect(await Promise.all(logs.map(readFrom))).toEqual(written)
  })
})
