/**
 * Tests the removal of stray files. Files that no table row refers to are removed some time after an open, but never
 * one that a log still writes to.
 */
import { expect, test } from 'vitest'
import { type FileWrite } from '../../../../../src/ports/file-store.ts'
import { type Ports } from '../../../../../src/ports/ports.ts'
import { createLog, readAll } from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { expectIntact, withFixture, sleepOutside, Writer } from '../../../../sim/crash-matrix.ts'

const kib = 1024
const settings = {
  journalBytes: 256 * kib,
  journalFirstBytes: 256 * kib,
  directBytesMin: 2 * kib,
  ownFileBytesMin: 16 * kib,
  checkpointBytes: 4 * kib,
  uncheckpointedBytesMax: 1024 * kib,
  sharedFileBytes: 1024 * kib,
  topicWriterCount: 1,
}
/** Position of the owning log's ID in a segment file's header. The ID is 0 for a shared file. */
const ownerAt = 44

/** Blocks all journal writes once a log has written to a dedicated file, which tears that group. */
class TornGroup {
  isTorn = false
  readonly #owned = new Set<string>()

  wrap(files: Ports['files']): Ports['files'] {
    return {
      ...files,
      open: async (path, options) => {
        const file = await files.open(path, options)
        return {
          read: async (position, length) => file.read(position, length),
          submit: (write, listener) => {
            if (!this.#blocks(path, write)) file.submit(write, listener)
          },
          sync: async () => file.sync(),
          size: async () => file.size(),
          allocate: async (length) => file.allocate(length),
          close: async () => file.close(),
        }
      },
    }
  }

  #blocks(path: string, { position, slices }: FileWrite): boolean {
    const [first] = slices
    if (path.endsWith('.segment') && position === 0 && first !== undefined) {
      const owner = new DataView(first.buffer, first.byteOffset).getUint32(ownerAt)
      if (owner !== 0) this.#owned.add(path)
    }
    if (position > 0 && this.#owned.has(path)) this.isTorn = true
    return this.isTorn && path.endsWith('.journal')
  }
}

test('a segment file that only the journal refers to is not a stray', async () => {
  await withFixture(
    'stray',
    async (world) => {
      const torn = new TornGroup()
      const directory = await world.open(undefined, ({ files, stores }) => ({
        stores,
        files: torn.wrap(files),
      }))
      await new Writer(await createLog(directory, 1, 'ack', 1e9)).append(4, 3 * kib) // the shared file is ready
      await world.sleep(500)
      const writer = new Writer(await createLog(directory, 0, 'ack', 1e9))
      const writing = writer.append(3, 3 * kib).then(async () => writer.append(100, 20 * kib))
      writing.catch(() => undefined)
      while (!torn.isTorn) await sleepOutside(world, 1)
      await sleepOutside(world, 10)
      world.kill()
      const again = await expectIntact(world, [writer])
      const after = new Writer(await createLog(again, 0, 'ack', 1e9))
      after.batches.push(...writer.batches)
      for (let left = 6; left > 0; left--) {
        await after.append(1, 20 * kib)
        await world.sleep(100)
      }
      await again.removeStrays()
      await world.sleep(1000)
      world.kill()
      const bytes = await readAll(await createLog(await world.open(), 0))
      expect(sumOf(bytes)).toBe(sumOf(after.batches))
    },
    { settings },
  )
})

function sumOf(slices: readonly Uint8Array[]): number {
  return slices.reduce((sum, { length }) => sum + length, 0)
}
