/**
 * One encode request: takes records in log order until a limit is reached, and writes one file per table partition.
 * Only one file is open at a time. Records of the first table partition go straight into it. Of the others only the
 * position is kept, and they are decoded again when their file is written.
 */
import { assert, present } from '../../../../base/assert.ts'
import { MalformedBytesError } from '../../../../base/bytes.ts'
import {
  baseOffset,
  nextOffset,
  recordCount,
} from '../../../../protocol/core/record/batch-header.ts'
import { RecordCursor } from '../../../../protocol/core/record/batch-reader.ts'
import { type TableSchema, timestampFieldId } from '../schema.ts'
import { type RowSize } from './columns.ts'
import { requestLimits } from './limits.ts'
import { partitionValueOf } from './partitioning.ts'
import {
  type BatchRun,
  type EncodedFile,
  type EncodeRequest,
  type EncodeResult,
  type EncodeStop,
} from './requests.ts'
import {
  type Binding,
  type BuiltRow,
  keyOf,
  type RecordPosition,
  RowBuilder,
  type RowFormats,
  timestampOf,
  valueOf,
} from './row-builder.ts'
import { freeBuffer } from '../../../../base/buffer-refcount.ts'
import { type Row } from '../../../schemas/core/index.ts'

export interface FileWriter {
  readonly add: (row: Row, size: Readonly<RowSize>) => void
  readonly finish: () => Omit<EncodedFile, 'partitionValue'>
}

export interface EncodingParts {
  readonly formats: RowFormats
  readonly openFile: (schema: TableSchema) => FileWriter
}

/** A data batch of the request. */
export interface BatchPosition {
  readonly run: BatchRun
  readonly runIndex: number
  readonly at: number
}

type Invalid = Pick<Extract<EncodeResult, { type: 'encoded' }>, 'invalidCount' | 'lastInvalid'>

/** The work of starting and ending one column of a file. */
const columnStepCount = 200
/**
 * So many files are small, and their metrics would take more memory than their rows. They keep those of the partition,
 * offset and timestamp, and a merge restores the others.
 */
const manyFileCount = 256

interface DeferredRecord extends RecordPosition {
  readonly partition: number
  readonly binding: Binding | undefined
}

/** What consecutive records usually share. */
type Source = Pick<DeferredRecord, 'bytes' | 'partition' | 'binding'>

const fieldCount = 9
/** Makes a block large enough for `freeBuffer`. */
const blockRecordCount = 4096

export class Encoding {
  readonly #request: EncodeRequest
  readonly #parts: EncodingParts
  readonly #builder: RowBuilder
  readonly #records = new DeferredRecords()
  /** By table partition: an index in `#records`, or the row of an unreadable batch. */
  readonly #deferred = new Map<number | null, (number | BuiltRow)[]>()
  readonly #schemaIds = new Set<number>()
  readonly #missingIds = new Set<number>()
  #open: { readonly partitionValue: number | null; readonly file: FileWriter } | undefined
  #invalid: Invalid = { invalidCount: 0 }
  #stop: EncodeStop | undefined
  #rowCount = 0
  #inputBytes = 0
  #rowBytes = 0

  constructor(request: EncodeRequest, parts: EncodingParts) {
    this.#request = request
    this.#parts = parts
    this.#builder = new RowBuilder(request, parts.formats)
  }

