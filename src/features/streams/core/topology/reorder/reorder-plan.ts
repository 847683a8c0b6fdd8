/**
 * Finds the operators whose input the task cannot order, and gives each a reorder buffer. A lane of a buffer is a clock
 * like an input topic: the operators after it take their time from it.
 */
import { type GraphNode } from '../graph.ts'
import { hashOf } from '../offset-metadata.ts'
import { type StoreSpec } from '../stores/store.ts'
import { listOf, reachable, type TimeGraph, topicsOf } from '../time/time-graph.ts'
import { type ReorderStore, reorderStore } from './reorder-store.ts'

/** One input of a reorder buffer. */
export interface LanePlan {
  readonly clock: string
  readonly from: GraphNode
  /** The node that receives the records. Undefined for a table that is only looked up, and in a lane that sorts. */
  readonly to?: GraphNode | undefined
  /** The node that looks up rows in the table `from`. */
  readonly reader?: GraphNode | undefined
  /** The lanes that the rows of `from` have already passed, if it is a join without a store. */
  readonly earlier: readonly LanePlan[]
  readonly upstreamClocks: readonly string[]
  /**
   * True where a foreign-key join matches its responses with the left table. It would drop a response that sees an older row
   * than the one that caused it, and its final row would be wrong.
   */
  readonly resolvesResponses?: boolean
  /** Present if the lane sorts the output of the source `from` by timestamp. */
  readonly sorting?: { readonly keepsKeyOrder: boolean }
}

export interface BufferPlan {
  /** The sides of the operator, or the source whose output is sorted. */
  readonly nodes: readonly GraphNode[]
  /** The earlier lane wins a tie. */
  readonly lanes: readonly LanePlan[]
  /** True if the records continue to a repartition topic, whose stamps must not decrease. */
  readonly feedsRepartition: boolean
  readonly store: StoreSpec<ReorderStore>
}

/** What `TimePlan` knows about the inputs of the tasks. */
interface InputFacts {
  /** The nodes of timed subtopologies whose records must stay in order. */
  readonly ordered: ReadonlySet<GraphNode>
  readonly stampedSinks: readonly GraphNode[]
  readonly timesOf: (source: GraphNode) => readonly string[]
  readonly isSorted: (topic: string) => boolean
  /** True if these are times of input topics, whose records their task processes in a defined order. */
  readonly areOrdered: (one: string, other: string) => boolean
}

type Placed = Pick<BufferPlan, 'nodes' | 'lanes'>

export class ReorderPlan {
  /** Upstream buffers come first. */
  readonly buffers: readonly BufferPlan[]
  readonly #graph: TimeGraph
  readonly #facts: InputFacts
  readonly #clocks = new Map<GraphNode, readonly string[]>()
  readonly #placed: Placed[] = []

