/**
 * The contents of one simulated file: the bytes that reads see, and the bytes that survive a power loss.
 *
 * Invariants:
 * - `#pages` holds the bytes that reads see. `#durablePages` holds the bytes that are certain to survive.
 * - A page that both maps share is never modified: a write replaces it (copy-on-write).
 * - As in a kernel, a sync persists the current contents of a page, so an old write never overwrites a newer one.
 * - Absent pages read as zeros, so a preallocated file uses no memory.
 */
import { assert } from '../../../base/assert.ts'
import { type Random } from '../../../base/random.ts'

const pageBytes = 4096
const sectorBytes = 512
/** Pages are sliced from slabs, because one allocation per page would cost more than all the copying. */
const pagesPerSlab = 16
let slab = new Uint8Array(0)

/** The byte range of a write that is not yet durable. */
export interface PendingWrite {
  readonly position: number
  readonly length: number
}

/** One file, which may or may not be linked into the directory tree. */
export class SimInode {
  readonly id: number
  #pages = new Map<number, Uint8Array>()
  readonly #durablePages = new Map<number, Uint8Array>()
  #size = 0
  #durableSize = 0
  #pending: PendingWrite[] = []
  /** True if clean pages may differ from the disk. */
  #hasDroppedWrites = false

  constructor(id: number) {
    this.id = id
  }

  /** The size that a running process sees. */
  get size(): number {
    return this.#size
  }

