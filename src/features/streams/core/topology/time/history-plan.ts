/** Finds the stores that need a `History`: those of ordered aggregates, and the tables that a join looks up by time. */
import { type GraphNode } from '../graph.ts'
import { type StoreSpec } from '../stores/store.ts'
import { TopologyError } from '../topology-error.ts'
import { type TimeGraph } from './time-graph.ts'

export interface HistoryPlan {
  /** A node that uses the history. */
  readonly node: GraphNode
  /** How long the operators before its users may hold a record back. */
  readonly delayMs: number
  /** See `History.isByTime`. */
  readonly isByTime: boolean
}

/** The operators whose rows are those of a topic, one by one. */
const rowByRowKinds = ['table', 'filter', 'filterNot', 'mapValues']

export function planHistories(
  graph: TimeGraph,
  time: {
    readonly looksUpByTime: (node: GraphNode) => boolean
    readonly delayMsBefore: (node: GraphNode) => number
  },
): ReadonlyMap<StoreSpec, HistoryPlan> {
  const histories = new Map<StoreSpec, HistoryPlan>()
  const names = new Set(graph.nodes.flatMap(({ stores }) => stores().map(({ name }) => name)))
  const add = (spec: StoreSpec, node: GraphNode, isByTime: boolean): void => {
    if (names.has(spec.name))
      throw new TopologyError(`${node.name} needs the store name ${spec.name}: rename that store`)
    const ms = time.delayMsBefore(node)
    const delayMs = Math.max(histories.get(spec)?.delayMs ?? 0, ms === Infinity ? 0 : ms)
    histories.set(spec, { node, delayMs, isByTime })
  }
  // The timestamps of a foreign-key join do not give the order of its updates.
  const hasEventTimes = (nodes: readonly GraphNode[]): boolean =>
    [...graph.originsOf(nodes)].every((node) => node.time.mayGoBack !== true)
  for (const node of graph.nodes) {
    if (node.time.history !== undefined && hasEventTimes([node])) add(node.time.history, node, true)
    for (const store of time.looksUpByTime(node) ? node.stores() : []) {
      const owners = graph.nodes.filter(({ table }) => table?.store() === store)
      const isRowByRow = [...graph.upstreamOf(owners)].every(
        ({ role, kind = '' }) => role.type === 'source' || rowByRowKinds.includes(kind),
      )
      if (store.replacedRows !== undefined)
        add(store.replacedRows, node, isRowByRow && hasEventTimes(owners))
    }
  }
  return histories
}
