/**
 * Reads and writes the snapshot files in `DIR/snapshots`. Each is named after its end offset and epoch:
 *
 *     00000000000000007228-0000000003.snapshot
 *
 * A file gets this name only once it is fully durable, so a snapshot either is complete or does not exist.
 */
import { MalformedBytesError } from '../../base/bytes.ts'
import { epoch, offset, type Offset } from '../../base/id.ts'
import { type SnapshotId } from '../../protocol/core/api/quorum.ts'
import { type SnapshotChunkQuery } from './core/ready.ts'
import { SnapshotReader, type SnapshotContents } from '../metadata/core/snapshot/snapshot-codec.ts'
import {
  batchBytes,
  batchHeaderBytes,
  completeBatchBytes,
} from '../../protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../protocol/core/record/verify-batch.ts'
import { type Clock } from '../../ports/clock.ts'
import { isShortage, StorageFault } from '../../ports/fault.ts'
import { type File, type FileStore, writeAt } from '../../ports/file-store.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { TimeSlicer } from '../../runtime/time-slicer.ts'

/** The size of one read, and of one FetchSnapshot response. */
const chunkBytesMax = 256 * 1024
const partialSuffix = '.part'
const namePattern = /^(\d{20})-(\d{10})\.snapshot$/

export interface SnapshotFilesDeps {
  readonly files: FileStore
  readonly clock: Clock
  readonly telemetry: Telemetry
}

/** The name of the snapshot directory inside a metadata directory. */
export const snapshotDirectoryName = 'snapshots'

/** Parses a snapshot file name. Returns undefined for any other name. */
export function snapshotIdOf(name: string): SnapshotId | undefined {
  const [, end, last] = namePattern.exec(name) ?? []
  if (end === undefined) return undefined
  return { endOffset: offset(Number(end)), epoch: epoch(Number(last)) }
}

/** A chunk of a snapshot, made of complete batches. */
export interface SnapshotChunk {
  readonly sizeBytes: number
  readonly bytes: Uint8Array
}

/** Writes one snapshot. It becomes visible only when `finish` resolves. */
export class SnapshotWriter {
  readonly #files: FileStore
  readonly #path: string
  readonly #file: File
  #length = 0

  private constructor(files: FileStore, path: string, file: File) {
    this.#files = files
    this.#path = path
    this.#file = file
  }

  static async create(files: FileStore, path: string): Promise<SnapshotWriter> {
    await files.remove(`${path}${partialSuffix}`)
    return new SnapshotWriter(
      files,
      path,
      await files.open(`${path}${partialSuffix}`, { mode: 'create' }),
    )
  }

  /** The number of bytes written so far. */
  length(): number {
    return this.#length
  }

  async append(bytes: Uint8Array): Promise<void> {
    await writeAt(this.#file, this.#length, [bytes])
    this.#length += bytes.length
  }

  /** Syncs the file and renames it to its final name. */
  async finish(): Promise<void> {
    await this.#file.sync()
    await this.#file.close()
    await this.#files.rename(`${this.#path}${partialSuffix}`, this.#path)
    await this.#files.syncDirectory(directoryOf(this.#path))
  }

  /** Deletes the partial file. Safe to call after a failed write. */
  async abandon(): Promise<void> {
    await this.#file.close()
    await this.#files.remove(`${this.#path}${partialSuffix}`)
  }
}

export class SnapshotFiles {
  /** Notified when a corrupt snapshot is found, so that the node writes a new one from its image. */
  readonly corruptionFound = new Notifier()
  readonly #deps: SnapshotFilesDeps
  readonly #files: FileStore
  readonly #directory: string
  #corruptCount = 0

  private constructor(deps: SnapshotFilesDeps, path: string) {
    this.#deps = deps
    this.#files = deps.files
    this.#directory = path
  }

  /** Opens or creates the snapshot directory, and removes partial files left by a crash. */
  static async open(deps: SnapshotFilesDeps, metadataDirectory: string): Promise<SnapshotFiles> {
    const { files } = deps
    const path = `${metadataDirectory}/${snapshotDirectoryName}`
    await files.makeDirectory(path)
    for (const name of await files.list(path)) {
      if (name.endsWith(partialSuffix)) await files.remove(`${path}/${name}`)
    }
    return new SnapshotFiles(deps, path)
  }

