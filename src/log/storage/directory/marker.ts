/**
 * Reads and writes `sluice.properties`, the counterpart of Kafka's `meta.properties`. This marker file records the
 * directory's owner, its format version, and whether it is running, failed or cleanly stopped. It is replaced
 * atomically: write a temporary file, sync it, rename it, and sync the directory.
 */
import { textOf, utf8, MalformedBytesError } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/crc32c.ts'
import {
  clusterId,
  directoryId,
  isUuid,
  nodeId,
  type ClusterId,
  type DirectoryId,
  type NodeId,
} from '../../../base/id.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type FileStore, writeAt } from '../../../ports/file-store.ts'
import { closeOnFailure } from './close-on-failure.ts'

export const markerName = 'sluice.properties'

/**
 * The format version covers the entire directory. Raise it with every change that another version could misread.
 * Released formats stay readable indefinitely, so this list only grows.
 */
const readableFormats: readonly number[] = [4]
const formatWritten = 4
const bytesMax = 4096

export interface DirectoryMarker {
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
  readonly directoryId: DirectoryId
  /** `failed`: a failed write took the directory offline. */
  readonly state:
    | { readonly type: 'stopped' }
    | {
        readonly type: 'running' | 'failed'
        readonly bootId: string
        /** After a failed write, the last acknowledged group of `flush=interval`. */
        readonly intervalGroup?: number
      }
}

/** Reads the marker. Rejects with a user-facing message if it is missing or unusable. */
export async function readMarker(files: FileStore, directory: string): Promise<DirectoryMarker> {
  const path = `${directory}/${markerName}`
  if (!(await files.exists(path)))
    throw new StorageFault('not-found', `${directory} is not formatted`)
  const file = await files.open(path, { mode: 'read' })
  const bytes = await file.read(0, bytesMax).finally(async () => file.close())
  return parseMarker(bytes, path)
}

/** Replaces the marker. The change is durable when this resolves. */
export async function writeMarker(
  files: FileStore,
  directory: string,
  marker: DirectoryMarker,
): Promise<void> {
  const path = `${directory}/${markerName}`
  const tempPath = `${path}.next`
  await files.remove(tempPath)
  const file = await files.open(tempPath, { mode: 'create' })
  await closeOnFailure(file, async () => {
    await writeAt(file, 0, [printMarker(marker)])
    await file.sync()
  })
  await file.close()
  await files.rename(tempPath, path)
  await files.syncDirectory(directory)
}

/** Returns the `interval` group that recovery must find. Older releases recorded a failure without that number. */
export function intervalGroupOf({ state }: DirectoryMarker): number {
  if (state.type === 'stopped') return 0
  return state.intervalGroup ?? (state.type === 'failed' ? Infinity : 0)
}

function printMarker(marker: DirectoryMarker): Uint8Array {
  const { state } = marker
  const lines = [
    `format=${formatWritten}`,
    `cluster.id=${marker.clusterId}`,
    `node.id=${marker.nodeId}`,
    `directory.id=${marker.directoryId}`,
    `state=${state.type}`,
    ...(state.type === 'stopped' ? [] : [`boot.id=${state.bootId}`]),
    ...('intervalGroup' in state ? [`interval.group=${state.intervalGroup}`] : []),
  ]
  const text = `${lines.join('\n')}\n`
  return utf8(`${text}crc=${crc32c(utf8(text))}\n`)
}

function parseMarker(bytes: Uint8Array, path: string): DirectoryMarker {
  const corrupt = (reason: string): StorageFault =>
    new StorageFault('corrupt', `${path}: ${reason}`)
  const text = decodeText(bytes) ?? ''
  const format = /^format=(\d+)$/m.exec(text)?.[1]
  if (format !== undefined && !readableFormats.includes(Number(format)))
    throw new StorageFault('denied', `${path} has format ${format}, ${adviceFor(Number(format))}`)
  const match = /^([\s\S]*\n)crc=(\d+)\n$/.exec(text)
  const body = match?.[1] ?? ''
  if (match === null || Number(match[2]) !== crc32c(utf8(body))) throw corrupt('its CRC is wrong')
  const values = new Map<string, string>()
  for (const line of body.trimEnd().split('\n')) {
    const at = line.indexOf('=')
    values.set(line.slice(0, at), line.slice(at + 1))
  }
  const cluster = values.get('cluster.id') ?? ''
  const directory = values.get('directory.id') ?? ''
  const node = values.get('node.id') ?? ''
  if (!isUuid(cluster) || !isUuid(directory) || !/^\d{1,10}$/.test(node)) throw corrupt('no ids')
  const bootId = values.get('boot.id')
  const group = values.get('interval.group')
  const type = values.get('state') === 'failed' ? 'failed' : 'running'
  return {
    clusterId: clusterId(cluster),
    nodeId: nodeId(Number(node)),
    directoryId: directoryId(directory),
    state:
      bootId === undefined
        ? { type: 'stopped' }
        : { type, bootId, ...(group !== undefined && { intervalGroup: Number(group) }) },
  }
}

function adviceFor(format: number): string {
  const known = `this version reads format ${readableFormats.join(', ')}`
  return format > formatWritten
    ? `${known}: start it with the version that wrote it, or a later one`
    : `${known}: start it with the version that wrote it, or move the directory away and format a new one,` +
        ' which is replicated from the other nodes: sluice format --ignore-formatted'
}

function decodeText(bytes: Uint8Array): string | undefined {
  try {
    return textOf(bytes)
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}
