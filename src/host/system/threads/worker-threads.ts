/**
 * Implements the `Threads` port with Node's worker threads, on which a Streams application runs its tasks. A thread
 * requests access tokens from a callback on the main thread. Functions cannot be transferred between threads, so the
 * callback is replaced by a `MessagePort`.
 */
import { Worker, MessageChannel, MessagePort } from 'node:worker_threads'
import {
  type Thread,
  type ThreadFailure,
  type ThreadEvent,
  type Threads,
} from '../../../ports/threads.ts'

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

type TokenSource = () => string | Promise<string>

interface WithToken {
  readonly sasl?: { readonly token?: unknown }
}

/** Returns a cloneable copy of a client's options, and the ports to transfer with it. */
export function optionsForThread(options: WithToken): {
  readonly options: object
  readonly transferList: readonly MessagePort[]
} {
  const token = options.sasl?.token
  if (typeof token !== 'function') return { options, transferList: [] }
  const port = serveTokens(token as TokenSource)
  return { options: { ...options, sasl: { token: port } }, transferList: [port] }
}

/** Restores the options inside the worker thread. */
export function optionsInThread(options: WithToken): object {
  const port = options.sasl?.token
  if (!(port instanceof MessagePort)) return options
  return { ...options, sasl: { token: requestTokens(port) } }
}

/** Serves `token` over a new channel and returns the worker's end. The channel does not keep the process alive. */
function serveTokens(token: TokenSource): MessagePort {
  const { port1, port2 } = new MessageChannel()
  const respond = async (): Promise<void> => {
    try {
      port1.postMessage({ token: await token() })
    } catch (cause) {
      port1.postMessage({ reason: cause instanceof Error ? cause.message : String(cause) })
    }
  }
  port1.on('message', () => {
    respond().catch(() => undefined) // The thread has exited.
  })
  port1.unref()
  return port2
}

/** Returns a function that requests a token over the port. Responses arrive in request order. */
function requestTokens(port: MessagePort): () => Promise<string> {
  return async () =>
    new Promise((resolve, reject) => {
      port.once(
        'message',
        ({ token, reason }: { readonly token?: string; readonly reason?: string }) => {
          if (token === undefined) reject(new Error(reason))
          else resolve(token)
        },
      )
      port.postMessage('token')
    })
}
