/**
 * The producer's buffer pool, like Kafka's `BufferPool`: chunks in power-of-two sizes, at most `bufferBytesMax` in
 * total. A chunk belongs to one partition, is filled with batches from its start, and is released when all of them are
 * complete.
 *
 * Invariants: `usedBytes` is the total size of the allocated chunks. Used plus pooled bytes never exceed the limit,
 * except for one oversized chunk when nothing else is in use. A tainted chunk is never reused: its request ended
 * without a response, so the transport may still read it.
 */
import { assert } from '../../base/assert.ts'

/** A buffer into which batches are written. */
export interface Chunk {
  readonly bytes: Uint8Array
  /** Byte position of the next batch. */
  position: number
  /** Number of incomplete batches in the chunk. */
  batchCount: number
  /** True once no more batches will be added. */
  isRetired: boolean
  /** A request may still read the chunk after its batches are complete, so it must not be reused. */
  isTainted: boolean
}

/** Size of the largest chunk, and therefore of the largest run of batches in one request entry. */
export const chunkBytesMax = 1_048_576
/** Size of the smallest chunk, which is all that a low-traffic partition holds while it has incomplete batches. */
export const chunkBytesMin = 16_384

/** Allocates and recycles chunks. */
export class ChunkPool {
  readonly #bytesMax: number
  readonly #free = new Map<number, Uint8Array[]>()
  #usedBytes = 0
  #writerCount = 0
  #pooledBytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Total size of the allocated chunks. */
  get usedBytes(): number {
    return this.#usedBytes
  }

  /**
   * The chunk size that leaves two chunks for every active partition. It keeps chunks small when there are many
   * partitions.
   */
  get fairBytes(): number {
    return this.#bytesMax / (2 * Math.max(1, this.#writerCount))
  }

  /** Counts a partition that starts or stops writing into a chunk. */
  countWriter(change: 1 | -1): void {
    this.#writerCount += change
  }

  /** Whether a chunk of this size can be allocated now. The first chunk always can, whatever its size. */
  canAllocate(bytes: number): boolean {
    return this.#usedBytes === 0 || this.#usedBytes + sizeClass(bytes) <= this.#bytesMax
  }

  /**
   * Returns a chunk of at least `bytes`, or undefined if the pool is exhausted. Prefers a pooled chunk to a new one.
   */
  allocate(bytes: number): Chunk | undefined {
    if (!this.canAllocate(bytes)) return undefined
    const fitting = sizeClass(bytes)
    const pooled = this.#takePooled(fitting) ?? this.#takePooled(fitting * 2)
    this.#usedBytes += pooled?.length ?? fitting
    this.#shrinkPool()
    return {
      bytes: pooled ?? new Uint8Array(fitting),
      position: 0,
      batchCount: 0,
      isRetired: false,
      isTainted: false,
    }
  }

  /**
   * Allocates the largest available chunk between the two sizes. A run cannot span chunks: if the last 512 KiB were
   * allocated as 32 minimum-size chunks, they would take 32 requests, and be released and allocated in the same pattern
   * again.
   */
  allocateUpTo({
    needed,
    preferred,
  }: {
    readonly needed: number
    readonly preferred: number
  }): Chunk | undefined {
    let bytes = preferred
    while (bytes > needed && !this.canAllocate(bytes)) bytes /= 2
    return this.allocate(Math.max(needed, bytes))
  }

  #takePooled(size: number): Uint8Array | undefined {
    const pooled = this.#free.get(size)?.pop()
    if (pooled !== undefined) this.#pooledBytes -= size
    return pooled
  }

  /** Wraps existing bytes in a chunk. It counts as used even beyond the limit, and is never reused. */
  adopt(bytes: Uint8Array): Chunk {
    this.#usedBytes += bytes.length
    return { bytes, position: bytes.length, batchCount: 0, isRetired: true, isTainted: true }
  }

  /** Releases a chunk whose batches are all complete. */
  release(chunk: Chunk): void {
    assert(chunk.batchCount === 0, 'a chunk was released with incomplete batches')
    const size = chunk.bytes.length
    this.#usedBytes -= size
    assert(this.#usedBytes >= 0, 'a chunk was released twice')
    if (
      chunk.isTainted ||
      size > chunkBytesMax ||
      this.#usedBytes + this.#pooledBytes + size > this.#bytesMax
    )
      return
    const free = this.#free.get(size)
    if (free === undefined) this.#free.set(size, [chunk.bytes])
    else free.push(chunk.bytes)
    this.#pooledBytes += size
  }

  /** Drops pooled chunks, so that one size class does not hold memory that another needs. */
  #shrinkPool(): void {
    if (this.#usedBytes + this.#pooledBytes <= this.#bytesMax) return
    for (const [size, free] of this.#free) {
      while (free.length > 0 && this.#usedBytes + this.#pooledBytes > this.#bytesMax) {
        free.pop()
        this.#pooledBytes -= size
      }
    }
  }
}

/** Rounds up to a power of two between the minimum and maximum chunk size. Larger sizes are returned unchanged. */
function sizeClass(bytes: number): number {
  if (bytes > chunkBytesMax) return bytes
  let size = chunkBytesMin
  while (size < bytes) size *= 2
  return size
}
