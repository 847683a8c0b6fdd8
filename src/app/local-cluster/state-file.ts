/**
 * The state file that `sluice cluster` keeps between commands: the nodes of a directory, with their ports and
 * processes. It is replaced atomically, so readers never see a partial file. Writers hold a lock, so concurrent
 * commands do not overwrite each other's changes.
 */
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { lockDirectory } from '../../host/system/files/directory-lock.ts'
import { type DirectoryLock } from '../../ports/file-store.ts'
import { StorageFault } from '../../ports/fault.ts'
import { LocalClusterError } from './local-cluster-error.ts'
import { type NodePorts } from './plan.ts'
import { type ProcessIdentity } from './process-identity.ts'

/** This file marks a directory as a cluster's. */
export const stateFileName = 'cluster.json'

/** One node of a local cluster. */
export interface LocalNode {
  readonly id: number
  readonly roles: readonly ('broker' | 'controller')[]
  readonly ports: NodePorts
  /** The directory with its configuration, log file and data. */
  readonly dir: string
  /** The most recently started process. Absent before the first start and after a stop. */
  readonly process?: ProcessIdentity
}

export interface LocalClusterState {
  readonly clusterId: string
  readonly nodes: readonly LocalNode[]
}

/** Returns undefined if the directory has no state file. */
export async function readState(dir: string): Promise<LocalClusterState | undefined> {
  try {
    // The cast is safe because only `writeState` writes this file.
    return JSON.parse(await readFile(pathOf(dir), 'utf8')) as LocalClusterState
  } catch (cause) {
    if (cause instanceof Error && 'code' in cause && cause.code === 'ENOENT') return undefined
    throw cause
  }
}

export async function writeState(dir: string, state: LocalClusterState): Promise<void> {
  await mkdir(dir, { recursive: true })
  await writeFile(`${pathOf(dir)}.new`, `${JSON.stringify(state, undefined, 2)}\n`)
  await rename(`${pathOf(dir)}.new`, pathOf(dir))
}

const lockTimeoutMs = 20_000
const lockPollMs = 10

/** Runs `change`, a read-modify-write of the state, under the directory lock. */
export async function withStateLocked<T>(dir: string, change: () => Promise<T>): Promise<T> {
  const lock = await acquireLock(dir)
  try {
    return await change()
  } finally {
    await lock.release()
  }
}

async function acquireLock(dir: string): Promise<DirectoryLock> {
  const deadlineMs = performance.now() + lockTimeoutMs
  for (;;) {
    try {
      return await lockDirectory(dir)
    } catch (cause) {
      if (!(cause instanceof StorageFault) || cause.code !== 'locked') throw cause
      if (performance.now() > deadlineMs) {
        const message = `Another command has been changing the cluster for ${lockTimeoutMs / 1000} s: ${cause.message}.`
        throw new LocalClusterError('FAILED', message, { cause })
      }
    }
    await pause(lockPollMs)
  }
}

function pathOf(dir: string): string {
  return join(dir, stateFileName)
}
