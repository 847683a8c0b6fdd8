/**
 * Tracks which consumer handler an SDK call originates from, using Node's `AsyncLocalStorage`. It has no cost until the
 * first handler runs.
 */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { type CallOrigin, type CallOrigins } from '../../engine/ports/call-origins.ts'

const noOrigin: CallOrigin = new Set()
const storage = new AsyncLocalStorage<CallOrigin>()

/** One instance per process, because a handler may use several clients. */
export const asyncCallOrigins: CallOrigins = {
  // `run` restores only its own store. Without a scope, a store that one handler sets with `enterWith` would reach the next.
  within: (origin, work, ...args) =>
    new AsyncResource('SluiceHandler').runInAsyncScope(() => storage.run(origin, work, ...args)),
  current: () => storage.getStore() ?? noOrigin,
}
