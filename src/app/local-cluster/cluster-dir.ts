/**
 * Guards the directory of a local cluster, which belongs to the user: a cluster is made only in an empty
 * directory, and removes only its own files. So a mistyped --dir costs no file.
 */
import { readdir, rm, rmdir } from 'node:fs/promises'
import { join } from 'node:path'
import { LocalClusterError } from './local-cluster-error.ts'
import { stateFileName } from './state-file.ts'

const nodeDirName = /^node-[1-9]\d*$/

/** The folder of a node. */
export function nodeDirOf(dir: string, id: number): string {
  return join(dir, `node-${id}`)
}

/** Throws for a directory with other files than those of a cluster, and for a path that cannot stand in a setting. */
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

/** Removes the cluster in a directory, and the directory if it is empty then. */
export async function removeCluster(dir: string): Promise<void> {
  const names = await namesIn(dir)
  if (!names.includes(stateFileName)) return
  const nodes = names.filter((name) => nodeDirName.test(name))
  await removeNodes(
    dir,
    nodes.map((name) => join(dir, name)),
  )
  await rm(join(dir, `${stateFileName}.new`), { force: true })
  await rm(join(dir, 'LOCK'), { force: true }) // left by a command that was killed
  await rm(join(dir, stateFileName), { force: true }) // last: with this file the directory is a cluster's
  await removeIfEmpty(dir)
}

/** Removes the folders of nodes, and the cluster's directory if it is empty then. */
export async function removeNodes(dir: string, nodeDirs: readonly string[]): Promise<void> {
  await Promise.all(nodeDirs.map(async (path) => rm(path, { recursive: true, force: true })))
  await removeIfEmpty(dir)
}

/** Removes the directory if it is empty. A mount point or a link stays too. */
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
