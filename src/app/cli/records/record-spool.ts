/**
 * Holds the validated records of an atomic import until all input is read. They are sent from here, because stdin can
 * be read only once and a file may change. Beyond a few megabytes they go to a temporary file that has no name, so
 * that even a killed process leaves nothing behind.
 */
import { createHash, randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { assert } from '../../../base/assert.ts'
import { ByteReader, ByteWriter } from '../../../base/bytes.ts'
import { type Writable } from '../../../base/writable.ts'
import { type RecordHeader } from '../../../protocol/core/record/batch-writer.ts'
import { CommandError } from '../../operations/failure.ts'
import { type RecordToSend } from '../../operations/json-record.ts'

interface SpooledRecord {
  /** The line number. */
  readonly number: number
  readonly record: RecordToSend
}

export interface SpoolContent {
  readonly recordCount: number
  readonly bytes: number
  /** Equal for equal records. */
  readonly digest: string
}

const blockBytes = 4 * 1024 * 1024
/** The length of a null key or value. */
const absent = -1

export class RecordSpool {
  readonly #hash = createHash('sha256')
  /** The lengths of the blocks in the file. */
  readonly #lengths: number[] = []
  #block = new ByteWriter()
  #file: FileHandle | undefined
  #recordCount = 0

  /** Whether `spill` is due. */
  get isBlockFull(): boolean {
    return this.#block.length >= blockBytes
  }

  /** Copies the record. */
  add(number: number, { key, value, timestampMs, partition, headers = [] }: RecordToSend): void {
    const block = this.#block
    const list = headers as readonly RecordHeader[] // the only form that `RecordInput` yields
    block.varint(number)
    writeOptional(block, timestampMs)
    writeOptional(block, partition)
    block.varint(list.length)
    for (const header of list) writeBytes(block.text(header.name), header.value)
    writeBytes(block, key)
    writeBytes(block, value)
    this.#recordCount += 1
  }

  /** Moves the records in memory to the file. */
  async spill(): Promise<void> {
    const bytes = this.#block.finish()
    this.#block = new ByteWriter(blockBytes + blockBytes / 4)
    this.#hash.update(bytes)
    this.#lengths.push(bytes.length)
    try {
      if (this.#file === undefined) {
        const path = join(tmpdir(), `sluice-import-${randomUUID()}`)
        this.#file = await open(path, 'wx+', 0o600)
        await unlink(path)
      }
      await this.#file.writeFile(bytes)
    } catch (cause) {
      const why = cause instanceof Error ? cause.message : String(cause)
      throw new CommandError(
        'FAILED',
        `The records cannot be held in ${tmpdir()} (${why}). Set TMPDIR to a directory with enough free space.`,
      )
    }
  }

  /** Call this once, after the last record. */
  end(): SpoolContent {
    return {
      recordCount: this.#recordCount,
      bytes: this.#lengths.reduce((sum, length) => sum + length, this.#block.length),
      digest: this.#hash.update(this.#block.finish()).digest('hex').slice(0, 16),
    }
  }

  /** Yields the records in order, a few megabytes at a time. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Iterable<SpooledRecord>> {
    let position = 0
    for (const length of this.#lengths) {
      yield recordsOf(await this.#read(position, length))
      position += length
    }
    yield recordsOf(this.#block.finish())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file?.close()
  }

  async #read(position: number, length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length)
    const result = await this.#file?.read(bytes, 0, length, position)
    assert(result?.bytesRead === length, 'the spool has every block that was written')
    return bytes
  }
}

function writeOptional(writer: ByteWriter, value: number | undefined): void {
  if (value === undefined) writer.uint8(0)
  else writer.uint8(1).int64(value)
}

function readOptional(reader: ByteReader): number | undefined {
  return reader.uint8() === 0 ? undefined : reader.int64()
}

function writeBytes(writer: ByteWriter, bytes: Uint8Array | undefined): void {
  if (bytes === undefined) writer.varint(absent)
  else writer.varint(bytes.length).bytes(bytes)
}

function readBytes(reader: ByteReader): Uint8Array | undefined {
  const length = reader.varint()
  return length === absent ? undefined : reader.bytes(length)
}

function* recordsOf(block: Uint8Array): Generator<SpooledRecord> {
  for (const reader = new ByteReader(block); reader.remaining > 0;) yield readRecord(reader)
}

function readRecord(reader: ByteReader): SpooledRecord {
  const number = reader.varint()
  const timestampMs = readOptional(reader)
  const partition = readOptional(reader)
  const headers: RecordHeader[] = []
  for (let left = reader.varint(); left > 0; left--)
    headers.push({ name: reader.text(), value: readBytes(reader) })
  const record: Writable<RecordToSend> = { key: readBytes(reader), value: readBytes(reader) }
  if (headers.length > 0) record.headers = headers
  if (timestampMs !== undefined) record.timestampMs = timestampMs
  if (partition !== undefined) record.partition = partition
  return { number, record }
}