  /** Opens an existing snapshot directory without changing it, for read-only tools. */
  static at(deps: SnapshotFilesDeps, directory: string): SnapshotFiles {
    return new SnapshotFiles(deps, directory)
  }

  /** Lists all snapshots, oldest first. */
  async list(): Promise<readonly SnapshotId[]> {
    return (await this.#files.list(this.#directory)).flatMap((name) => snapshotIdOf(name) ?? [])
  }

  /** Makes the listed snapshots durable. The directory's sync may have failed, or not happened, after a rename. */
  async syncNames(): Promise<void> {
    await this.#files.syncDirectory(this.#directory)
  }

  async write(id: SnapshotId): Promise<SnapshotWriter> {
    return SnapshotWriter.create(this.#files, this.pathOf(id))
  }

  /** Reads a whole snapshot. If it is corrupt, rejects with a `StorageFault('corrupt')` that names the file. */
  async read(id: SnapshotId): Promise<SnapshotContents> {
    const reader = new SnapshotReader(id)
    const turns = new TimeSlicer(this.#deps.clock)
    for (let position = 0; ;) {
      const { bytes, sizeBytes } = await this.readChunk(id, { position, bytesMax: chunkBytesMax })
      try {
        await turns.run(reader.add(bytes))
        position += bytes.length
        if (position >= sizeBytes) return reader.finish()
      } catch (cause) {
        throw this.#reportCorruption(id, cause)
      }
    }
  }

  /** Reads complete batches from byte `position` on. Rejects like `read`, or with `not-found`. */
  async readChunk(
    id: SnapshotId,
    { position, bytesMax }: { readonly position: number; readonly bytesMax: number },
  ): Promise<SnapshotChunk> {
    const file = await this.#files.open(this.pathOf(id), { mode: 'read' })
    try {
      const sizeBytes = await file.size()
      let bytes = await file.read(position, Math.min(bytesMax, chunkBytesMax))
      // A batch with one large record may exceed the chunk size.
      const first = bytes.length < batchHeaderBytes ? 0 : batchBytes(bytes, 0)
      if (first > bytes.length && position + first <= sizeBytes) {
        bytes = await file.read(position, first)
      }
      return { sizeBytes, bytes: this.#completeBatches(id, bytes) }
    } finally {
      await file.close()
    }
  }

  /** Like `readChunk`, for a follower's request. Resolves to undefined if the snapshot cannot be read. */
  async serve(read: SnapshotChunkQuery): Promise<SnapshotChunk | undefined> {
    try {
      return await this.readChunk(read.snapshot, read)
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      if (!isShortage(cause)) this.#deps.telemetry.log('error', 'snapshot-corrupt', { cause })
      return undefined
    }
  }

  /** How many times this process has found a corrupt snapshot. */
  corruptCount(): number {
    return this.#corruptCount
  }

  /** Deletes the snapshots that end before `from`. */
  async deleteBefore(from: Offset): Promise<void> {
    for (const id of await this.list()) {
      if (id.endOffset < from) await this.#files.remove(this.pathOf(id))
    }
  }

  /** Durably deletes the snapshots that end after `end`. */
  async deleteAfter(end: Offset): Promise<void> {
    for (const id of await this.list()) {
      if (id.endOffset > end) await this.#files.remove(this.pathOf(id))
    }
    await this.syncNames()
  }

  pathOf({ endOffset, epoch: last }: SnapshotId): string {
    const name = `${String(endOffset).padStart(20, '0')}-${String(last).padStart(10, '0')}`
    return `${this.#directory}/${name}.snapshot`
  }

  #completeBatches(id: SnapshotId, bytes: Uint8Array): Uint8Array {
    let end = 0
    for (;;) {
      const length = completeBatchBytes(bytes, end)
      if (length === undefined) break
      const problem = verifyBatch(bytes, end)
      if (problem !== undefined) throw this.#reportCorruption(id, new MalformedBytesError(problem))
      end += length
    }
    if (end === 0)
      throw this.#reportCorruption(id, new MalformedBytesError('a batch is incomplete'))
    return bytes.subarray(0, end)
  }

  #reportCorruption(id: SnapshotId, cause: unknown): unknown {
    if (!(cause instanceof MalformedBytesError)) return cause
    this.#corruptCount += 1
    this.corruptionFound.notify()
    return new StorageFault('corrupt', `${this.pathOf(id)} is corrupt: ${cause.message}`, { cause })
  }
}

function directoryOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}
