/** Frees large buffers at once. A thread with a small heap rarely collects garbage, so they would pile up. */

const releasedBytesMin = 256 * 1024

/** The buffer must have no other user. Node.js 20 lacks `transfer`, and leaves it to the garbage collector. */
export function release(buffer: ArrayBufferLike): void {
  const isLarge = buffer instanceof ArrayBuffer && buffer.byteLength >= releasedBytesMin
  if (isLarge && Reflect.has(buffer, 'transfer')) buffer.transfer(0)
}
