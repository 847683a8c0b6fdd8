/**
 * The bytes of one simulated file: those that reads see, and those that survive a power loss.
 *
 * Invariants:
 * - `#pages` has the bytes that reads see; `#durablePages` those that surely survive;
 * - a page shared by both is never written to: a write replaces it;
 * - what becomes durable is the present content of pages, as in a kernel, so an old write never replaces a later one;
 * - absent pages are zeros, so a preallocated file costs nothing.
 */
import { assert } from '../base/assert.ts'
import { type Random } from '../base/random.ts'

const pageBytes = 4096
const sectorBytes = 512
/** Pages are cut from larger pieces: memory of its own for each would cost more than all copying. */
const pagesPerSlab = 16
let slab = new Uint8Array(0)

/** The place of a write that is not yet durable. */
export interface PendingWrite {
  readonly position: number
  readonly length: number
}

/** One file, with or without a name. */
export class SimInode {
  readonly id: number
  #pages = new Map<number, Uint8Array>()
  readonly #durablePages = new Map<number, Uint8Array>()
  #size = 0
  #durableSize = 0
  #pending: PendingWrite[] = []

  constructor(id: number) {
    this.id = id
  }

  /** Size as a running process sees it. */
  get size(): number {
    return this.#size
  }

  /** Bytes as a running process sees them. */
  read(position: number, length: number): Uint8Array {
    return copyOut(this.#pages, position, Math.max(0, Math.min(length, this.#size - position)))
  }

  /** Takes bytes into the page cache; they survive only after `settle`. */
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

  /** Grows the file to `length` bytes of zeros. */
  grow(length: number): void {
    this.#size = Math.max(this.#size, length)
  }

  /** The writes and the size that a sync makes durable if it starts now. */
  snapshot(): { readonly writes: readonly PendingWrite[]; readonly size: number } {
    return { writes: this.#pending.slice(), size: this.#size }
  }

  /** Makes writes durable, and the size at least `size`. */
  settle(writes: readonly PendingWrite[], size: number): void {
    const done = new Set(writes)
    for (const write of this.#pending) if (done.has(write)) this.#harden(write)
    this.#pending = this.#pending.filter((write) => !done.has(write))
    this.#durableSize = Math.max(this.#durableSize, Math.min(size, this.#size))
  }

  /**
   * After a failed sync the kernel marks the pages clean though they never reached the disk. Reads still show
   * them, later syncs do not write them, and a power loss takes them.
   */
  forget(writes: readonly PendingWrite[]): void {
    const lost = new Set(writes)
    this.#pending = this.#pending.filter((write) => !lost.has(write))
  }

  /** Power loss: of the writes that were not durable, whole ones survive, or parts of 512-byte sectors, or none. */
  crash(random: Random): void {
    const style = random.below(4)
    for (const write of this.#pending) {
      if (style === 0) break
      if (style === 1) this.#harden(write)
      else if (style === 2 && random.chance(0.5)) this.#harden(write)
      else this.#tear(write, random)
    }
    if (style !== 0 && this.#size > this.#durableSize && random.chance(0.5))
      this.#durableSize += random.below(this.#size - this.#durableSize + 1)
    this.#pending = []
    this.#size = this.#durableSize
    this.#pages = new Map(this.#durablePages)
  }

  /** Cuts the file for good, at the start of a page. */
  cut(length: number): void {
    assert(length % pageBytes === 0, 'a file is cut at the start of a page')
    for (const pages of [this.#pages, this.#durablePages])
      for (const page of [...pages.keys()]) if (page * pageBytes >= length) pages.delete(page)
    this.#size = Math.min(this.#size, length)
    this.#durableSize = Math.min(this.#durableSize, length)
  }

  /** Flips one bit for good. */
  flipBit(position: number, bit: number): void {
    for (const pages of [this.#pages, this.#durablePages]) {
      const page = pageLike(pages.get(Math.floor(position / pageBytes)))
      const at = position % pageBytes
      page[at] = (page[at] ?? 0) ^ (1 << bit)
      pages.set(Math.floor(position / pageBytes), page)
    }
  }

  #harden({ position, length }: PendingWrite): void {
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
        this.#harden({ position: write.position + at, length: end - at })
      at = end
    }
  }
}

/** A new page with the bytes of `model`, or with zeros. */
function pageLike(model: Uint8Array | undefined): Uint8Array {
  if (slab.length === 0) slab = new Uint8Array(pagesPerSlab * pageBytes)
  const page = slab.subarray(0, pageBytes)
  slab = slab.subarray(pageBytes)
  if (model !== undefined) page.set(model)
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
      page = pageLike(page)
      pages.set(index, page)
    }
    page.set(count === bytes.length ? bytes : bytes.subarray(at, at + count), inPage)
    at += count
  }
}
