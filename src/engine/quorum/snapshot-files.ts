/**
 * The snapshots in a metadata directory: files in `DIR/snapshots`, named by the end offset and its epoch.
 *
 *     00000000000000007228-0000000003.snapshot
 *
 * A file gets this name when all of it is durable, so a snapshot is whole or not there.
 */
import { MalformedBytesError } from '../../base/bytes.ts'
import { epoch, offset, type Offset } from '../../base/id.ts'
import { type SnapshotId } from '../../core/api/quorum.ts'
import { type SnapshotPiece } from '../../core/raft/ready.ts'
import {
  SnapshotReader,
  type SnapshotContents,
} from '../../core/metadata/snapshot/snapshot-bytes.ts'
import {
  batchBytes,
  batchHeaderBytes,
  verifyBatch,
  wholeBatchBytes,
} from '../../core/record/batch-header.ts'
import { type Clock } from '../ports/clock.ts'
import { StorageFault } from '../ports/fault.ts'
import { type File, type FileStore } from '../ports/file-store.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { Bell } from '../runtime/bell.ts'
import { Turns } from '../runtime/turns.ts'

/** Bytes of one read: what a follower gets at once. */
const pieceBytesMax = 256 * 1024
const unfinished = '.part'
const namePattern = /^(\d{20})-(\d{10})\.snapshot$/

export interface SnapshotFilesParts {
  readonly files: FileStore
  readonly clock: Clock
  readonly telemetry: Telemetry
}

/** The folder of the snapshots in a metadata directory. */
export const snapshotFolder = 'snapshots'

/** The snapshot whose file has this name; undefined when it is no snapshot. */
export function snapshotIdOf(name: string): SnapshotId | undefined {
  const [, end, last] = namePattern.exec(name) ?? []
  if (end === undefined) return undefined
  return { endOffset: offset(Number(end)), epoch: epoch(Number(last)) }
}

/** A piece of a snapshot, whole batches. */
export interface SnapshotBytes {
  readonly sizeBytes: number
  readonly bytes: Uint8Array
}

/** A snapshot that is being written. It is not there before `finish` resolves. */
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
    await files.remove(`${path}${unfinished}`)
    return new SnapshotWriter(
      files,
      path,
      await files.open(`${path}${unfinished}`, { mode: 'create' }),
    )
  }

  /** Bytes so far. */
  length(): number {
    return this.#length
  }

  async append(bytes: Uint8Array): Promise<void> {
    await this.#file.write(this.#length, [bytes])
    this.#length += bytes.length
  }

  /** Makes it durable under its name. */
  async finish(): Promise<void> {
    await this.#file.sync()
    await this.#file.close()
    await this.#files.rename(`${this.#path}${unfinished}`, this.#path)
    await this.#files.syncDirectory(directoryOf(this.#path))
  }

  /** Gives it up, also after a failed write. */
  async abandon(): Promise<void> {
    await this.#file.close()
    await this.#files.remove(`${this.#path}${unfinished}`)
  }
}

export class SnapshotFiles {
  /** Rings when a damaged snapshot was found: a node that has its state writes it anew. */
  readonly damaged = new Bell()
  readonly #parts: SnapshotFilesParts
  readonly #files: FileStore
  readonly #directory: string
  #damagedCount = 0

  private constructor(parts: SnapshotFilesParts, path: string) {
    this.#parts = parts
    this.#files = parts.files
    this.#directory = path
  }

  /** Opens the folder in a metadata directory, or makes it, and removes what a crash left unfinished. */
  static async open(parts: SnapshotFilesParts, metadataDirectory: string): Promise<SnapshotFiles> {
    const { files } = parts
    const path = `${metadataDirectory}/${snapshotFolder}`
    await files.makeDirectory(path)
    for (const name of await files.list(path)) {
      if (name.endsWith(unfinished)) await files.remove(`${path}/${name}`)
    }
    return new SnapshotFiles(parts, path)
  }

  /** The snapshots in a folder, for tools that only read. */
  static at(parts: SnapshotFilesParts, folder: string): SnapshotFiles {
    return new SnapshotFiles(parts, folder)
  }

  /** The names of all, oldest first. */
  async list(): Promise<readonly SnapshotId[]> {
    return (await this.#files.list(this.#directory)).flatMap((name) => snapshotIdOf(name) ?? [])
  }

  async write(id: SnapshotId): Promise<SnapshotWriter> {
    return SnapshotWriter.create(this.#files, this.pathOf(id))
  }

  /** The state that it keeps. Rejects with `StorageFault('corrupt')`, which names the file, when it is damaged. */
  async read(id: SnapshotId): Promise<SnapshotContents> {
    const reader = new SnapshotReader(id)
    const turns = new Turns(this.#parts.clock)
    for (let position = 0; ;) {
      const { bytes, sizeBytes } = await this.piece(id, { position, bytesMax: pieceBytesMax })
      try {
        await turns.walk(reader.add(bytes))
        position += bytes.length
        if (position >= sizeBytes) return reader.finish()
      } catch (cause) {
        throw this.#damaged(id, cause)
      }
    }
  }

  /** Whole batches from `position` on. Rejects as `read` does, or with `not-found`. */
  async piece(
    id: SnapshotId,
    { position, bytesMax }: { readonly position: number; readonly bytesMax: number },
  ): Promise<SnapshotBytes> {
    const file = await this.#files.open(this.pathOf(id), { mode: 'read' })
    try {
      const sizeBytes = await file.size()
      let bytes = await file.read(position, Math.min(bytesMax, pieceBytesMax))
      // A batch with one big record may be longer.
      const first = bytes.length < batchHeaderBytes ? 0 : batchBytes(bytes, 0)
      if (first > bytes.length && position + first <= sizeBytes) {
        bytes = await file.read(position, first)
      }
      return { sizeBytes, bytes: this.#wholeBatches(id, bytes) }
    } finally {
      await file.close()
    }
  }

  /** As `piece`, for a follower; undefined when the snapshot cannot be read. */
  async serve(read: SnapshotPiece): Promise<SnapshotBytes | undefined> {
    try {
      return await this.piece(read.snapshot, read)
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      this.#parts.telemetry.log('error', 'snapshot-damaged', { cause })
      return undefined
    }
  }

  /** How many damaged snapshots this process has found. */
  damagedCount(): number {
    return this.#damagedCount
  }

  /** Deletes those that end before `from`. */
  async deleteBefore(from: Offset): Promise<void> {
    for (const id of await this.list()) {
      if (id.endOffset < from) await this.#files.remove(this.pathOf(id))
    }
  }

  pathOf({ endOffset, epoch: last }: SnapshotId): string {
    const name = `${String(endOffset).padStart(20, '0')}-${String(last).padStart(10, '0')}`
    return `${this.#directory}/${name}.snapshot`
  }

  #wholeBatches(id: SnapshotId, bytes: Uint8Array): Uint8Array {
    let end = 0
    for (;;) {
      const length = wholeBatchBytes(bytes, end)
      if (length === undefined) break
      const wrong = verifyBatch(bytes, end)
      if (wrong !== undefined) throw this.#damaged(id, new MalformedBytesError(wrong))
      end += length
    }
    if (end === 0) throw this.#damaged(id, new MalformedBytesError('a batch is incomplete'))
    return bytes.subarray(0, end)
  }

  #damaged(id: SnapshotId, cause: unknown): unknown {
    if (!(cause instanceof MalformedBytesError)) return cause
    this.#damagedCount += 1
    this.damaged.ring()
    return new StorageFault('corrupt', `${this.pathOf(id)} is corrupt: ${cause.message}`, { cause })
  }
}

function directoryOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}