  constructor(graph: TimeGraph, facts: InputFacts) {
    this.#graph = graph
    this.#facts = facts
    for (const node of graph.nodes) this.clocksOf(node)
    const beforeSinks = graph.upstreamOf(facts.stampedSinks)
    this.buffers = this.#placed.map((placed) => ({
      ...placed,
      feedsRepartition: placed.nodes.some((node) => beforeSinks.has(node)),
      store: reorderStore(this.#storeNameOf(placed)),
    }))
  }

  buffersAt(nodes: readonly GraphNode[]): readonly BufferPlan[] {
    return this.buffers.filter((buffer) => buffer.nodes.some((node) => nodes.includes(node)))
  }

  /** Returns the input times and lanes that determine a node's watermark. */
  clocksOf(node: GraphNode): readonly string[] {
    const known = this.#clocks.get(node)
    if (known !== undefined) return known
    const nodes = this.#graph.siblingsOf(node)
    const { role } = node
    const clocks =
      role.type === 'source' ? this.#planSource(node, role.topic) : this.#planOperator(nodes)
    for (const each of nodes) this.#clocks.set(each, clocks)
    return clocks
  }

  #planSource(from: GraphNode, topic: string): readonly string[] {
    const upstreamClocks = this.#facts.timesOf(from)
    if (!this.#facts.ordered.has(from) || !this.#facts.isSorted(topic)) return upstreamClocks
    const sinks = this.#graph.sinksOf(topic)
    const keepsKeyOrder =
      (sinks.length === 1 && sinks[0]?.time.keepsKeys === true) ||
      [...this.#graph.originsOf(sinks)].some(({ time }) => time.mayGoBack === true)
    const clock = `${from.name} sorted`
    const lane = { clock, from, earlier: [], upstreamClocks, sorting: { keepsKeyOrder } }
    this.#placed.push({ nodes: [from], lanes: [lane] })
    return [clock]
  }

  #planOperator(nodes: readonly GraphNode[]): readonly string[] {
    const lanes = this.#lanesOf(nodes)
    const clocks = lanes.flatMap(({ upstreamClocks }) => upstreamClocks)
    const isOrdered = (): boolean =>
      clocks.every((one) => clocks.every((other) => this.#areOrdered(one, other))) &&
      lanes.every(({ earlier }) => earlier.length === 0)
    const withRecords = lanes.filter(({ to }) => to !== undefined)
    if (lanes.length < 2 || !nodes.some((node) => this.#facts.ordered.has(node)) || isOrdered())
      return [...new Set(withRecords.flatMap(({ upstreamClocks }) => upstreamClocks))]
    this.#placed.push({ nodes, lanes })
    return withRecords.map(({ clock }) => clock)
  }

  /** A table that is looked up comes first, because a record sees the changes that have its own time. */
  #lanesOf(nodes: readonly GraphNode[]): readonly LanePlan[] {
    const edges = nodes.flatMap((to) => {
      const { table, reads, sides } = to.time
      const lookedUp = listOf(sides === undefined ? (table ?? reads) : undefined)
      return [
        ...lookedUp.map((from) => ({ from, to: undefined, reader: to })),
        ...this.#graph.sendersOf(to).map((from) => {
          return { from, to, reader: nodes.find((each) => each !== to && each.time.reads === from) }
        }),
      ]
    })
    return edges
      .toSorted(
        (one, other) => Number(one.reader === undefined) - Number(other.reader === undefined),
      )
      .map((edge, at) => ({
        ...edge,
        resolvesResponses: nodes.length === 1 && nodes[0]?.time.reads !== undefined,
        clock: `${nodes[0]?.name ?? ''} lane ${at}`,
        upstreamClocks: this.clocksOf(edge.from),
        earlier: edge.reader === undefined ? [] : this.#lanesInView(edge.from),
      }))
  }

  /** Returns the lanes between a table and the stores from which its rows are computed, nearest first. */
  #lanesInView(table: GraphNode): readonly LanePlan[] {
    const isComputed = (node: GraphNode): boolean => node.table?.store() === undefined
    const lanes = this.#placed.flatMap((placed) => placed.lanes)
    return [...reachable([table], (node) => (isComputed(node) ? this.#graph.sendersOf(node) : []))]
      .filter(isComputed)
      .flatMap((node) => lanes.filter(({ to }) => to === node))
  }

  #areOrdered(one: string, other: string): boolean {
    const hasBoth = ({ lanes }: Placed): boolean =>
      [one, other].every((name) => lanes.some(({ clock }) => clock === name))
    return one === other || this.#placed.some(hasBoth) || this.#facts.areOrdered(one, other)
  }

  /**
   * The name is a stored format. Operators may have generated names, so it derives from topics and stores. If these do not
   * distinguish buffers, adding or removing one renames them all, and none receives the records of another.
   */
  #storeNameOf(placed: Placed): string {
    const identityOf = ({ nodes, lanes }: Placed): string =>
      JSON.stringify([
        nodes.map((node) => node.stores().map(({ name }) => name)),
        lanes.map(({ from }) => topicsOf(this.#graph.upstreamOf([from])).toSorted()),
      ])
    const identity = identityOf(placed)
    const alike = this.#placed.filter((each) => identityOf(each) === identity)
    return `reorder-${hashOf(`${identity} ${alike.indexOf(placed)} ${alike.length}`)}`
  }
}
