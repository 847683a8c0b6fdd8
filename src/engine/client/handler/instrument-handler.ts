/** Wraps the handler of a `run`, so that the client can recognize calls made from inside it. */
import { type ClientPorts } from '../cluster/cluster-view.ts'

/**
 * Returns the wrapped handler. `close` looks for `owner` in the call origins to detect that the handler is calling it.
 */
export function instrumentHandler<R extends object, C>(
  { origins }: ClientPorts,
  owner: object,
  handler: (record: R, context: C) => unknown,
): typeof handler {
  if (origins === undefined) return handler
  const origin = new Set([...origins.current(), owner])
  return (record, context) => origins.within(origin, handler, record, context)
}
