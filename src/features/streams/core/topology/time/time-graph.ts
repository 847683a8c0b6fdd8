/** A topology's graph as event time flows through it: from the sources, across the sides of joins, and through topics. */
import { type GraphNode } from '../graph.ts'

export class TimeGraph {
  readonly nodes: readonly GraphNode[]
  readonly #senders = new Map<GraphNode, GraphNode[]>()

  constructor(nodes: readonly GraphNode[]) {
    this.nodes = nodes
    for (const node of nodes)
      for (const child of new Set(node.children))
        this.#senders.set(child, [...this.sendersOf(child), node])
  }

  /** Returns the nodes that forward records to this one. */
  sendersOf(node: GraphNode): readonly GraphNode[] {
    return this.#senders.get(node) ?? []
  }

  /** Like `sendersOf`, but includes the other sides of a join. */
  parentsOf(node: GraphNode): readonly GraphNode[] {
    return node.time.sides ?? this.sendersOf(node)
  }

  /** Returns the nodes that form one join or cogroup with this one, including itself. */
  siblingsOf(node: GraphNode): readonly GraphNode[] {
    const { sides } = node.time
    return sides === undefined ? [node] : this.nodes.filter(({ time }) => time.sides === sides)
  }

  sinksOf(topic: string): readonly GraphNode[] {
    return this.nodes.filter(({ role }) => role.type === 'sink' && role.topic === topic)
  }

  /** Returns these nodes, and the nodes of their task that determine their watermarks. */
  upstreamOf(nodes: readonly GraphNode[]): ReadonlySet<GraphNode> {
    return reachable(nodes, (node) => this.parentsOf(node))
  }

  /** Returns the nodes whose records or rows reach this one, if they come from several topics. */
  meetingAt(node: GraphNode): readonly GraphNode[] {
    const upstream = this.upstreamOf([node, ...listOf(node.time.table)])
    return topicsOf(upstream).length > 1 ? [...upstream] : []
  }

  /** Returns these nodes and all that their results depend on, through any topic or lookup. */
  originsOf(nodes: readonly GraphNode[]): ReadonlySet<GraphNode> {
    return reachable(nodes, (node) =>
      node.role.type === 'source'
        ? this.sinksOf(node.role.topic)
        : [...this.parentsOf(node), ...listOf(node.time.table)],
    )
  }

  /**
   * Says whether the node or a later one emits only final results, and whether these then reach an aggregate or a join,
   * which would count a correction as a second result.
   */
  finalResultsOf(node: GraphNode): 'none' | 'emitted' | 'used' {
    const nextOf = ({ role, children }: GraphNode): readonly GraphNode[] =>
      role.type === 'sink'
        ? this.nodes.filter((each) => each.role.type === 'source' && each.role.topic === role.topic)
        : children
    const finals = [...reachable([node], nextOf)].filter(
      (each) => (each === node && (each.time.delayMs ?? 0) > 0) || each.kind === 'suppress',
    )
    const isUser = ({ time, kind }: GraphNode): boolean =>
      kind === 'process' || (time.sides !== undefined && time.reads === undefined)
    if (finals.length === 0) return 'none'
    return [...reachable(finals.flatMap(nextOf), nextOf)].some(isUser) ? 'used' : 'emitted'
  }

  /** True if only the node and its siblings open its stores, and its updates reach no state and no topic that the topology reads. */
  leadsOnlyToOutput(node: GraphNode): boolean {
    const stores = node.stores()
    const siblings = this.siblingsOf(node)
    const isShared = this.nodes.some(
      (other) =>
        !siblings.includes(other) && other.stores().some((store) => stores.includes(store)),
    )
    const sources = topicsOf(new Set(this.nodes))
    const isPlain = ({ role, kind, call, stores: own }: GraphNode): boolean =>
      role.type === 'sink'
        ? role.topic !== undefined && !sources.includes(role.topic)
        : kind !== 'process' && call === undefined && own().length === 0
    return !isShared && [...reachable(node.children, ({ children }) => children)].every(isPlain)
  }

  /** True if the records that the topology writes to a topic depend on those that it reads from it. */
  isCyclic(topic: string): boolean {
    return topicsOf(this.originsOf(this.sinksOf(topic))).includes(topic)
  }

  /**
   * Returns the nodes whose records must stay in order. Windows and stream-stream joins accept any order, but the updates
   * that they receive from a stateful operator depend on the order of its input.
   */
  orderedNodes(): ReadonlySet<GraphNode> {
    const beforeTimers = this.originsOf(timersOf(this.nodes))
    const needsOrder = (node: GraphNode): boolean =>
      node.time.table !== undefined ||
      node.time.needsOrder === true ||
      (beforeTimers.has(node) && node.time.hasTimers !== true && node.stores().length > 0)
    return this.originsOf(this.nodes.filter(needsOrder))
  }
}

export function reachable<T>(from: readonly T[], next: (item: T) => readonly T[]): ReadonlySet<T> {
  const found = new Set(from)
  for (const item of found) for (const other of next(item)) found.add(other)
  return found
}

export function topicsOf(nodes: ReadonlySet<GraphNode>): readonly string[] {
  return [...new Set([...nodes].flatMap(({ role }) => (role.type === 'source' ? role.topic : [])))]
}

export function timersOf(nodes: readonly GraphNode[]): readonly GraphNode[] {
  return nodes.filter(({ time }) => time.hasTimers === true)
}

export function listOf(node: GraphNode | undefined): readonly GraphNode[] {
  return node === undefined ? [] : [node]
}
