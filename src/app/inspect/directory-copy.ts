/**
 * Opens a temporary copy of a log directory, so that inspection disturbs neither a running node nor the original files.
 * The copy goes through normal recovery and is removed afterwards.
 */
import { existsSync } from 'node:fs'
import { copyFile, cp, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { settings, type Settings } from '../../config/settings.ts'
import { StorageFault } from '../../ports/fault.ts'
import { markName } from '../../log/storage/directory/commit-mark.ts'
import { snapshotDirectoryName } from '../../cluster/raft/snapshot-files.ts'
import { withAdvice } from '../../log/storage/directory/open-advice.ts'
import { LogDirectory } from '../../log/storage/log-directory.ts'
import { type DirectoryMarker, markerName, readMarker } from '../../log/storage/directory/marker.ts'
import {
  dataStorageSettings,
  metadataStorageSettings,
  type StorageSettings,
} from '../../log/storage/storage-settings.ts'
import { systemCodeOf } from '../../host/system/files/file-fault.ts'
import { storagePorts } from '../server/storage-ports.ts'

/** The subdirectory that holds the segment table. */
export const tableDirectory = 'table'

const copyAttemptsMax = 20

export interface CopyOptions {
  readonly kind: 'data' | 'metadata'
  /** Selects segment files to skip. By default all are copied. */
  readonly without?: (fileName: string) => boolean
}

/** Reads the marker file of a log directory. Rejects if there is none. */
export async function markerAt(path: string): Promise<DirectoryMarker> {
  if (existsSync(join(path, markerName))) return readMarker(storagePorts().files, resolve(path))
  const problem = existsSync(path) ? 'is not a log directory' : 'does not exist'
  throw new Error(`${path} ${problem}: specify a directory of log.dirs, or metadata.log.dir`)
}

/** Copies the directory at `path`, calls `inspect` with the opened copy, and removes the copy. */
export async function withDirectoryCopy<T>(
  path: string,
  options: CopyOptions,
  inspect: (directory: LogDirectory) => Promise<T>,
): Promise<T> {
  const ports = storagePorts()
  const { clusterId, nodeId } = await markerAt(path)
  const copy = await mkdtemp(join(tmpdir(), 'sluice-copy-'))
  try {
    await copyDirectory(path, copy, options.without ?? (() => false))
    const settingsOfKind = storageSettingsOf(options.kind)
    const opening = { ports, path: copy, clusterId, nodeId, settings: settingsOfKind }
    const directory = await LogDirectory.open(opening)
    try {
      return await inspect(directory)
    } finally {
      await directory.close()
    }
  } finally {
    await rm(copy, { recursive: true, force: true })
  }
}

/** Copies the directory, and starts over if a running node deletes a file that was already listed. */
async function copyDirectory(
  from: string,
  to: string,
  without: (fileName: string) => boolean,
): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await copyOnce(from, to, without)
      return
    } catch (cause) {
      if (systemCodeOf(cause) !== 'ENOENT') throw cause
      const required = [markName, 'journal', 'segments']
      const lost = required.find((name) => !existsSync(join(from, name)))
      if (lost !== undefined)
        throw withAdvice(from, new StorageFault('not-found', `there is no ${lost}`, { cause }))
      if (attempt >= copyAttemptsMax)
        throw new Error(`${from} changes too fast to be copied: try again, or stop the node`)
      await Promise.all(
        (await readdir(to)).map(async (name) => rm(join(to, name), { recursive: true })),
      )
    }
  }
}

/**
 * The order matters while the node is running. The journal is copied after the commit mark, so it has every group that
 * the mark refers to. Segments are copied after the table, so they have every extent that the table refers to.
 */
async function copyOnce(
  from: string,
  to: string,
  without: (fileName: string) => boolean,
): Promise<void> {
  for (const name of [markerName, markName]) await copyFile(join(from, name), join(to, name))
  await cp(join(from, 'journal'), join(to, 'journal'), { recursive: true })
  await mkdir(join(to, tableDirectory))
  await copyTable(join(from, tableDirectory), join(to, tableDirectory))
  await mkdir(join(to, 'segments'))
  for (const name of await readdir(join(from, 'segments')))
    if (!without(name)) await copyFile(join(from, 'segments', name), join(to, 'segments', name))
  // Snapshots come last, so that the newest is not older than the start of the copied log.
  const snapshots = join(from, snapshotDirectoryName)
  if (existsSync(snapshots))
    await cp(snapshots, join(to, snapshotDirectoryName), { recursive: true })
}

/**
 * LevelDB replaces files while it runs. A copy is valid only if the file list was the same before and after it, because
 * then every file in the copied manifest is present.
 */
export async function copyTable(from: string, to: string): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    const before = await readdir(from).catch((cause: unknown) => {
      throw new Error(`${from}, the segment table, cannot be read`, { cause })
    })
    const isComplete = await Promise.all(
      before
        .filter((name) => name !== 'LOCK')
        .map(async (name) => copyFile(join(from, name), join(to, name))),
    ).then(
      () => true,
      () => false,
    )
    const after = await readdir(from)
    if (isComplete && before.join('/') === after.join('/')) return
    if (attempt >= copyAttemptsMax)
      throw new Error(
        `The table in ${from} changes too fast to be copied: try again, or stop the node.`,
      )
    await Promise.all((await readdir(to)).map(async (name) => rm(join(to, name))))
  }
}

/** The default settings, without a disk reserve. */
function storageSettingsOf(kind: CopyOptions['kind']): StorageSettings {
  const defaults = Object.fromEntries(
    Object.entries(settings).map(([key, declaration]) => [key, declaration.default]),
  ) as Settings
  if (kind === 'metadata') return metadataStorageSettings(defaults)
  return { ...dataStorageSettings(defaults), reserveBytes: 0 }
}
