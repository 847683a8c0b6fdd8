/**
 * Lets the chunks of a flowing stream skip its read queue. Node.js would emit such a chunk at once too, but then
 * schedules a tick to request more data, which a socket is already reading.
 */
import type { Readable } from 'node:stream'
import { isTestedNode } from '../node-version.ts'

/** A paused stream still queues its chunks, and stops reading at its high-water mark. */
export function skipReadQueue(stream: Readable, onQueued?: () => void): void {
  const push = stream.push.bind(stream)
  const canSkipQueue = watchFlow(stream)
  stream.push = (chunk: unknown, encoding?: BufferEncoding) => {
    if (canSkipQueue() && chunk instanceof Uint8Array) {
      stream.emit('data', chunk)
      return true
    }
    const canPushMore = push(chunk, encoding)
    onQueued?.()
    return canPushMore
  }
}

/** Returns a function to call once for each chunk. Unless it returns true, the caller must push that chunk. */
export function watchFlow(stream: Readable): () => boolean {
  if (!isTestedNode) return () => false
  // At first and after a pause, the stream may not be reading until a chunk has passed through the queue.
  let needsQueue = true
  stream.on('pause', () => (needsQueue = true))
  return () => {
    const canSkip = !needsQueue && stream.readableFlowing === true && stream.readableLength === 0
    needsQueue = false
    return canSkip
  }
}