  /** Returns the bytes that a running process sees. */
  read(position: number, length: number): Uint8Array {
    return copyOut(this.#pages, position, Math.max(0, Math.min(length, this.#size - position)))
  }

  /** Writes into the page cache. The bytes are only guaranteed to survive after `markDurable`. */
  write(position: number, slices: readonly Uint8Array[]): PendingWrite {
    let end = position
    for (const slice of slices) {
      copyIn(this.#pages, this.#durablePages, end, slice)
      end += slice.length
    }
    this.#size = Math.max(this.#size, end)
    const pending = { position, length: end - position }
    this.#pending.push(pending)
    return pending
  }

  /** Extends the file with zeros to `length` bytes. */
  grow(length: number): void {
    this.#size = Math.max(this.#size, length)
  }

  /** Returns the writes and the size that a sync would make durable if it started now. */
  snapshot(): { readonly writes: readonly PendingWrite[]; readonly size: number } {
    return { writes: this.#pending.slice(), size: this.#size }
  }

  /** Makes the given writes durable, and raises the durable size to `size`. */
  markDurable(writes: readonly PendingWrite[], size: number): void {
    const done = new Set(writes)
    for (const write of this.#pending) if (done.has(write)) this.#persist(write)
    this.#pending = this.#pending.filter((write) => !done.has(write))
    this.#durableSize = Math.max(this.#durableSize, Math.min(size, this.#size))
  }

  /**
   * Models a failed fsync: the kernel marks the pages clean although they never reached the disk. Reads still return
   * them, later syncs do not write them, and a power loss discards them.
   */
  dropPending(writes: readonly PendingWrite[]): void {
    const lost = new Set(writes)
    this.#pending = this.#pending.filter((write) => !lost.has(write))
    this.#hasDroppedWrites ||= writes.length > 0
  }

  /** Evicts the clean pages, so that reads see what a failed sync left on disk. Returns false if no sync has failed. */
  evictCleanPages(): boolean {
    if (!this.#hasDroppedWrites) return false
    this.#hasDroppedWrites = false
    const cached = this.#pages
    this.#pages = new Map(this.#durablePages)
    for (const { position, length } of this.#pending)
      copyIn(this.#pages, this.#durablePages, position, copyOut(cached, position, length))
    return true
  }

  /** Simulates a power loss. Each pending write survives, is lost, or is torn at 512-byte sector boundaries. */
  crash(random: Random): void {
    const style = random.below(4)
    for (const write of this.#pending) {
      if (style === 0) break
      if (style === 1) this.#persist(write)
      else if (style === 2 && random.chance(0.5)) this.#persist(write)
      else this.#tear(write, random)
    }
    if (style !== 0 && this.#size > this.#durableSize && random.chance(0.5))
      this.#durableSize += random.below(this.#size - this.#durableSize + 1)
    this.#pending = []
    this.#hasDroppedWrites = false
    this.#size = this.#durableSize
    this.#pages = new Map(this.#durablePages)
  }

  /** Durably truncates the file. `length` must be page-aligned. */
  truncate(length: number): void {
    assert(length % pageBytes === 0, 'a file is truncated at a page boundary')
    for (const pages of [this.#pages, this.#durablePages])
      for (const page of [...pages.keys()]) if (page * pageBytes >= length) pages.delete(page)
    this.#size = Math.min(this.#size, length)
    this.#durableSize = Math.min(this.#durableSize, length)
  }

  /** Gives an empty file the bytes that a running process sees, durably. */
  copyTo(target: SimInode): SimInode {
    for (const [index, page] of this.#pages) {
      const copy = clonePage(page)
      target.#pages.set(index, copy)
      target.#durablePages.set(index, copy)
    }
    target.#size = this.#size
    target.#durableSize = this.#size
    return target
  }

  /** Permanently flips one bit. */
  flipBit(position: number, bit: number): void {
    for (const pages of [this.#pages, this.#durablePages]) {
      const page = clonePage(pages.get(Math.floor(position / pageBytes)))
      const at = position % pageBytes
      page[at] = (page[at] ?? 0) ^ (1 << bit)
      pages.set(Math.floor(position / pageBytes), page)
    }
  }

  #persist({ position, length }: PendingWrite): void {
    const end = position + length
    for (let at = position; at < end; at += pageBytes - (at % pageBytes)) {
      const index = Math.floor(at / pageBytes)
      const page = this.#pages.get(index)
      if (page === undefined || page === this.#durablePages.get(index)) continue
      const part = page.subarray(at % pageBytes, Math.min(pageBytes, end - index * pageBytes))
      if (part.length === pageBytes) this.#durablePages.set(index, page)
      else copyIn(this.#durablePages, this.#pages, at, part)
    }
    this.#durableSize = Math.max(this.#durableSize, end)
  }

  #tear(write: PendingWrite, random: Random): void {
    const keepsPrefix = random.chance(0.5)
    const cutAt = random.below(write.length + 1)
    let at = 0
    while (at < write.length) {
      const sectorEnd = sectorBytes - ((write.position + at) % sectorBytes) + at
      const end = Math.min(sectorEnd, write.length)
      if (keepsPrefix ? end <= cutAt : random.chance(0.5))
        this.#persist({ position: write.position + at, length: end - at })
      at = end
    }
  }
}

/** Allocates a page that is a copy of `source`, or all zeros. */
function clonePage(source: Uint8Array | undefined): Uint8Array {
  if (slab.length === 0) slab = new Uint8Array(pagesPerSlab * pageBytes)
  const page = slab.subarray(0, pageBytes)
  slab = slab.subarray(pageBytes)
  if (source !== undefined) page.set(source)
  return page
}

function copyOut(
  pages: ReadonlyMap<number, Uint8Array>,
  position: number,
  length: number,
): Uint8Array {
  const bytes = new Uint8Array(length)
  let at = 0
  while (at < length) {
    const inPage = (position + at) % pageBytes
    const count = Math.min(pageBytes - inPage, length - at)
    const page = pages.get(Math.floor((position + at) / pageBytes))
    if (page !== undefined) bytes.set(page.subarray(inPage, inPage + count), at)
    at += count
  }
  return bytes
}

function copyIn(
  pages: Map<number, Uint8Array>,
  other: ReadonlyMap<number, Uint8Array>,
  position: number,
  bytes: Uint8Array,
): void {
  let at = 0
  while (at < bytes.length) {
    const index = Math.floor((position + at) / pageBytes)
    const inPage = (position + at) % pageBytes
    const count = Math.min(pageBytes - inPage, bytes.length - at)
    let page = pages.get(index)
    if (page === undefined || page === other.get(index)) {
      page = clonePage(page)
      pages.set(index, page)
    }
    page.set(count === bytes.length ? bytes : bytes.subarray(at, at + count), inPage)
    at += count
  }
}
