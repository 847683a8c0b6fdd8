/** Implements the `Threads` port with Node's worker threads, on which a Streams application runs its tasks. */
import { Worker } from 'node:worker_threads'
import {
  type Thread,
  type ThreadFailure,
  type ThreadEvent,
  type Threads,
} from '../../../ports/threads.ts'
import { optionsForThread } from './token-channel.ts'

/** Passed to the thread's program as `workerData`. */
export interface ThreadData {
  /** URL of the module that exports `runThread`. */
  readonly program: string
  readonly module: string
  readonly options: Readonly<Record<string, unknown>>
  readonly clientOptions: object
}

/** A message from the thread: the result of a call, or an event. */
export type ThreadMessage =
  | { readonly id: number; readonly value?: unknown; readonly failure?: ThreadFailure }
  | ThreadEvent

/**
 * The thread's entry script. It loads both modules with a real `import`, which the CommonJS build of this package
 * cannot do.
 */
const entry = `import { workerData } from 'node:worker_threads'
const [program, module] = await Promise.all([import(workerData.program), import(workerData.module)])
program.runThread(module, workerData)`

interface ThreadCall {
  readonly resolve: (value: unknown) => void
  readonly reject: (failure: ThreadFailure) => void
}

/**
 * `program` is the URL of the module that exports `runThread`. Each thread creates its own client from `clientOptions`.
 */
export function workerThreads(program: string, clientOptions: object): Threads {
  return {
    start: ({ module, options, heard: onEvent }) => {
      const threadOptions = optionsForThread(clientOptions)
      const data: ThreadData = { program, module, options, clientOptions: threadOptions.options }
      const url = new URL(`data:text/javascript,${encodeURIComponent(entry)}`)
      return threadOf(
        new Worker(url, { workerData: data, transferList: [...threadOptions.transferList] }),
        onEvent,
      )
    },
  }
}

function threadOf(worker: Worker, onEvent: (event: ThreadEvent) => void): Thread {
  const calls = new Map<number, ThreadCall>()
  let callCount = 0
  let hasEnded = false
  const end = (failure: ThreadFailure | undefined): void => {
    if (hasEnded) return
    hasEnded = true
    const error = failure ?? { code: 'CLOSED', message: 'the thread has ended' }
    for (const { reject } of calls.values()) reject(error)
    calls.clear()
    onEvent({ type: 'ended', failure })
  }
  worker.on('message', (message: ThreadMessage) => {
    if (!('id' in message)) {
      if (message.type === 'ended') end(message.failure)
      else onEvent(message)
      return
    }
    const call = calls.get(message.id)
    calls.delete(message.id)
    if (message.failure === undefined) call?.resolve(message.value)
    else call?.reject(message.failure)
  })
  worker.on('error', (cause) => {
    const message = (cause instanceof Error ? cause.message : String(cause)).replace(
      / imported from data:.*/s,
      '',
    )
    end({ code: 'INVALID_TOPOLOGY', message: `a thread could not run its module: ${message}` })
  })
  worker.on('exit', () => {
    end(undefined)
  })
  return {
    call: async (method, ...args) =>
      new Promise((resolve, reject) => {
        const id = callCount++
        calls.set(id, { resolve, reject })
        worker.postMessage({ id, method, args })
      }),
    stop: async () => {
      await worker.terminate()
    },
  }
}
