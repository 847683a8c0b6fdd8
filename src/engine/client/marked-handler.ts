/** Wraps the handler of a `run`, so that tools hear of its work, and its calls are known to come from it. */
import { type ClientPorts } from './cluster-view.ts'

/** The handler that `run` calls. `owner` is what a call of `close` asks the origins for. */
export function markedHandler<R extends object, C>(
  { diagnostics, origins }: ClientPorts,
  { group, owner }: { readonly group: string; readonly owner: object },
  handler: (record: R, context: C) => unknown,
): typeof handler {
  const told: typeof handler =
    diagnostics === undefined
      ? handler
      : (record, context) => diagnostics.handling(group, handler, record, context)
  if (origins === undefined) return told
  const origin = new Set([...origins.current(), owner])
  return (record, context) => origins.within(origin, told, record, context)
}
