/**
 * Frees socket read buffers as soon as their data has been copied. Node allocates a Buffer of up to 64 KiB per read and
 * leaves it to the garbage collector. V8 counts those bytes and runs a full collection every 25 MB, which takes a third
 * of a consumer's CPU time.
 *
 * One read can contain HTTP/2 frames of several streams, and Node delivers it in chunks. A read buffer is freed only
 * when both of these hold, and is otherwise left to the garbage collector:
 * - This stream's chunks cover it from start to end, with gaps of only one frame header. No other stream then has a
 *   byte in it.
 * - Another read has been consumed since. Node's parser needs nothing after the last chunk, and the delay keeps the
 *   chunk valid for the other listeners of its event.
 */

/** Length of an HTTP/2 frame header. */
const frameHeaderBytes = 9
/** Smaller reads are cheap to collect. */
const readBytesMin = 16 * 1024

/** The last read that can be freed, of any stream, so that idle streams retain nothing. */
let freeable: ArrayBuffer | undefined

/** The read buffers of one stream. */
export class ReadBuffers {
  #read: ArrayBufferLike | undefined
  /**
   * Where the next chunk of this read must start if no other stream has data in between; -1 once another stream had.
   */
  #nextAt = -1

  /** Records that the stream's next chunk is no longer referenced. */
  release(chunk: Buffer): void {
    const read = chunk.buffer
    const isNext =
      read === this.#read ? chunk.byteOffset === this.#nextAt : chunk.byteOffset <= frameHeaderBytes
    const end = chunk.byteOffset + chunk.length
    this.#read = read
    this.#nextAt = isNext ? end + frameHeaderBytes : -1
    if (!isNext || end < read.byteLength) return
    this.#read = undefined
    if (end < readBytesMin || !(read instanceof ArrayBuffer)) return
    if (freeable !== read && freeable?.detached === false) freeable.transfer(0)
    freeable = read
  }
}
