/**
 * Wraps the handler of a `run`, so that tracing tools observe it and the client can recognize calls made from inside
 * it.
 */
import { type ClientPorts } from '../cluster/cluster-view.ts'

/**
 * Returns the wrapped handler. `close` looks for `owner` in the call origins to detect that the handler is calling it.
 */
export function instrumentHandler<R extends object, C>(
  { diagnostics, origins }: ClientPorts,
  { group, owner }: { readonly group: string; readonly owner: object },
  handler: (record: R, context: C) => unknown,
): typeof handler {
  const traced: typeof handler =
    diagnostics === undefined
      ? handler
      : (record, context) => diagnostics.handling(group, handler, record, context)
  if (origins === undefined) return traced
  const origin = new Set([...origins.current(), owner])
  return (record, context) => origins.within(origin, traced, record, context)
}