  /** Returns false if the request has ended, at or before the first record of this batch. */
  wants(batch: BatchPosition): boolean {
    if (this.#stop === undefined && this.#rowCount > 0 && this.#inputBytes >= requestLimits.bytes)
      this.#stop = { reason: 'full', runIndex: batch.runIndex, offset: firstOffsetOf(batch) }
    return this.#stop === undefined
  }

  /** `plain` has the decompressed records, or is undefined if the batch is not compressed. It is kept until `finish`. */
  addBatch(batch: BatchPosition, plain: Uint8Array | undefined): void {
    const { run, at } = batch
    const cursor = new RecordCursor()
    let offset = firstOffsetOf(batch)
    // The leader does not check the offsets inside a compressed batch. Each must leave room for the later records.
    let lowest: number = baseOffset(run.batches, at)
    let highest = nextOffset(run.batches, at) - recordCount(run.batches, at)
    this.#inputBytes += plain?.length ?? 0
    try {
      if (plain === undefined) cursor.open(run.batches, at)
      else cursor.openInflated(run.batches, at, plain)
      while (this.#stop === undefined && cursor.next()) {
        if (cursor.offset < lowest || cursor.offset > highest)
          throw new MalformedBytesError(`a record claims the offset ${cursor.offset}`)
        lowest = cursor.offset + 1
        highest += 1
        if (cursor.offset < run.fromOffset) continue
        this.#addRecord(batch, cursor)
        offset = cursor.offset + 1
      }
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      this.addUnreadable(batch, cause.message, offset)
    }
  }

  /** Adds one invalid row for the records of a batch from `offset` on. */
  addUnreadable(batch: BatchPosition, reason: string, offset = firstOffsetOf(batch)): void {
    const last = nextOffset(batch.run.batches, batch.at) - 1
    if (offset > last || this.#stopsAt(batch, offset, this.#isFull(null))) return
    const problem = `the offsets ${offset} to ${last} cannot be read: ${reason}`
    const built = this.#builder.unreadable(batch.run.partition, offset, problem)
    if (this.#accepts(batch, offset, built)) this.#place(null, built, () => built)
  }

  finish(): EncodeResult {
    if (this.#missingIds.size > 0)
      return { type: 'needs-schemas', schemaIds: [...this.#missingIds] }
    const files: EncodedFile[] = []
    if (this.#open !== undefined)
      files.push({ ...this.#open.file.finish(), partitionValue: this.#open.partitionValue })
    for (const [partitionValue, records] of this.#deferred) {
      const file = this.#parts.openFile(this.#builder.schema)
      for (const one of records) {
        const built = typeof one === 'number' ? this.#rebuild(one) : one
        file.add(built.row, built)
      }
      const { columns, ...rest } = file.finish()
      const isMany = this.#deferred.size >= manyFileCount
      const kept = isMany ? columns.filter(({ fieldId }) => fieldId <= timestampFieldId) : columns
      files.push({ ...rest, columns: kept, partitionValue })
    }
    this.#records.close()
    const schema = files.length === 0 ? this.#request.schema : this.#builder.schema
    return {
      type: 'encoded',
      schema,
      files,
      ...this.#invalid,
      ...(this.#stop && { stop: this.#stop }),
    }
  }

  #rebuild(index: number): BuiltRow {
    const record = this.#records.get(index)
    return this.#builder.build(record.partition, record, record.binding)
  }

  #addRecord(batch: BatchPosition, record: RecordPosition): void {
    const { partition } = batch.run
    const partitionValue = partitionValueOf(this.#request.partitioning, timestampOf(record))
    const value = valueOf(record)
    const key = this.#request.hasKeyFields === true ? keyOf(record) : undefined
    const id = this.#builder.schemaIdOf('value', value)
    const keyId = this.#builder.schemaIdOf('key', key)
    const isFull =
      this.#isFull(partitionValue, id) ||
      (keyId !== undefined && this.#isFull(partitionValue, keyId))
    if (this.#stopsAt(batch, record.offset, isFull)) return
    if (id !== undefined) this.#useSchema(id)
    if (keyId !== undefined) this.#useSchema(keyId)
    if (this.#missingIds.size > 0) {
      // The result will be discarded, so only look for further IDs.
      this.#rowCount++
      return
    }
    if (!this.#adopts(batch, record.offset, key && this.#builder.bindingOf('key', key))) return
    const binding = value && this.#builder.bindingOf('value', value)
    if (!this.#adopts(batch, record.offset, binding)) return
    const built = this.#builder.build(partition, record, binding)
    if (this.#accepts(batch, record.offset, built))
      this.#place(partitionValue, built, () => this.#records.add(record, partition, binding))
  }

  #useSchema(id: number): void {
    this.#schemaIds.add(id)
    if (!this.#request.sources.has(id)) this.#missingIds.add(id)
  }

  /** A row is measured against the schema of its file, so only the first record may change it. Returns false for a later one. */
  #adopts(batch: BatchPosition, offset: number, binding: Binding | undefined): boolean {
    if (typeof binding !== 'object' || binding.schema.id <= this.#builder.schema.id) return true
    if (this.#stopsAt(batch, offset, this.#rowCount > 0)) return false
    this.#builder.adopt(binding.schema)
    return true
  }

  #isFull(partitionValue: number | null, schemaId?: number): boolean {
    if (this.#rowCount === 0) return false
    const fileCount = this.#deferred.size + 1
    const fileSteps = fileCount * this.#builder.leafCount * columnStepCount
    return (
      this.#rowCount >= requestLimits.rowCount ||
      this.#rowBytes >= requestLimits.bytes ||
      this.#builder.stepCount + fileSteps >= requestLimits.stepCount ||
      (fileCount >= requestLimits.fileCount &&
        partitionValue !== this.#open?.partitionValue &&
        !this.#deferred.has(partitionValue)) ||
      (this.#schemaIds.size >= requestLimits.schemaCount &&
        schemaId !== undefined &&
        !this.#schemaIds.has(schemaId))
    )
  }

  #stopsAt({ runIndex }: BatchPosition, offset: number, isFull: boolean): boolean {
    if (isFull) this.#stop = { reason: 'full', runIndex, offset }
    return isFull
  }

  #accepts({ run, runIndex }: BatchPosition, offset: number, { error }: BuiltRow): boolean {
    if (error === undefined) return true
    if (this.#request.invalidRecords === 'pause') {
      this.#stop = { reason: 'invalid', runIndex, offset, error }
      return false
    }
    const lastInvalid = { partition: run.partition, offset }
    this.#invalid = { invalidCount: this.#invalid.invalidCount + 1, lastInvalid }
    return true
  }

  #place(partitionValue: number | null, built: BuiltRow, defer: () => number | BuiltRow): void {
    assert(this.#stop === undefined, 'a row was added after the end of its request')
    this.#rowCount++
    this.#rowBytes += built.bytes
    this.#open ??= { partitionValue, file: this.#parts.openFile(this.#builder.schema) }
    const records = this.#deferred.get(partitionValue)
    if (partitionValue === this.#open.partitionValue) this.#open.file.add(built.row, built)
    else if (records === undefined) this.#deferred.set(partitionValue, [defer()])
    else records.push(defer())
  }
}

function firstOffsetOf({ run, at }: BatchPosition): number {
  return Math.max(run.fromOffset, baseOffset(run.batches, at))
}

/**
 * The positions of the records whose file is not open yet. They are kept outside the heap: a request has up to 250,000,
 * and as objects they would survive into the old generation, where those of several requests pile up.
 */
class DeferredRecords {
  readonly #blocks: Float64Array[] = []
  readonly #sources: Source[] = []
  #count = 0

  /** Returns the index for `get`. Keeps `record.bytes`, but not `record`. */
  add(record: RecordPosition, partition: number, binding: Binding | undefined): number {
    const { bytes } = record
    const last = this.#sources.at(-1)
    if (last?.bytes !== bytes || last.partition !== partition || last.binding !== binding)
      this.#sources.push({ bytes, partition, binding })
    const at = (this.#count % blockRecordCount) * fieldCount
    if (at === 0) this.#blocks.push(new Float64Array(blockRecordCount * fieldCount))
    const block = this.#blockOf(this.#count)
    block[at] = this.#sources.length - 1
    block[at + 1] = record.offset
    block[at + 2] = record.timestampMs
    block[at + 3] = record.keyAt
    block[at + 4] = record.keyBytes
    block[at + 5] = record.valueAt
    block[at + 6] = record.valueBytes
    block[at + 7] = record.headersAt
    block[at + 8] = record.recordEnd
    return this.#count++
  }

  get(index: number): DeferredRecord {
    const block = this.#blockOf(index)
    const at = (index % blockRecordCount) * fieldCount
    // `| 0` makes a position a small integer again, so that the decoders stay on their fast path.
    const int = (field: number): number => (block[at + field] ?? 0) | 0
    const { bytes, partition, binding } = present(this.#sources[int(0)], 'the source of a record')
    return {
      bytes,
      offset: block[at + 1] ?? 0,
      timestampMs: block[at + 2] ?? 0,
      keyAt: int(3),
      keyBytes: int(4),
      valueAt: int(5),
      valueBytes: int(6),
      headersAt: int(7),
      recordEnd: int(8),
      partition,
      binding,
    }
  }

  close(): void {
    for (const { buffer } of this.#blocks.splice(0)) freeBuffer(buffer)
  }

  #blockOf(index: number): Float64Array {
    return present(this.#blocks[Math.floor(index / blockRecordCount)], 'the block of a record')
  }
}
