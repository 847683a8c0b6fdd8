/** A slab allocator for encoded records. Allocating a separate buffer for each record takes ten times as long. */
import { setInt32 } from '../../../base/big-endian.ts'
import { schemaHeaderBytes } from '../../../protocol/core/record/schema-id.ts'

const blockBytes = 32_768

export class RecordMemory {
  /** The next record's value is written into this block, starting at `at`. */
  block = Buffer.alloc(0)
  at = schemaHeaderBytes
  #buffer = this.block.buffer

  /** Ensures that the block has space for a value of this size. */
  reserve(valueBytes: number): void {
    if (this.at + valueBytes <= this.block.length) return
    this.block = Buffer.alloc(Math.max(blockBytes, schemaHeaderBytes + valueBytes))
    this.#buffer = this.block.buffer
    this.at = schemaHeaderBytes
  }

  /** Writes the header and returns the record whose value ends at `end`. */
  take(end: number, id: number): Uint8Array {
    const start = this.at - schemaHeaderBytes
    this.block[start] = 0
    setInt32(this.block, start + 1, id)
    this.at = end + schemaHeaderBytes
    return new Uint8Array(this.#buffer, start, end - start)
  }
}
