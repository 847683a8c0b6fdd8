/**
 * Reference counting for large buffers of records, so that each is freed as soon as its last user is done. The next
 * buffer then reuses its memory. Left to the garbage collector, such buffers cause frequent major collections, and each
 * new one has to fault its pages in.
 *
 * Call `retainSlice` for every slice that is passed on, and `releaseSlice` when done with it. Releasing is optional: a
 * buffer with unreleased slices is left to the garbage collector. A slice that was passed on may be released by its new
 * owner, as a log does with an append, so keep no view of it: a view of a freed buffer is empty.
 */

interface RefCount {
  count: number
}

const freedBytesMin = 256 * 1024
/** Smaller frames are cheap to collect. */
const trackedFrameBytesMin = 32 * 1024

const trackedBuffers = new WeakMap<ArrayBufferLike, RefCount>()
/** Keyed by slice, so that releasing a slice twice, or one that was never retained, has no effect. */
const retainedSlices = new WeakMap<Uint8Array, RefCount>()

/** Starts reference counting for a buffer. `slices` must be its only views. */
export function trackBuffer(memory: ArrayBufferLike, slices: readonly Uint8Array[]): void {
  trackedBuffers.set(memory, { count: 0 })
  for (const slice of slices) retainSlice(slice)
}

/** Whether a received frame is worth tracking, and no other frame can share its buffer. */
export function isTrackable({ buffer, length }: Uint8Array): boolean {
  return length >= trackedFrameBytesMin && length === buffer.byteLength
}

/** Adds a reference for a new slice that is passed to another user. Does nothing if its buffer is not tracked. */
export function retainSlice(slice: Uint8Array): void {
  const refCount = trackedBuffers.get(slice.buffer)
  if (refCount === undefined) return
  refCount.count += 1
  retainedSlices.set(slice, refCount)
}

/**
 * Drops the slice's reference, and frees the buffer if it was the last. The caller must no longer use the slice or any
 * view of it.
 */
export function releaseSlice(slice: Uint8Array): void {
  const refCount = retainedSlices.get(slice)
  if (refCount === undefined) return
  retainedSlices.delete(slice)
  refCount.count -= 1
  if (refCount.count === 0) freeBuffer(slice.buffer, 0)
}

/** Frees a buffer of `bytesMin` or more now, instead of at a later garbage collection. It must have no other user. */
export function freeBuffer(memory: ArrayBufferLike, bytesMin = freedBytesMin): void {
  if (memory.byteLength >= bytesMin && 'transfer' in memory) memory.transfer(0) // A shared buffer has none.
}
