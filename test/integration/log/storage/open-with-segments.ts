/** Opens a directory whose segment files a test observes. */
import { type File } from '../../../../src/ports/file-store.ts'
import { type LogDirectory } from '../../../../src/log/storage/log-directory.ts'
import { type StorageFixture } from '../../../sim/scenarios/storage/storage-fixture.ts'

/** Opens the directory of a `StorageFixture`, and passes each segment file that it opens through `wrap`. */
export async function openWithSegments(
  world: StorageFixture,
  wrap: (file: File) => File,
): Promise<LogDirectory> {
  return world.open(world.settings, ({ files, stores }) => ({
    stores,
    files: Object.assign(
      { ...files },
      {
        open: async (...args: Parameters<typeof files.open>) => {
          const file = await files.open(...args)
          return args[0].endsWith('.segment') ? wrap(file) : file
        },
      },
    ),
  }))
}
