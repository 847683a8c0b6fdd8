/** Protects a buffer that many records share from being detached by a transfer to a worker thread. */
import { isMarkedAsUntransferable, markAsUntransferable } from 'node:worker_threads'

/**
 * A buffer that a native package allocated, such as the output of lz4, is already marked. Marking it again stops Node
 * from detaching it at exit, which aborts the process.
 */
export function markUntransferable(buffer: ArrayBufferLike): void {
  if (!isMarkedAsUntransferable(buffer)) markAsUntransferable(buffer)
}
