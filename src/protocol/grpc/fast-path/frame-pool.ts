/**
 * Reusable buffers (slabs) for outgoing frames. With a new buffer for every 1 MiB frame, V8 runs a full collection
 * every 20 MB, which takes a third to a half of a producer's CPU time.
 */
import { Buffer } from 'node:buffer'
import { Slab } from '../../../base/slab.ts'

const kib = 1024
/** Smaller frames share a buffer, which is not reused. */
const pooledBytesMin = 2 * kib
/** Slab sizes double from this one, so that one of them fits 1 MiB of records and their envelope. */
const slabBytesMin = 4.25 * kib
const freeBytesMax = 8 * kib * kib
const pooledBytesMax = freeBytesMax / 2

export class FramePool {
  /** The free slabs, least recently used first. */
  readonly #free: ArrayBufferLike[] = []
  #freeBytes = 0
  readonly #small = new Slab()

  /** Returns an uninitialized buffer of exactly `length` bytes. */
  take(length: number): Uint8Array {
    if (length < pooledBytesMin) return this.#small.take(length)
    if (length > pooledBytesMax) return Buffer.allocUnsafe(length)
    let slabBytes = slabBytesMin
    while (slabBytes < length) slabBytes *= 2
    const index = this.#free.findLastIndex(({ byteLength }) => byteLength === slabBytes)
    return new Uint8Array(
      this.#remove(index) ?? Buffer.allocUnsafeSlow(slabBytes).buffer,
      0,
      length,
    )
  }

  /** Takes back a buffer from `take`, which nothing may reference any more. Releasing is optional. */
  release({ length, buffer }: Uint8Array): void {
    if (length < pooledBytesMin || length > pooledBytesMax) return
    this.#free.push(buffer)
    this.#freeBytes += buffer.byteLength
    while (this.#freeBytes > freeBytesMax) this.#remove(0)
  }

  #remove(index: number): ArrayBufferLike | undefined {
    const slab = index < 0 ? undefined : this.#free.splice(index, 1)[0]
    this.#freeBytes -= slab?.byteLength ?? 0
    return slab
  }
}
