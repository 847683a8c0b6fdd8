/** Wraps the handler of a `run`, so that the client can recognize calls made from inside it. */
import { type ClientPorts } from '../cluster/cluster-view.ts'
import { PendingWrites } from './pending-writes.ts'

/** A handler whose writes are added to `writes`, which is closed as soon as it has returned. */
export type InstrumentedHandler<R, C> = (record: R, context: C, writes: PendingWrites) => unknown

/**
 * Returns the wrapped handler. `close` looks for `owner` in the call origins to detect that the handler is calling it.
 */
export function instrumentHandler<R extends object, C>(
  { origins }: ClientPorts,
  owner: object,
  handler: (record: R, context: C) => unknown,
): InstrumentedHandler<R, C> {
  if (origins === undefined) return (record, context) => handler(record, context)
  const owners = new Set([...origins.current().owners, owner])
  return (record, context, writes) => {
    const result = origins.within({ owners, writes }, handler, record, context)
    const close = (): void => {
      // eslint-disable-next-line @typescript-eslint/no-floating-promises -- the runner calls `close` again for the outcome
      writes.close()
    }
    if (!isThenable(result)) {
      close()
      return result
    }
    // A thenable, such as a query builder, may do its work at each call of `then`.
    const returned = Promise.resolve(result)
    returned.then(close, close)
    return returned
  }
}

/** Returns a handler that ends when its writes are acknowledged, and fails if one of them does. */
export function awaitingWrites<R, C>(
  handler: InstrumentedHandler<R, C>,
): (record: R, context: C) => unknown {
  return (record, context) => {
    const writes = new PendingWrites()
    const afterWrites = (result: unknown): unknown =>
      writes.close()?.then((failure) => {
        if (failure !== undefined) throw failure
        return result
      }) ?? result
    const result = handler(record, context, writes)
    return isThenable(result) ? result.then(afterWrites) : afterWrites(result)
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return (
    typeof value === 'object' &&
    value !== null &&
    'then' in value &&
    typeof value.then === 'function'
  )
}
