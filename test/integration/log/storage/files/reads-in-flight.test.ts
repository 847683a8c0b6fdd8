/** Tests a read that is in flight while retention deletes its segment file. */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { offset } from '../../../../../src/base/id.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { type FileStore } from '../../../../../src/ports/file-store.ts'
import { Notifier } from '../../../../../src/runtime/notifier.ts'
import {
  createBatch,
  createLog,
  StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()

/** Wraps a file store so that reads block while `isHolding` is set, until `release` is called. */
class HeldReads {
  isHolding = false
  count = 0
  readonly #notifier = new Notifier()

  release(): void {
    this.isHolding = false
    this.#notifier.notify()
  }

  wrap(files: FileStore): FileStore {
    return {
      ...files,
      open: async (path, options) => {
        const file = await files.open(path, options)
        return {
          read: async (position, length) => {
            if (this.isHolding) {
              this.count += 1
              await this.#notifier.wait()
            }
            return file.read(position, length)
          },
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

test('an in-flight read returns its records even if retention deletes their file', async () => {
  const settings = { tailCacheBytes: 0, checkpointBytes: 1 }
  const world = new StorageFixture({ seed: 'retention', host, settings })
  const segmentPaths = (): readonly string[] =>
    world.machine.disk.filePaths().filter((path) => path.endsWith('.segment'))
  await world.scheduler.run(async () => {
    await world.format()
    const held = new HeldReads()
    const directory = await world.open(undefined, (disk) => ({
      ...disk,
      files: held.wrap(disk.files),
    }))
    const log = await createLog(directory, 0, 'ack', 8192)
    const batches = Array.from({ length: 12 }, (_, base) =>
      createBatch({ base, tag: 'old', bytes: 4000 }),
    )
    for (const batch of batches) await log.append(batch)
    await world.sleep(300)
    const before = segmentPaths()
    held.isHolding = true
    const read = log.read({ from: offset(0), bytesMax: 1 })
    while (held.count === 0) await world.sleep(1)
    await log.startAt(log.endOffset())
    while (segmentPaths().some((path) => before.includes(path))) await world.sleep(1)
    held.release()
    expect(concatBytes((await read).slices)).toEqual(batches[0])
    const after = async (): Promise<unknown> => log.read({ from: offset(0), bytesMax: 1 })
    await expect(after()).rejects.toMatchObject({ code: 'not-found' })
    expect(log.corruptFrom()).toBeUndefined()
    await directory.close()
  })
})
