/**
 * Derives from a topology how event time flows through it: which subtopologies need watermarks, which inputs determine
 * each operator's watermark, and which inputs wait for each other. Topics have their names in the topology.
 */
import { type TimeGap } from '../discards.ts'
import { type GraphNode } from '../graph.ts'
import { type Subtopology, type Topology } from '../topology.ts'

/**
 * How an input waits for another. `order`: until the other has no older record. `watermark`: until the other cannot get
 * an older record, because both feed one repartition topic, whose stamps must not decrease.
 */
export type Wait = 'none' | 'order' | 'watermark'

interface Gap {
  readonly node: GraphNode
  readonly cause: TimeGap
}

export class TimePlan {
  /** The nodes at which watermarks lose some of their guarantee. */
  readonly gaps: readonly Gap[]
  readonly #topology: Topology
  readonly #parents = new Map<GraphNode, GraphNode[]>()
  /** The sink node of each repartition topic. */
  readonly #sinks = new Map<string, GraphNode>()
  /** The sink nodes of each intermediate topic: a user's topic that the topology writes and reads, outside any cycle. */
  readonly #intermediates = new Map<string, readonly GraphNode[]>()
  readonly #timed: ReadonlySet<Subtopology>
  readonly #delaysMs = new Map<GraphNode, number>()
  /** Sets of source topics whose records meet, and so must measure the same time. */
  readonly #domains: readonly (readonly string[])[]

  constructor(topology: Topology) {
    this.#topology = topology
    const internal = new Set(topology.internalTopics.map(({ name }) => name))
    for (const node of topology.nodes) {
      for (const child of node.children)
        this.#parents.set(child, [...(this.#parents.get(child) ?? []), node])
      const { role } = node
      if (role.type === 'sink' && role.topic !== undefined && internal.has(role.topic))
        this.#sinks.set(role.topic, node)
    }
    for (const part of topology.subtopologies)
      for (const topic of part.sourceTopics) {
        const writers = internal.has(topic) ? [] : this.#allWritersOf([topic])
        const upstream = reachable(writers, (each) => this.#allWritersOf(each.sourceTopics))
        if (writers.length > 0 && !upstream.has(part))
          this.#intermediates.set(topic, this.#sinksOf(topic))
      }
    const isWritten = (topic: string): boolean =>
      internal.has(topic) || this.#intermediates.has(topic)
    const users = topology.subtopologies.filter(({ nodes, sourceTopics }) =>
      nodes.some(
        (node) =>
          node.time.hasTimers === true ||
          (node.time.table !== undefined && sourceTopics.some(isWritten)) ||
          (node.time.needsOrder === true && this.inputsOf(node).some(isWritten)),
      ),
    )
    this.#timed = reachable(users, (part) => this.#writersOf(part))
    const stamped = [...this.#timed].flatMap((part) => [
      ...this.stampedSinks(part).values(),
      ...[...this.intermediateSinks(part).values()].flat(),
    ])
    const meetings = [...stamped, ...timersOf(topology.nodes)]
    this.#domains = meetings.map((node) =>
      topicsOf(reachable([node], (each) => this.#feedersOf(each))).filter(
        (topic) => !internal.has(topic),
      ),
    )
    this.gaps = this.#findGaps()
  }

  /** True if the subtopology uses time, or is upstream of one that does. */
  isTimed(part: Subtopology): boolean {
    return this.#timed.has(part)
  }

