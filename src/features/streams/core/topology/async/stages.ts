/**
 * Divides a task's nodes into _stages_. An asynchronous node is in a later stage than its parents, and nodes that share a
 * store are in the same stage. Records pass from one stage to the next in order (`stage-queues.ts`).
 */
import { type GraphNode } from '../graph.ts'

export interface Stages {
  readonly stageOf: (node: GraphNode) => number
  readonly count: number
  /** True if a store is used both before and after a call. The task must then finish each record before the next. */
  readonly isSerial: boolean
}

export function planStages(nodes: readonly GraphNode[]): Stages {
  const callCount = nodes.filter(({ call }) => call !== undefined).length
  if (callCount === 0) return { stageOf: () => 0, count: 1, isSerial: false }
  const sharing = (node: GraphNode): readonly GraphNode[] =>
    nodes.filter((other) => other.stores().some((store) => node.stores().includes(store)))
  const shared = assignStages(nodes, callCount, sharing)
  // A join must at least know how far its other input has advanced.
  const joining = (node: GraphNode): readonly GraphNode[] =>
    nodes.filter(({ time }) => [time.table, time.reads, ...(time.sides ?? [])].includes(node))
  const stages = shared ?? assignStages(nodes, callCount, joining)
  const stageOf = (node: GraphNode): number => stages?.get(node) ?? 0
  return { stageOf, count: 1 + Math.max(...nodes.map(stageOf)), isSerial: shared === undefined }
}

/** Raises stages until all rules hold. Returns undefined if they contradict each other. */
function assignStages(
  nodes: readonly GraphNode[],
  stageMax: number,
  peersOf: (node: GraphNode) => readonly GraphNode[],
): ReadonlyMap<GraphNode, number> | undefined {
  const stages = new Map<GraphNode, number>()
  const pending = [...nodes]
  const raise = (node: GraphNode, stage: number): void => {
    if (stage <= (stages.get(node) ?? 0)) return
    stages.set(node, stage)
    pending.push(node)
  }
  for (const node of pending) {
    const stage = stages.get(node) ?? 0
    if (stage > stageMax) return undefined
    for (const child of node.children) raise(child, child.call === undefined ? stage : stage + 1)
    for (const peer of peersOf(node)) raise(peer, stage)
  }
  return stages
}
