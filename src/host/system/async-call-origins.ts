/**
 * Tracks which consumer handler an SDK call originates from, using Node's `AsyncLocalStorage`. It has no cost until the
 * first handler runs.
 */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { type CallOrigin, type CallOrigins } from '../../ports/call-origins.ts'

const noOrigin: CallOrigin = { owners: new Set() }
const storage = new AsyncLocalStorage<CallOrigin>()

/** One instance per process, because a handler may use several clients. */
export const asyncCallOrigins: CallOrigins = {
  // `storage.run` would restore only this store, so one that a handler sets with `enterWith` would reach the next handler.
  within: (origin, work, ...args) =>
    new AsyncResource('SluiceHandler').runInAsyncScope(() => {
      storage.enterWith(origin)
      return work(...args)
    }),
  current: () => storage.getStore() ?? noOrigin,
}
