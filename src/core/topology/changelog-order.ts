/**
 * The order in which a task without transactions writes its changelogs.
 *
 * An aggregation sends some changes only once, such as the deletion of a session that grew. If a crash kept the
 * aggregation's row but not the change in the `suppress` buffer downstream, replaying the input would not repair the
 * buffer. So the buffer is written first, as output records are, and then the stores upstream of it, nearest first.
 */
import { type GraphNode } from './graph.ts'
import { type StoreSpec } from './stores/store.ts'
import { type Subtopology } from './topology.ts'

/** A store's rows are sent once those of all lower stages are acknowledged. Stores that are not listed have stage 0. */
export function changelogStages({ nodes, stores }: Subtopology): ReadonlyMap<StoreSpec, number> {
  const known = new Map<GraphNode, boolean>()
  const leadsToBuffer = (node: GraphNode): boolean => {
    const leads =
      known.get(node) ??
      (node.stores().some((store) => store.isChangeBuffer === true) ||
        node.children.some(leadsToBuffer))
    known.set(node, leads)
    return leads
  }
  const upstream = new Set(nodes.filter(leadsToBuffer).flatMap((node) => node.stores()))
  // `stores` is in the order in which the operators were added, so a store comes after those upstream of it.
  const ordered = stores.filter((store) => upstream.has(store)).reverse()
  return new Map(ordered.map((store, stage) => [store, stage]))
}
