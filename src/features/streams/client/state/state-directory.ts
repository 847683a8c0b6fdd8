/**
 * Locks an application's state directory, like `StateDirectory` in Kafka Streams. Only one process at a time may use
 * the directory, and only for one cluster. A small database in it enforces both rules: the operating system lets only
 * one process open it, and it stores the cluster ID.
 */
import { textOf, utf8 } from '../../../../base/bytes.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { type KeyValueStore, type KeyValueStores } from '../../../../ports/key-value-store.ts'
import { type MemoryBudget } from './disk-state.ts'

const clusterKey = utf8('cluster')

/** Where an application's task databases are, how to open them, and the memory budget for their rows. */
export interface StateDirectory extends KeyValueStores {
  readonly directory: string
  readonly memory: MemoryBudget
}

interface DirectoryOptions {
  readonly stateDir: string
  readonly applicationId: string
  readonly cachedBytesMax: number
}

/** Returns undefined if the stores are in memory. */
export function stateDirectoryOf(
  stores: KeyValueStores | undefined,
  { stateDir, applicationId, cachedBytesMax }: DirectoryOptions,
): StateDirectory | undefined {
  if (stores === undefined || stateDir === '') return undefined
  const memory = { bytesMax: cachedBytesMax, taskCount: 0 }
  return { ...stores, directory: `${stateDir}/${applicationId}`, memory }
}

/**
 * Locks the directory until the result is closed. Throws `INVALID_ARGUMENT` if another process holds the lock, if
 * the directory belongs to another cluster, or if it cannot be made private to its owner.
 */
export async function lockStateDirectory(
  stores: KeyValueStores,
  path: string,
  clusterId: string,
): Promise<KeyValueStore> {
  const problem = await stores.makePrivate?.(path)
  if (problem !== undefined) {
    const message = `${problem}: use a stateDir that this process's user owns, on a file system with modes`
    throw new SluiceError('INVALID_ARGUMENT', message)
  }
  const lock = await openLock(stores, path)
  const storedId = await lock.get(clusterKey)
  if (storedId === undefined) {
    await lock.batch([{ type: 'put', key: clusterKey, value: utf8(clusterId) }], { sync: false })
  } else if (textOf(storedId) !== clusterId) {
    await lock.close()
    const message = `${path} contains stores from cluster ${textOf(storedId)}, but this is cluster ${clusterId}: use another stateDir, or delete the directory`
    throw new SluiceError('INVALID_ARGUMENT', message)
  }
  return lock
}

async function openLock(
  stores: Pick<KeyValueStores, 'open'>,
  path: string,
): Promise<KeyValueStore> {
  try {
    return await openOrCreate(stores, `${path}/owner`)
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    const message =
      cause.code === 'locked'
        ? `${path} is in use by another process of the application: use a separate stateDir for each process on a host`
        : `cannot use ${path} as the state directory: ${cause.message}`
    throw new SluiceError('INVALID_ARGUMENT', message, { cause })
  }
}

async function openOrCreate(stores: KeyValueStores, path: string): Promise<KeyValueStore> {
  try {
    return await stores.open(path, { create: false })
  } catch (cause) {
    if (!(cause instanceof StorageFault) || cause.code !== 'not-found') throw cause
    return stores.open(path, { create: true })
  }
}
