/**
 * The ballast holds disk space and inodes that are released when the disk fills up despite the reserve. That is enough to
 * recover the directory, after which records can be deleted. The space is a file of random bytes, which no file system
 * can compress. The inodes are empty files, which are created last.
 */
import { StorageFault } from '../../../ports/fault.ts'
import { type FileStore } from '../../../ports/file-store.ts'
import { type Telemetry } from '../../../ports/telemetry.ts'
import { type StorageSettings } from '../storage-settings.ts'
import { closeOnFailure } from './close-on-failure.ts'

export const ballastInodeCount = 24

const bytesName = 'ballast'
const inodesName = 'ballast-inodes'

export interface BallastDeps {
  readonly files: FileStore
  readonly telemetry: Telemetry
  readonly path: string
  readonly settings: StorageSettings
}

/** Creates the ballast unless it is complete. A crash or a full disk can interrupt its creation. */
export async function ensureBallast({ files, path, settings }: BallastDeps): Promise<void> {
  const [bytesPath, inodesPath] = [`${path}/${bytesName}`, `${path}/${inodesName}`]
  if ((await files.exists(bytesPath)) && (await files.exists(`${inodesPath}/${ballastInodeCount}`)))
    return
  await files.remove(inodesPath)
  await files.remove(bytesPath)
  const file = await files.open(bytesPath, { mode: 'create' })
  await closeOnFailure(file, async () => file.allocate(settings.ballastBytes, 'cached', 'random'))
  await file.close()
  await files.makeDirectory(inodesPath)
  for (let number = 1; number <= ballastInodeCount; number++)
    await (await files.open(`${inodesPath}/${number}`, { mode: 'create' })).close()
}

/** Deletes the ballast, and returns true if it did. Faults are ignored, because opening the directory reports them. */
export async function releaseBallast({ files, path, telemetry }: BallastDeps): Promise<boolean> {
  try {
    if (!(await files.exists(`${path}/${bytesName}`))) return false
    await files.remove(`${path}/${bytesName}`)
    await files.remove(`${path}/${inodesName}`)
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    return false
  }
  telemetry.log('warn', 'ballast-released', { path })
  return true
}
