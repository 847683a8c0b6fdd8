/**
 * The entry point of a worker thread that `StreamsApp` starts for the `workers` option. The thread runs its share of
 * the application's tasks, serves method calls from the main thread, and reports task metrics every second.
 */
import { parentPort } from 'node:worker_threads'
import { Topology } from '../core/topology/topology.ts'
import { OperatorError, TopologyError } from '../core/topology/topology-error.ts'
import {
  type ThreadData,
  type ThreadMessage,
  optionsInThread,
} from '../../../host/system/threads/worker-threads.ts'
import { type ThreadFailure } from '../../../ports/threads.ts'
import { StreamsApp } from '../client/streams-app.ts'
import { type StreamsOptions } from '../client/streams-options.ts'
import { Client } from '../../../app/sdk/client.ts'

const metricsIntervalMs = 1000

interface PendingCall {
  readonly id: number
  readonly method: string
  readonly args: readonly never[]
}

/** The user's module, which exports a topology and optionally an `onError` handler. */
interface TopologyModule {
  readonly default?: unknown
  readonly onError?: StreamsOptions['onError']
}

/** Runs the thread. Called once, with the user's module and the thread's `workerData`. */
export function runThread(module: TopologyModule, data: ThreadData): void {
  const post = (message: ThreadMessage): void => {
    parentPort?.postMessage(message)
  }
  const client = new Client(optionsInThread(data.clientOptions))
  const { onError } = module
  const app = new StreamsApp(client, topologyOf(module, data.module), {
    ...(data.options as unknown as StreamsOptions), // validated by the main thread
    ...(onError !== undefined && { onError }),
    onEvent: (event) => {
      post({ type: 'event', event })
    },
  })
  const metrics = setInterval(() => {
    post({ type: 'metrics', metrics: app.metrics() })
  }, metricsIntervalMs)
  const end = async (failure: ThreadFailure | undefined): Promise<void> => {
    clearInterval(metrics)
    await client.close().catch(() => undefined)
    post({ type: 'ended', failure })
    parentPort?.close()
  }
  app.finished
    .then(
      async () => end(undefined),
      async (cause: unknown) => end(failureOf(cause)),
    )
    .catch(() => undefined) // there is no caller left to report to
  const methods: Readonly<Record<string, (...args: readonly never[]) => unknown>> = {
    start: async () => {
      await app.start()
      return app.metrics()
    },
    close: async () => app.close(),
    setPaused: (isPaused: boolean) => {
      if (isPaused) app.pause()
      else app.resume()
    },
    describe: (form) => app.describe(form),
    find: async (
      store: string,
      method: 'all' | 'get' | 'range' | 'windows',
      args: readonly never[],
    ) => {
      const view = app.store(store)
      return (view[method] as (...exported: readonly never[]) => Promise<unknown>)(...args)
    },
  }
  const handleCall = async ({ id, method, args }: PendingCall): Promise<void> => {
    try {
      post({ id, value: await methods[method]?.(...args) })
    } catch (cause) {
      post({ id, failure: failureOf(cause) })
    }
  }
  parentPort?.on('message', (call: PendingCall) => {
    handleCall(call).catch(() => undefined) // `handleCall` reports every failure in its response
  })
}

/** Returns the module's topology. A CommonJS module nests its exports under `default`. */
function topologyOf({ default: exported }: TopologyModule, url: string): Topology {
  const topology =
    typeof exported === 'object' && exported !== null && 'default' in exported
      ? exported.default
      : exported
  if (topology instanceof Topology) return topology
  throw new TopologyError(
    `${url} has no topology as its default export: end it with export default builder.build()`,
  )
}

function failureOf(cause: unknown): ThreadFailure {
  const message = cause instanceof Error ? cause.message : String(cause)
  if (cause instanceof OperatorError) {
    const { code, operator, phase } = cause
    const causeMessage = cause.cause instanceof Error ? cause.cause.message : String(cause.cause)
    return { code, message: causeMessage, operator, phase }
  }
  const { code } = cause as { readonly code?: unknown } // Sluice errors have a code
  return { code: typeof code === 'string' ? code : 'HANDLER_FAILED', message }
}
