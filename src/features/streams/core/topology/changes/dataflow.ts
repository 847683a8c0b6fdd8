/**
 * A topology seen as the flow of records from its topics to its _targets_: the stores, repartition topics and outputs in
 * which a record leaves a lasting effect. Edges continue through repartition topics. Global tables are no part of it,
 * because every start reads them again.
 */
import { type GraphNode } from '../graph.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type Topology } from '../topology.ts'

export interface Target {
  readonly type: 'store' | 'repartition' | 'output'
  readonly name: string
  /** The nodes that write it. */
  readonly nodes: GraphNode[]
}

/** Outputs without a fixed topic have no persistent name, and count as one target. */
const unnamedOutput = 'foreach'

export class Dataflow {
  readonly topology: Topology
  /** In creation order. */
  readonly nodes: readonly GraphNode[]
  readonly targets: Target[] = []
  readonly #parents = new Map<GraphNode, GraphNode[]>()

  constructor(topology: Topology) {
    this.topology = topology
    this.nodes = topology.nodes.filter((node) => topology.globals?.nodes.includes(node) !== true)
    for (const node of this.nodes) {
      for (const child of this.#childrenOf(node))
        this.#parents.set(child, [...this.parentsOf(child), node])
      for (const { name } of this.writtenBy(node)) this.#addTarget('store', name, node)
      const { role, kind } = node
      const topic = role.type === 'sink' ? role.topic : undefined
      if (topic !== undefined)
        this.#addTarget(this.isInternal(topic) ? 'repartition' : 'output', topic, node)
      else if (role.type === 'sink' || kind?.startsWith('foreach') === true)
        this.#addTarget('output', unnamedOutput, node)
    }
  }

  /** The topics that tasks read, including repartition topics. */
  get inputs(): readonly string[] {
    return topicsReadBy(this.nodes)
  }

  get stores(): readonly StoreSpec[] {
    return this.topology.subtopologies.flatMap(({ stores }) => stores)
  }

  isInternal(topic: string): boolean {
    return this.topology.internalTopics.some(({ name }) => name === topic)
  }

  parentsOf(node: GraphNode): readonly GraphNode[] {
    return this.#parents.get(node) ?? []
  }

  sourcesOf(topic: string): readonly GraphNode[] {
    return this.nodes.filter(({ role }) => role.type === 'source' && role.topic === topic)
  }

  /** The nodes of the subtopology that reads a topic. */
  nodesBeside(topic: string): readonly GraphNode[] {
    return this.topology.subtopologies.flatMap(({ sourceTopics, nodes }) =>
      sourceTopics.includes(topic) ? nodes : [],
    )
  }

  /** The stores that a node writes. A table's store is written only by its node, or by the inputs of a cogroup. */
  writtenBy(node: GraphNode): readonly StoreSpec[] {
    return node.stores().filter((store) => {
      const owner = this.nodes.find(({ table }) => table?.store() === store)
      return owner === undefined || owner === node || node.children.includes(owner)
    })
  }

  /** True if the node keeps results in a store until their time has come, as `suppress` does. */
  holdsResults(node: GraphNode): boolean {
    return node.time.hasTimers === true && this.writtenBy(node).some(({ isOrdered }) => isOrdered)
  }

  /** The targets that these nodes write. */
  targetsAt(nodes: ReadonlySet<GraphNode>): readonly Target[] {
    return this.targets.filter((target) => target.nodes.some((node) => nodes.has(node)))
  }

  /** These nodes and all that their records can reach. */
  downstream(nodes: readonly GraphNode[]): ReadonlySet<GraphNode> {
    return closureOf(nodes, (node) => this.#childrenOf(node))
  }

  /** These nodes and all whose records can reach them. The search does not continue above a node for which `isEnd` holds. */
  upstream(
    nodes: readonly GraphNode[],
    isEnd?: (node: GraphNode) => boolean,
  ): ReadonlySet<GraphNode> {
    return closureOf(nodes, (node) => (isEnd?.(node) === true ? [] : this.parentsOf(node)))
  }

  #childrenOf({ role, children }: GraphNode): readonly GraphNode[] {
    const topic = role.type === 'sink' ? role.topic : undefined
    return topic !== undefined && this.isInternal(topic) ? this.sourcesOf(topic) : children
  }

  #addTarget(type: Target['type'], name: string, node: GraphNode): void {
    const known = this.targets.find((target) => target.type === type && target.name === name)
    if (known === undefined) this.targets.push({ type, name, nodes: [node] })
    else known.nodes.push(node)
  }
}

export function topicsReadBy(nodes: Iterable<GraphNode>): readonly string[] {
  return [...new Set([...nodes].flatMap(({ role }) => (role.type === 'source' ? role.topic : [])))]
}

function closureOf(
  nodes: readonly GraphNode[],
  next: (node: GraphNode) => readonly GraphNode[],
): ReadonlySet<GraphNode> {
  const found = new Set(nodes)
  // The iteration includes the nodes that it adds.
  for (const node of found) for (const other of next(node)) found.add(other)
  return found
}
