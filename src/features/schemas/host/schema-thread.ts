/**
 * Implements the `SchemaChecker` port on a worker thread. The thread starts on the first request and exits after a period
 * of inactivity. A thread that runs too long or uses too much memory is terminated, which fails only its current
 * request.
 */
import { Worker } from 'node:worker_threads'
import { type Outcome, reject } from '../../../protocol/core/api/error-code.ts'
import { type CheckRequest, type CheckResult } from '../core/check-request.ts'
import { type SchemaChecker } from '../ports.ts'
import { Semaphore, SemaphoreFullError } from '../../../runtime/semaphore.ts'

const idleMs = 60_000
const waitingCountMax = 1024
const heapMegabytesMax = 512

/** The thread sends `ready` once, and then one message per request. */
export type CheckerMessage = 'ready' | Outcome<CheckResult>

/** `program` is the module that the thread runs. A request's timeout starts once the thread is ready. */
export function threadSchemaChecker(program: URL, timeoutMs = 5000): SchemaChecker {
  const semaphore = new Semaphore({ concurrencyMax: 1, queueCountMax: waitingCountMax })
  let worker: Worker | undefined
  let idleTimer: NodeJS.Timeout | undefined
  const terminate = (): void => {
    worker?.terminate().catch(() => undefined) // The thread has already exited.
    worker = undefined
  }
  const check = async (request: CheckRequest): Promise<Outcome<CheckResult>> => {
    clearTimeout(idleTimer)
    try {
      if (worker === undefined) {
        worker = new Worker(program, {
          resourceLimits: { maxOldGenerationSizeMb: heapMegabytesMax },
        })
        await nextMessage(worker, idleMs)
      }
      worker.postMessage(request)
      const result = await nextMessage(worker, timeoutMs)
      worker.unref()
      idleTimer = setTimeout(terminate, idleMs).unref()
      return result as Outcome<CheckResult> // decoder: only the first message is `ready`
    } catch (cause) {
      terminate()
      const reason = cause instanceof Error ? cause.message : String(cause)
      return reject('INVALID_SCHEMA', `The schema could not be checked: ${reason}.`)
    }
  }
  return async (request) => {
    try {
      return await semaphore.run(async () => check(request))
    } catch (cause) {
      if (!(cause instanceof SemaphoreFullError)) throw cause
      return reject('THROTTLED', 'Too many schema checks are pending: try again shortly.')
    }
  }
}

async function nextMessage(worker: Worker, limitMs: number): Promise<CheckerMessage> {
  let timer: NodeJS.Timeout | undefined
  try {
    return await new Promise((resolve, reject) => {
      timer = setTimeout(() => {
        reject(new Error(`that takes more than ${limitMs} ms`))
      }, limitMs)
      worker.removeAllListeners('message').removeAllListeners('error')
      worker.once('message', resolve).on('error', reject)
    })
  } finally {
    clearTimeout(timer)
  }
}
