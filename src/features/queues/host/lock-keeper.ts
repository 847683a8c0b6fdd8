/**
 * The main thread's side of the lock keeper. The thread starts with a worker's first job, ends with the client's last
 * worker, and never keeps the process alive.
 */
import { existsSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { type LockKeeper, type LockPlan } from '../ports.ts'

/** What the thread receives. Messages arrive while the sender's event loop is blocked. */
export interface LockMessage {
  readonly id: string
  readonly plan: LockPlan | undefined
  /** With the latest access token, because the thread cannot request one from a blocked event loop. */
  readonly clientOptions: object
}

/** Does nothing if `program` is missing, as in a bundle, or if threads are forbidden. */
export function threadLockKeeper(program: URL, clientOptions: () => object): LockKeeper {
  const ids = new Set<string>()
  let thread: Worker | undefined
  let isUnavailable = false
  const start = (): Worker | undefined => {
    isUnavailable ||= !existsSync(program)
    if (isUnavailable) return undefined
    // The process's own flags, such as `--input-type`, may not apply to a file.
    const worker = new Worker(program, { execArgv: [] })
    worker.on('error', () => (isUnavailable = true)).unref()
    return worker
  }
  return {
    update: (id, plan) => {
      if (plan === undefined) ids.delete(id)
      else ids.add(id)
      if (ids.size === 0) {
        thread?.terminate().catch(() => undefined)
        thread = undefined
        return
      }
      try {
        thread ??= start()
        thread?.postMessage({ id, plan, clientOptions: clientOptions() } satisfies LockMessage)
      } catch {
        isUnavailable = true
      }
    },
  }
}
