/** Memory for encoded records, cut from blocks: an array with memory of its own takes ten times as long to make. */
import { setInt32 } from '../../base/fields.ts'
import { headBytes } from '../../core/schema/framing.ts'

const blockBytes = 32_768

export class RecordMemory {
  /** The next record's value is written here from `at` on. */
  block = Buffer.alloc(0)
  at = headBytes
  #buffer = this.block.buffer

  /** Makes room for a value of this size. */
  reserve(valueBytes: number): void {
    if (this.at + valueBytes <= this.block.length) return
    this.block = Buffer.alloc(Math.max(blockBytes, headBytes + valueBytes))
    this.#buffer = this.block.buffer
    this.at = headBytes
  }

  /** The record whose value ends at `end`, with its head. */
  take(end: number, id: number): Uint8Array {
    const start = this.at - headBytes
    this.block[start] = 0
    setInt32(this.block, start + 1, id)
    this.at = end + headBytes
    return new Uint8Array(this.#buffer, start, end - start)
  }
}
