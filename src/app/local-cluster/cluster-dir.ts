/**
 * Protects the directory of a local cluster. A cluster is created only in an empty directory and removes only its own
 * files, so a mistyped --dir cannot destroy data.
 */
import { readdir, rm, rmdir } from 'node:fs/promises'
import { join } from 'node:path'
import { LocalClusterError } from './local-cluster-error.ts'
import { stateFileName } from './state-file.ts'

const nodeDirName = /^node-[1-9]\d*$/

export function nodeDirOf(dir: string, id: number): string {
  return join(dir, `node-${id}`)
}

/** The setting that a local cluster points at its own directory, so that tables work at once. */
export const warehouseKey = 'iceberg.warehouse.url'

/** The directory of the Iceberg tables, which all nodes share. */
export function warehouseDirOf(dir: string): string {
  return join(dir, 'warehouse')
}

/** Throws if the directory is neither empty nor a cluster's, or if its path cannot be used in `log.dirs`. */
export async function requireClusterOrEmpty(dir: string): Promise<void> {
  if (/[,\p{Cc}]/u.test(dir))
    throw new LocalClusterError(
      'USAGE',
      `The directory ${JSON.stringify(dir)} has a comma or a control character in its name, and log.dirs is a list: choose another --dir.`,
    )
  const names = await namesIn(dir)
  if (names.length === 0 || names.includes(stateFileName)) return
  throw new LocalClusterError(
    'USAGE',
    `The directory ${dir} is not empty and does not contain a cluster: choose an empty one with --dir.`,
  )
}

/** Removes the cluster's files, and then the directory if it is empty. */
export async function removeCluster(dir: string): Promise<void> {
  const names = await namesIn(dir)
  if (!names.includes(stateFileName)) return
  const nodes = names.filter((name) => nodeDirName.test(name))
  await removeNodes(
    dir,
    nodes.map((name) => join(dir, name)),
  )
  await rm(warehouseDirOf(dir), { recursive: true, force: true })
  await rm(join(dir, `${stateFileName}.new`), { force: true })
  await rm(join(dir, 'LOCK'), { force: true }) // left behind by a killed command
  await rm(join(dir, stateFileName), { force: true }) // last, because it marks the directory as a cluster's
  await removeIfEmpty(dir)
}

/** Removes the node directories, and then the cluster's directory if it is empty. */
export async function removeNodes(dir: string, nodeDirs: readonly string[]): Promise<void> {
  await Promise.all(nodeDirs.map(async (path) => rm(path, { recursive: true, force: true })))
  await removeIfEmpty(dir)
}

/** Leaves a directory that is not empty, is a mount point or is a symlink. */
async function removeIfEmpty(dir: string): Promise<void> {
  await rmdir(dir).catch(() => undefined)
}

async function namesIn(dir: string): Promise<readonly string[]> {
  try {
    return await readdir(dir)
  } catch (cause) {
    const code = cause instanceof Error && 'code' in cause ? cause.code : undefined
    if (code === 'ENOENT') return []
    if (code !== 'ENOTDIR') throw cause
    throw new LocalClusterError('USAGE', `${dir} is not a directory: choose another --dir.`)
  }
}
