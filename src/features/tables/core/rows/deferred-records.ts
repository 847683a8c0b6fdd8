/**
 * The positions of the records whose file is not open yet. They are kept outside the heap: a request has up to 250,000,
 * and as objects they would survive into the old generation, where those of several requests pile up.
 */
import { present } from '../../../../base/assert.ts'
import { freeBuffer } from '../../../../base/buffer-refcount.ts'
import { type Binding, type RecordPosition } from './row-builder.ts'

export interface DeferredRecord extends RecordPosition {
  readonly partition: number
  readonly binding: Binding | undefined
}

/** What consecutive records usually share. */
type Source = Pick<DeferredRecord, 'bytes' | 'partition' | 'binding'>

const fieldCount = 9
/** Makes a block large enough for `freeBuffer`. */
const blockRecordCount = 4096

export class DeferredRecords {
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
