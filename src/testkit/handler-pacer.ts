/**
 * Slows virtual time down to real time while a handler waits for something outside the cluster. Without that, a handler
 * that awaits 300 ms of I/O would exceed every time limit during an `advance`.
 *
 * Each step of virtual time is followed by a real pause of the same length. Time lost on a slow host is never made up,
 * so a handler uses no more virtual time there than on a fast one.
 */
import { AsyncLocalStorage, AsyncResource, createHook } from 'node:async_hooks'
import { type Timeline } from './sim/runtime/timeline.ts'

export const paceStepMs = 10
/** A handler is paced for at most this long, so that a test can simulate a stuck one with a long timer. */
const pacedMsMax = 10_000
/**
 * A handler with a time limit is paced for this long even if it has started no timer or I/O. It may be waiting for a
 * connection that was opened earlier, which no hook reports.
 */
const blindMsMax = 500

/** These resources finish without any real time passing. */
const instantTypes = new Set(['PROMISE', 'TickObject', 'Microtask', 'Immediate'])

interface RunningHandler {
  /** The timers, requests and sockets that the handler has started, by async ID. */
  readonly pending: Map<number, { readonly hasRef?: () => boolean }>
  readonly onPending: () => void
  readonly hasTimeLimit: boolean
  pacedMs: number
}

const current = new AsyncLocalStorage<RunningHandler | undefined>()
/** The running handlers of all clusters. The hook is enabled only while there are any. */
const everyHandler = new Set<RunningHandler>()
const hook = createHook({
  trackPromises: false,
  init: (id, type, _trigger, resource) => {
    if (instantTypes.has(type) || resource instanceof AsyncResource) return
    const handler = current.getStore()
    if (handler === undefined || !everyHandler.has(handler)) return
    handler.pending.set(id, resource)
    handler.onPending()
  },
  destroy: (id) => {
    for (const { pending } of everyHandler) pending.delete(id)
  },
})

/** Runs the testkit's own work, whose timers must not count as those of a handler that happened to start it. */
export function outsideHandlers<T>(work: () => T): T {
  return current.getStore() === undefined ? work() : current.run(undefined, work)
}

export class HandlerPacer {
  readonly #timeline: Timeline
  readonly #pause: () => void
  readonly #handlers = new Set<RunningHandler>()
  #isStepping = false

  /** `pause` must stop virtual time for `paceStepMs` of real time. */
  constructor(timeline: Timeline, pause: () => void) {
    this.#timeline = timeline
    this.#pause = pause
  }

  /** Calls `attempt` synchronously, and paces virtual time for it until it settles. */
  async run<T>(attempt: () => Promise<T>, hasTimeLimit: boolean): Promise<T> {
    const onPending = (): void => {
      this.#step()
    }
    const handler: RunningHandler = { pending: new Map(), onPending, hasTimeLimit, pacedMs: 0 }
    if (everyHandler.size === 0) hook.enable()
    for (const handlers of [everyHandler, this.#handlers]) handlers.add(handler)
    if (hasTimeLimit) this.#step()
    try {
      return await current.run(handler, attempt)
    } finally {
      for (const handlers of [everyHandler, this.#handlers]) handlers.delete(handler)
      if (everyHandler.size === 0) hook.disable()
    }
  }

  #step(): void {
    if (this.#isStepping) return
    this.#isStepping = true
    this.#timeline.after(paceStepMs, () => {
      this.#isStepping = false
      const waiting = [...this.#handlers].filter(needsRealTime)
      if (waiting.length === 0) return
      for (const handler of waiting) handler.pacedMs += paceStepMs
      this.#pause()
      this.#step()
    })
  }
}

function needsRealTime({ pending, hasTimeLimit, pacedMs }: RunningHandler): boolean {
  if (hasTimeLimit && pacedMs < blindMsMax) return true
  // An unreferenced resource, such as an idle keep-alive socket, is not awaited.
  return pacedMs < pacedMsMax && pending.values().some((one) => one.hasRef?.() ?? true)
}
