/**
 * The order in which a task flushes its changelogs under at-least-once processing.
 *
 * An aggregation emits some changes only once, such as the tombstone of a session that was merged into a longer one. If
 * a crash preserved the aggregation's row but lost that change from the downstream `suppress` buffer, reprocessing the
 * input would not repair the buffer. The buffer is therefore written first, like output records, followed by the stores
 * upstream of it, nearest first. Reorder buffers hold such changes too, and precede all other stores.
 */
import { type GraphNode } from './graph.ts'
import { type StoreSpec } from './stores/store.ts'
import { type Subtopology } from './topology.ts'

/**
 * Assigns a stage to each store. A store's changelog records are sent only after those of all lower stages are
 * acknowledged. Stores missing from the result are in stage 0.
 */
export function changelogStages(
  { nodes, stores }: Subtopology,
  hasReorderBuffers = false,
): ReadonlyMap<StoreSpec, number> {
  const known = new Map<GraphNode, boolean>()
  const leadsToBuffer = (node: GraphNode): boolean => {
    return known.getOrInsertComputed(
      node,
      () =>
        node.stores().some((store) => store.isChangeBuffer === true) ||
        node.children.some(leadsToBuffer),
    )
  }
  const upstream = new Set(nodes.filter(leadsToBuffer).flatMap((node) => node.stores()))
  // `stores` is in the order in which the operators were added, so each store follows the stores upstream of it.
  const ordered = stores.filter((store) => upstream.has(store)).reverse()
  if (hasReorderBuffers)
    return new Map(stores.map((store) => [store, 1 + Math.max(0, ordered.indexOf(store))]))
  return new Map(ordered.map((store, stage) => [store, stage]))
}
