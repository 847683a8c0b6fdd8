/**
 * Crashes a worker when a journal group is durable and one of its direct writes has not started. The two writes run
 * concurrently and the direct one is submitted first, so a kill at a random call rarely leaves this state.
 */
import { type File, type FileStore } from '../../src/ports/file-store.ts'

export interface GroupTear {
  /** Writes pass through until this returns true. */
  readonly isArmed: () => boolean
  /** Called when the journal write has completed. It must kill the process. */
  readonly onTorn: () => void
}

/**
 * Wraps a file store so that it tears the next `flush=ack` group that has direct writes. A group submits those writes and
 * then its journal write without yielding, which distinguishes them from the segment writes of a checkpoint.
 */
export function withGroupTear(files: FileStore, { isArmed, onTorn }: GroupTear): FileStore {
  const deferred: (() => void)[] = []
  const submitOf =
    (path: string, file: File): File['submit'] =>
    (write, listener) => {
      if (isArmed() && path.endsWith('.segment')) {
        deferred.push(() => {
          file.submit(write, listener)
        })
        queueMicrotask(() => deferred.shift()?.())
      } else if (deferred.length > 0 && path.includes('/journal/ack-')) {
        // Only the last write is withheld, so that recovery must verify every range of the group.
        deferred.pop()
        file.submit(write, onTorn)
      } else file.submit(write, listener)
    }
  return {
    ...files,
    open: async (path, options) => {
      const file = await files.open(path, options)
      return {
        submit: submitOf(path, file),
        read: file.read.bind(file),
        sync: file.sync.bind(file),
        size: file.size.bind(file),
        allocate: file.allocate.bind(file),
        close: file.close.bind(file),
      }
    },
  }
}
