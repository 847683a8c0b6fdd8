/**
 * Allocates small, short-lived byte arrays as views of a shared buffer. V8 gives every array of more than 64 bytes its
 * own native allocation, which the garbage collector must track and free. A view keeps its whole buffer alive.
 */

const slabBytes = 16 * 1024
const viewBytesMax = slabBytes / 8

export class Slab {
  #buffer = new ArrayBuffer(0)
  #usedBytes = slabBytes

  /** Returns zeroed bytes that no other call returns. */
  take(length: number): Uint8Array {
    if (length > viewBytesMax) return new Uint8Array(length)
    if (this.#usedBytes + length > slabBytes) {
      this.#buffer = new ArrayBuffer(slabBytes)
      this.#usedBytes = 0
    }
    const bytes = new Uint8Array(this.#buffer, this.#usedBytes, length)
    this.#usedBytes += length
    return bytes
  }
}
