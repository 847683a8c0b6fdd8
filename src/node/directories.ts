/**
 * Resolves a node's directories from its settings and validates them. It also turns storage faults in them into
 * `StartFailure` messages for the operator.
 */
import { type ClusterId, type NodeId } from '../base/id.ts'
import { explainGaps, hasException } from '../config/security-policy.ts'
import { type Settings } from '../config/settings.ts'
import { StorageFault } from '../ports/fault.ts'
import { type Ports } from '../ports/ports.ts'
import { sleep } from '../runtime/sleep.ts'
import { markerName, readMarker, type DirectoryMarker } from '../log/storage/directory/marker.ts'
import { StartFailure, type StartFailureCode } from './start-failure.ts'

/** Paths of a node's directories. */
export interface NodePaths {
  readonly metadata: string
  /** The log directories. There is at least one. */
  readonly data: readonly string[]
}

const diskFullRetryMs = 1000

/** The IDs that a node's directories are formatted with. */
export interface NodeIdentity {
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
}

export function pathsOf(settings: Settings): NodePaths {
  const data = settings['log.dirs'].map(withoutTrailingSlash)
  const [first] = data
  if (first === undefined) {
    throw new StartFailure('INVALID_CONFIG', 'log.dirs is empty: specify at least one directory.')
  }
  const given = settings['metadata.log.dir']
  const metadata = given === '' ? defaultMetadataPath(first) : withoutTrailingSlash(given)
  const duplicate = [...data, metadata].find((path, index, all) => all.indexOf(path) < index)
  if (duplicate !== undefined) {
    const message = `${duplicate} is listed twice: log.dirs and metadata.log.dir must be separate directories.`
    throw new StartFailure('INVALID_CONFIG', message)
  }
  return { data, metadata }
}

function withoutTrailingSlash(path: string): string {
  return path.length > 1 && path.endsWith('/') ? path.slice(0, -1) : path
}

/**
 * Checks that a directory is formatted for this node, and returns the contents of its marker file. Throws
 * `StartFailure`.
 */
export async function checkDirectory(
  files: Ports['files'],
  path: string,
  expected: Partial<NodeIdentity>,
): Promise<DirectoryMarker> {
  const marker = await faultsAsFailures(path, async () => readMarker(files, path))
  if (expected.clusterId !== undefined && marker.clusterId !== expected.clusterId) {
    const message = `${path} belongs to cluster ${marker.clusterId}, not to ${expected.clusterId}.`
    throw new StartFailure('WRONG_CLUSTER_ID', message)
  }
  if (expected.nodeId !== undefined && marker.nodeId !== expected.nodeId) {
    const message = `${path} belongs to node ${marker.nodeId}, not to node ${expected.nodeId}.`
    throw new StartFailure('FOREIGN_DIRECTORY', message)
  }
  return marker
}

/** Restricts the node's directories to its OS user. Throws `StartFailure` if other users can still read one. */
export async function protectDirectories(
  files: Ports['files'],
  settings: Settings,
  missing: readonly string[] = [],
): Promise<void> {
  const { data, metadata } = pathsOf(settings)
  // The metadata holds SCRAM keys and literal mirror credentials, so it is restricted wherever that is possible.
  const problem = await files.makePrivate?.(metadata)
  if (hasException(settings, 'shared-directories')) return
  throwIfShared(settings, problem)
  if (!settings['process.roles'].includes('broker')) return
  // A missing disk's mount point may belong to root.
  for (const path of data)
    if (!missing.includes(path)) throwIfShared(settings, await files.makePrivate?.(path))
}

/** Takes the result of `makePrivate`. */
export function throwIfShared(settings: Settings, problem: string | undefined): void {
  if (problem === undefined) return
  const message = `${problem}: use a directory that the node’s user owns, such as a subdirectory of the volume, on a file system with modes.`
  const gaps = [{ exception: 'shared-directories', message }] as const
  throw new StartFailure('INVALID_CONFIG', explainGaps(settings, gaps))
}

