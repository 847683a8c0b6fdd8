/** Helpers for the crash matrix tests: a formatted fixture, writers that remember their batches, and comparisons. */
import { expect } from 'vitest'
import { concatBytes } from '../../src/base/bytes.ts'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { type LogDirectory } from '../../src/log/storage/log-directory.ts'
import { type PartitionLog } from '../../src/log/storage/partition-log.ts'
import { type StorageSettings } from '../../src/log/storage/storage-settings.ts'
import {
  createBatch,
  createLog,
  readAll,
  StorageFixture,
} from './scenarios/storage/storage-fixture.ts'

const host = openSimHost()
/** Settings that disable checkpoints. */
export const noCheckpoint = {
  checkpointBytes: 1e9,
  uncheckpointedBytesMax: 1e9,
} satisfies Partial<StorageSettings>

/** Runs `work` on a newly formatted machine. */
export async function withFixture(
  seed: string | number,
  work: (world: StorageFixture) => Promise<void>,
  options: { readonly settings?: Partial<StorageSettings>; readonly markEachGroup?: boolean } = {},
): Promise<void> {
  const world = new StorageFixture({ seed, host, ...options })
  await world.scheduler.run(async () => {
    await world.format()
    await work(world)
  })
}

/** Appends batches sequentially, and remembers how many were acknowledged. */
export class Writer {
  readonly log: PartitionLog
  readonly batches: Uint8Array[] = []
  ackedCount = 0

  constructor(log: PartitionLog) {
    this.log = log
  }

  async append(count: number, bytes: number, leaderEpoch = 1): Promise<void> {
    for (let left = count; left > 0; left--) {
      const tag = `${this.batches.length} `
      const batch = createBatch({ base: this.log.endOffset(), tag, bytes, epoch: leaderEpoch })
      this.batches.push(batch)
      await this.log.append(batch)
      this.ackedCount = this.batches.length
    }
  }
}

/** Asserts that the log holds a prefix of `batches`, and returns its length. */
export async function expectPrefix(
  log: PartitionLog,
  batches: readonly Uint8Array[],
): Promise<number> {
  const found = concatBytes(await readAll(log))
  const count: number = log.endOffset()
  expect(Buffer.concat(batches.slice(0, count)).equals(found)).toBe(true)
  expect(log.durableOffset()).toBe(count)
  return count
}

/** Opens the directory, and asserts that each log holds all acknowledged batches of its writer and no foreign bytes. */
export async function expectIntact(
  world: StorageFixture,
  writers: readonly Writer[],
): Promise<LogDirectory> {
  const directory = await world.open()
  for (const [index, writer] of writers.entries()) {
    const count = await expectPrefix(await createLog(directory, index), writer.batches)
    expect(count).toBeGreaterThanOrEqual(writer.ackedCount)
    writer.batches.length = count
  }
  return directory
}

/** Lets time pass until the disk has started `count` syncs. */
export async function untilSyncs(world: StorageFixture, count: number): Promise<void> {
  const { faults } = world.machine.disk
  while (faults.count('sync') < count) await sleepOutside(world, 0.01)
}

/** Lets time pass even if the process is killed. */
export async function sleepOutside(world: StorageFixture, ms: number): Promise<void> {
  await new Promise<void>((resolve) => {
    world.scheduler.after(ms, resolve)
  })
}

/** Returns the total size of all segment files. */
export function segmentBytes(world: StorageFixture): number {
  let bytes = 0
  for (const path of world.machine.disk.filePaths()) {
    const entry = world.machine.disk.find(path)
    if (path.endsWith('.segment') && entry?.type === 'file') bytes += entry.inode.size
  }
  return bytes
}