  /** Returns the repartition topics to which a subtopology writes stamps and markers, with their sink nodes. */
  stampedSinks({ nodes }: Subtopology): ReadonlyMap<string, GraphNode> {
    const read = [...this.#timed].flatMap(({ sourceTopics }) => sourceTopics)
    return new Map(
      [...this.#sinks].filter(([topic, sink]) => nodes.includes(sink) && read.includes(topic)),
    )
  }

  /** Returns the intermediate topics for which a subtopology commits its progress, with its sink nodes. */
  intermediateSinks({ nodes, sinkTopics }: Subtopology): ReadonlyMap<string, readonly GraphNode[]> {
    const read = [...this.#timed].flatMap(({ sourceTopics }) => sourceTopics)
    return new Map(
      [...this.#intermediates]
        .filter(([topic]) => sinkTopics.includes(topic) && read.includes(topic))
        .map(([topic, sinks]) => [topic, sinks.filter((sink) => nodes.includes(sink))]),
    )
  }

  /**
   * If the writers' watermark limits that of a topic, returns how long they may hold a record back. A topic that feeds a
   * lookup has no limit, because lower stamps would move its records ahead of the other side.
   */
  writerDelayMs(topic: string): number | undefined {
    const sinks = this.#intermediates.get(topic)
    if (sinks === undefined) return undefined
    const sides = lookupSidesOf(this.#topology.nodes)
    if (topicsOf(reachable(sides, (node) => this.#feedersOf(node))).includes(topic))
      return undefined
    const ms = Math.max(...sinks.map((sink) => this.delayMsBefore(sink)))
    return ms === Infinity ? undefined : ms
  }

  /** Returns the node, and the nodes of its task that determine its watermark. */
  upstreamOf(node: GraphNode): ReadonlySet<GraphNode> {
    return reachable([node], (each) => this.#parentsOf(each))
  }

  /** Returns the input topics that determine a node's watermark. */
  inputsOf(node: GraphNode): readonly string[] {
    return topicsOf(this.upstreamOf(node))
  }

  /** Returns how long the operators before a node may hold a record back, in event time. Infinity if it is unknown. */
  delayMsBefore(node: GraphNode): number {
    let ms = this.#delaysMs.get(node)
    if (ms !== undefined) return ms
    const writerMs = node.role.type === 'source' ? this.writerDelayMs(node.role.topic) : undefined
    ms = this.#hasSecondaryTime(node) ? Infinity : (writerMs ?? 0)
    for (const feeder of this.#feedersOf(node))
      ms = Math.max(ms, this.delayMsBefore(feeder) + (feeder.time.delayMs ?? 0))
    this.#delaysMs.set(node, ms)
    return ms
  }

  /** Returns the source topics whose watermarks an idle partition of this topic follows. */
  domainOf(topic: string): readonly string[] {
    return connected(topic, this.#domains)
  }

  /** Returns the source topics whose records may have to wait for this topic. */
  relatedTo(topic: string): readonly string[] {
    const groups = Array.from(this.#timed, (part) => [
      ...part.sourceTopics,
      ...this.stampedSinks(part).keys(),
      ...this.intermediateSinks(part).keys(),
    ])
    return connected(topic, groups).filter((name) => !this.#sinks.has(name))
  }

  /** Sorts a task's inputs for ties: a lookup sees the table's changes that have its own timestamp. */
  tablesFirst<T extends { readonly name: string }>(
    part: Subtopology,
    inputs: readonly T[],
  ): readonly T[] {
    const lookups = this.#lookupsOf(part)
    const rankOf = ({ name }: T): number => {
      if (!lookups.some(({ tables }) => tables.includes(name))) return 2
      return lookups.some(({ streams }) => streams.includes(name)) ? 1 : 0
    }
    return inputs.toSorted((one, other) => rankOf(one) - rankOf(other))
  }

  waitOf(part: Subtopology, topic: string, other: string): Wait {
    if (topic === other) return 'none'
    const early = this.#inputsBeforeLoop(part)
    // The other inputs wait for the loop's output, so the loop cannot wait for them either.
    if (early.includes(topic) && (this.#isFeedback(part, other) || !early.includes(other)))
      return 'none'
    const shared = Array.from(this.stampedSinks(part).values(), (sink) => this.inputsOf(sink))
    return shared.some((all) => all.includes(topic) && all.includes(other)) ? 'watermark' : 'order'
  }

  /** Returns the gaps that open when a subtopology writes a topic that one of its sinks may have chosen per record. */
  gapsOfWrite({ nodes }: Subtopology, topic: string): readonly Gap[] {
    const isDynamic = nodes.some(({ role }) => role.type === 'sink' && role.topic === undefined)
    if (!isDynamic || this.#sinks.has(topic)) return []
    return this.#beforeTimeUsers()
      .filter(({ role }) => role.type === 'source' && role.topic === topic)
      .map((node) => ({ node, cause: 'intermediate-topic' }))
  }

  #before(users: readonly GraphNode[]): readonly GraphNode[] {
    const feeders = users.flatMap((node) => this.#feedersOf(node))
    return [...reachable(feeders, (node) => this.#feedersOf(node))]
  }

  /** Returns the nodes that feed a timer or a lookup. */
  #beforeTimeUsers(): readonly GraphNode[] {
    const { nodes } = this.#topology
    const limited = [...this.#timed].flatMap((part) =>
      [...this.intermediateSinks(part).values()].flat(),
    )
    return this.#before([...timersOf(nodes), ...lookupSidesOf(nodes), ...limited])
  }

  #findGaps(): readonly Gap[] {
    const beforeTimers = this.#before(timersOf(this.#topology.nodes))
    const isUnlimited = ({ role }: GraphNode): boolean =>
      role.type === 'source' &&
      !this.#sinks.has(role.topic) &&
      this.#sinksOf(role.topic).length > 0 &&
      (role.timeOf !== undefined || this.writerDelayMs(role.topic) === undefined)
    const gapsAt = (cause: TimeGap, at: readonly GraphNode[]) => at.map((node) => ({ node, cause }))
    return [
      ...gapsAt('own-repartition', this.#unorderedJoins()),
      ...gapsAt('intermediate-topic', this.#beforeTimeUsers().filter(isUnlimited)),
      ...gapsAt(
        'unknown-delay',
        beforeTimers.filter(({ time }) => time.delayMs === Infinity),
      ),
      ...gapsAt(
        'second-timestamp',
        beforeTimers.filter((node) => this.#hasSecondaryTime(node)),
      ),
    ]
  }

  /** Returns the stream-table joins whose two sides cannot wait for each other. */
  #unorderedJoins(): readonly GraphNode[] {
    return [...this.#timed].flatMap((part) => {
      const isUnordered = (one: string, other: string): boolean =>
        one !== other &&
        [this.waitOf(part, one, other), this.waitOf(part, other, one)].includes('none')
      return this.#lookupsOf(part).flatMap(({ node, streams, tables }) =>
        streams.some((stream) => tables.some((table) => isUnordered(stream, table))) ? [node] : [],
      )
    })
  }

  /** True if an input of the subtopology depends on the subtopology's own output. */
  #isFeedback(part: Subtopology, topic: string): boolean {
    return reachable(this.#writersOf({ sourceTopics: [topic] }), (each) =>
      this.#writersOf(each),
    ).has(part)
  }

  /** Returns the inputs whose records come back to the subtopology, and those that share an operator or store with them. */
  #inputsBeforeLoop(part: Subtopology): readonly string[] {
    const upstream = [...reachable([part], (each) => this.#writersOf(each))]
    const loops = [...this.stampedSinks(part)].flatMap(([name, sink]) =>
      upstream.some(({ sourceTopics }) => sourceTopics.includes(name)) ? [sink] : [],
    )
    if (loops.length === 0) return []
    const feeding = topicsOf(
      reachable(loops, (node) => [...this.#parentsOf(node), ...listOf(node.time.table)]),
    )
    const sharing = part.stores.map((store) =>
      part.nodes.filter((node) => node.stores().includes(store)),
    )
    const outer = part.sourceTopics.filter((topic) => !this.#isFeedback(part, topic))
    const groups = [...part.nodes.map((node) => [node]), ...sharing].map((nodes) =>
      nodes.flatMap((node) => this.inputsOf(node)).filter((topic) => outer.includes(topic)),
    )
    return feeding.flatMap((topic) => connected(topic, groups))
  }

  #lookupsOf({ nodes }: Subtopology) {
    return nodes.flatMap((node) =>
      listOf(node.time.table).map((table) => {
        return { node, streams: this.inputsOf(node), tables: this.inputsOf(table) }
      }),
    )
  }

  #parentsOf(node: GraphNode): readonly GraphNode[] {
    return node.time.sides ?? this.#parents.get(node) ?? []
  }

  /** Like `#parentsOf`, but continues through repartition topics. */
  #feedersOf(node: GraphNode): readonly GraphNode[] {
    const { role } = node
    return role.type === 'source' ? listOf(this.#sinks.get(role.topic)) : this.#parentsOf(node)
  }

  #writersOf({ sourceTopics }: Pick<Subtopology, 'sourceTopics'>): readonly Subtopology[] {
    return this.#allWritersOf(
      sourceTopics.filter((topic) => this.#sinks.has(topic) || this.#intermediates.has(topic)),
    )
  }

  #allWritersOf(topics: readonly string[]): readonly Subtopology[] {
    return this.#topology.subtopologies.filter(({ sinkTopics }) =>
      sinkTopics.some((topic) => topics.includes(topic)),
    )
  }

  #sinksOf(topic: string): readonly GraphNode[] {
    return this.#topology.nodes.filter(({ role }) => role.type === 'sink' && role.topic === topic)
  }

  /** A partition has one watermark. If several sources read it, the last timestamp extractor sets it. */
  #hasSecondaryTime(node: GraphNode): boolean {
    const own = node.role
    if (own.type !== 'source') return false
    const part = this.#topology.subtopologies.find(({ nodes }) => nodes.includes(node))
    const last = part?.nodes.findLast(
      ({ role }) => role.type === 'source' && role.topic === own.topic && role.timeOf !== undefined,
    )
    return last?.role.type === 'source' && last.role.timestamp !== own.timestamp
  }
}

function reachable<T>(from: readonly T[], next: (item: T) => readonly T[]): ReadonlySet<T> {
  const found = new Set(from)
  for (const item of found) for (const other of next(item)) found.add(other)
  return found
}

function connected(topic: string, groups: readonly (readonly string[])[]): readonly string[] {
  return [...reachable([topic], (each) => groups.filter((group) => group.includes(each)).flat())]
}

function topicsOf(nodes: ReadonlySet<GraphNode>): readonly string[] {
  return [...new Set([...nodes].flatMap(({ role }) => (role.type === 'source' ? role.topic : [])))]
}

function timersOf(nodes: readonly GraphNode[]): readonly GraphNode[] {
  return nodes.filter(({ time }) => time.hasTimers === true)
}

/** Returns the stream-table joins and their tables. */
function lookupSidesOf(nodes: readonly GraphNode[]): readonly GraphNode[] {
  return nodes.flatMap((node) => (node.time.table === undefined ? [] : [node, node.time.table]))
}

function listOf(node: GraphNode | undefined): readonly GraphNode[] {
  return node === undefined ? [] : [node]
}
