/** Protects a buffer that many records share from being detached by a transfer to a worker thread. */
import * as threads from 'node:worker_threads'

/** Node 20 lacks it, and is not affected. */
const { isMarkedAsUntransferable }: Partial<typeof threads> = threads

/**
 * A buffer that a native package allocated, such as the output of lz4, is already marked. Marking it again stops Node
 * from detaching it at exit, which aborts the process.
 */
export function markUntransferable(buffer: ArrayBufferLike): void {
  if (isMarkedAsUntransferable?.(buffer) !== true) threads.markAsUntransferable(buffer)
}