/** Returns the cluster ID that a directory is formatted with, or undefined if it is not formatted. */
export async function readClusterId(
  files: Ports['files'],
  path: string,
): Promise<ClusterId | undefined> {
  if (!(await files.exists(`${path}/${markerName}`))) return undefined
  return (await checkDirectory(files, path, {})).clusterId
}

/**
 * Runs `checkDirectory` on the log directories. A directory with a failing disk is skipped here and handled when it is
 * opened. So is an unformatted one, unless all are: it may be the mount point of a disk that is missing.
 * Returns the unformatted paths.
 */
export async function checkDataDirectories(
  files: Ports['files'],
  paths: readonly string[],
  expected: NodeIdentity,
): Promise<readonly string[]> {
  const unformatted = new Map<string, StartFailure>()
  for (const path of paths) {
    try {
      await checkDirectory(files, path, expected)
    } catch (cause) {
      if (!(cause instanceof StartFailure)) throw cause
      if (cause.code === 'NOT_FORMATTED') unformatted.set(path, cause)
      else if (cause.code !== 'STORAGE_FAILED') throw cause
    }
  }
  const [first] = unformatted.values()
  if (first !== undefined && unformatted.size === paths.length) throw first
  return [...unformatted.keys()]
}

/**
 * Opens a directory, and retries for as long as its disk is full, because space may be freed when no operator is there
 * to restart the node. Rejects with `StartFailure('CLOSED')` if `signal` aborts first.
 */
export async function retryWhileDiskFull<T>(
  { clock, telemetry }: Pick<Ports, 'clock' | 'telemetry'>,
  path: string,
  {
    open,
    freeSpace,
    signal,
  }: {
    readonly open: () => Promise<T>
    readonly freeSpace: () => Promise<void>
    readonly signal: AbortSignal | undefined
  },
): Promise<T> {
  for (let isLogged = false; ; isLogged = true) {
    try {
      return await open()
    } catch (cause) {
      if (!(cause instanceof StorageFault) || cause.code !== 'no-space') throw cause
      if (!isLogged) telemetry.log('error', 'metadata-directory-full-at-startup', { path, cause })
      await freeSpace()
      await sleep(clock, diskFullRetryMs, signal)
      if (signal?.aborted === true) {
        const message = `The node was stopped while it was waiting for free space in ${path}.`
        throw new StartFailure('CLOSED', message)
      }
    }
  }
}

/** Runs work on a directory and turns a `StorageFault` into a `StartFailure`. */
export async function faultsAsFailures<T>(path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    throw startFailureOf(path, cause)
  }
}

/** The `StartFailure` for a fault in the directory at `path`. */
export function startFailureOf(path: string, cause: StorageFault): StartFailure {
  const code = failureCodes[cause.code]
  return new StartFailure(code, failureMessage(code, path, cause), { cause })
}

const failureCodes: Readonly<Record<StorageFault['code'], StartFailureCode>> = {
  'not-found': 'NOT_FORMATTED',
  exists: 'ALREADY_FORMATTED',
  denied: 'FOREIGN_DIRECTORY',
  locked: 'DIRECTORY_IN_USE',
  'no-space': 'STORAGE_FAILED',
  'no-descriptors': 'STORAGE_FAILED',
  'no-memory': 'STORAGE_FAILED',
  io: 'STORAGE_FAILED',
  corrupt: 'STORAGE_FAILED',
  'too-large': 'STORAGE_FAILED',
  'no-codec': 'STORAGE_FAILED',
  poisoned: 'STORAGE_FAILED',
  closed: 'STORAGE_FAILED',
}

function failureMessage(code: StartFailureCode, path: string, cause: StorageFault): string {
  if (code === 'NOT_FORMATTED')
    return `${path} is not formatted. If its disk is not mounted, mount it. Format only a new disk: sluice format --ignore-formatted`
  if (code === 'DIRECTORY_IN_USE') return `${path} is in use by another process.`
  if (code === 'ALREADY_FORMATTED') return `${path} is already formatted; nothing was changed.`
  return cause.message.includes(path) ? cause.message : `${path}: ${cause.message}`
}

function defaultMetadataPath(data: string): string {
  const slash = data.lastIndexOf('/')
  return slash < 0 ? 'metadata' : `${data.slice(0, slash)}/metadata`
}
