/**
 * Derives from a topology how event time flows through it: which subtopologies need watermarks, which inputs determine
 * each operator's watermark, and which inputs wait for each other. Topics have their names in the topology.
 */
import { type TimeGap } from '../discards.ts'
import { type GraphNode } from '../graph.ts'
import { type Subtopology, type Topology } from '../topology.ts'
import { CommittedTimes, timeIdentity } from './committed-times.ts'
import { type TopicTime, topicTimes } from './topic-time.ts'

/**
 * How an input waits for another. `order`: until the other has no older record. `watermark`: until the other cannot get
 * an older record, because both feed one repartition topic, whose stamps must not decrease. `lookup`: like `order`, but
 * the end of a user's topic is not enough while its producer may be catching up.
 */
export type Wait = 'none' | 'order' | 'lookup' | 'watermark'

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
  /** The sink nodes of each intermediate topic: a user's topic that the topology writes and reads, and waits for. */
  readonly #intermediates = new Map<string, readonly GraphNode[]>()
  readonly #secondaryTimes: readonly TopicTime[]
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
    this.#secondaryTimes = topology.subtopologies.flatMap(({ nodes, sourceTopics }) =>
      sourceTopics.flatMap((topic) => topicTimes(nodes, topic).slice(1)),
    )
    const lookedUp = topicsOf(this.#originsOf(lookupSidesOf(topology.nodes)))
    for (const part of topology.subtopologies)
      for (const topic of part.sourceTopics) {
        const writers = internal.has(topic) ? [] : this.#allWritersOf([topic])
        const upstream = reachable(writers, (each) => this.#allWritersOf(each.sourceTopics))
        // A task does not wait for its own output, so a lookup would no longer wait for the topic's existing records.
        if (upstream.has(part) && (lookedUp.includes(topic) || this.#isCyclic(topic))) continue
        if (writers.length > 0) this.#intermediates.set(topic, this.#sinksOf(topic))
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
      this.#timesAt(reachable([node], (each) => this.#feedersOf(each))).filter(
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
    return ms === Infinity ? 0 : ms // an unknown delay is a gap, but fewer records are late with a limit
  }

  /** Returns the node, and the nodes of its task that determine its watermark. */
  upstreamOf(node: GraphNode): ReadonlySet<GraphNode> {
    return reachable([node], (each) => this.#parentsOf(each))
  }

  /** Returns the input topics that determine a node's watermark. */
  inputsOf(node: GraphNode): readonly string[] {
    return topicsOf(this.upstreamOf(node))
  }

  /** Like `inputsOf`, but a secondary time takes the place of its topic. */
  timesOf(node: GraphNode): readonly string[] {
    return this.#timesAt(this.upstreamOf(node))
  }

  secondaryTimesOf(topic: string): readonly TopicTime[] {
    return this.#secondaryTimes.filter((time) => time.topic === topic)
  }

  secondaryTimeOf(source: GraphNode): TopicTime | undefined {
    return this.#secondaryTimes.find(({ sources }) => sources.includes(source))
  }

  committedTimesOf(topic: string): CommittedTimes {
    const nodes = this.#topology.subtopologies.flatMap((part) => part.nodes)
    const stamped = [...this.#timed].flatMap((part) => [...this.stampedSinks(part)])
    const nextOf = ({ role: own, children }: GraphNode): readonly GraphNode[] =>
      own.type === 'sink'
        ? nodes.filter(({ role }) => role.type === 'source' && role.topic === own.topic)
        : children
    const times = this.#sinks.has(topic) ? [] : topicTimes(nodes, topic)
    return new CommittedTimes(
      times.map(({ timestamp, sources }) => {
        const downstream = reachable(sources, nextOf)
        const topics = stamped.flatMap(([name, sink]) => (downstream.has(sink) ? name : []))
        return timeIdentity(timestamp, [...downstream], topics)
      }),
    )
  }

  isOwnOutput(topic: string): boolean {
    return this.#sinksOf(topic).length > 0
  }

  /** Returns the time by which an input's lead is limited. Inputs that wait for each other could deadlock in any but the primary one. */
  leadTimeOf(part: Subtopology, topic: string): string {
    const times = [...this.stampedSinks(part).values()].flatMap((sink) => this.timesOf(sink))
    return part.sourceTopics.length > 1 || times.includes(topic) ? topic : (times[0] ?? topic)
  }

  /** Returns how long the operators before a node may hold a record back, in event time. Infinity if it is unknown. */
  delayMsBefore(node: GraphNode): number {
    let ms = this.#delaysMs.get(node)
    if (ms !== undefined) return ms
    const writerMs = node.role.type === 'source' ? this.writerDelayMs(node.role.topic) : undefined
    ms = writerMs ?? 0
    for (const feeder of this.#feedersOf(node))
      ms = Math.max(ms, this.delayMsBefore(feeder) + (feeder.time.delayMs ?? 0))
    this.#delaysMs.set(node, ms)
    return ms
  }

  /** Returns the source topics whose watermarks an idle partition of this topic follows. */
  domainOf(topic: string): readonly string[] {
    return connected(topic, this.#domains)
  }

  /**
   * True if idle partitions must not stay behind the slowest active one. That one may depend on a secondary time whose
   * records wait, by their primary time, for the idle partition.
   */
  followsFastest(topic: string): boolean {
    const related = this.relatedTo(topic)
    return [...this.#timed]
      .flatMap(({ sourceTopics }) => (sourceTopics.length > 1 ? sourceTopics : []))
      .flatMap((each) => this.secondaryTimesOf(each))
      .some(({ name }) => related.includes(name))
  }

  /** Returns the source topics whose records may have to wait for this topic. */
  relatedTo(topic: string): readonly string[] {
    const groups = [...this.#timed].flatMap((part) => [
      part.sourceTopics,
      ...[...this.stampedSinks(part), ...this.intermediateSinks(part)].map(([name, sinks]) => [
        name,
        ...[sinks].flat().flatMap((sink) => this.timesOf(sink)),
      ]),
    ])
    return connected(topic, [...groups, ...this.#domains]).filter((name) => !this.#sinks.has(name))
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
    const shared = Array.from(this.stampedSinks(part).values(), (sink) => this.timesOf(sink))
    if (shared.some((all) => all.includes(topic) && all.includes(other))) return 'watermark'
    const looksUp = (stream: string, table: string): boolean =>
      this.#lookupsOf(part).some(
        ({ streams, tables }) => streams.includes(stream) && tables.includes(table),
      )
    return looksUp(topic, other) || looksUp(other, topic) ? 'lookup' : 'order'
  }

  /** Returns the gaps that open when a sink chooses this topic for a record. */
  gapsOfChoice(topic: string): readonly Gap[] {
    const { nodes } = this.#topology
    return [...this.#originsOf([...timersOf(nodes), ...lookupSidesOf(nodes)])]
      .filter(({ role }) => role.type === 'source' && role.topic === topic)
      .map((node) => ({ node, cause: 'chosen-topic' }))
  }

  #findGaps(): readonly Gap[] {
    const { nodes } = this.#topology
    const timers = timersOf(nodes)
    const beforeTimers = this.#originsOf(timers.flatMap((node) => this.#parentsOf(node)))
    const limits = timers.filter(({ time }) => time.needsOrder === true)
    const beforeOrdered = this.#originsOf([...lookupSidesOf(nodes), ...limits])
    const misordered = [...beforeOrdered].flatMap((node) => {
      const upstream = new Set(
        [node, ...listOf(node.time.table)].flatMap((side) => [...this.upstreamOf(side)]),
      )
      return topicsOf(upstream).length > 1
        ? [...upstream].filter((each) => this.secondaryTimeOf(each) !== undefined)
        : []
    })
    const unordered = this.#unorderedJoins()
    const causeAt = (node: GraphNode): TimeGap | undefined => {
      const { role, time } = node
      if (time.skipsUpdates === true) return 'unordered-updates'
      if (unordered.includes(node))
        return time.table === undefined ? 'unordered-updates' : 'own-repartition'
      if (misordered.includes(node)) return 'second-timestamp'
      if (time.delayMs === Infinity && beforeTimers.has(node)) return 'unknown-delay'
      if (role.type !== 'source' || this.#sinks.has(role.topic)) return undefined
      if (this.#sinksOf(role.topic).length === 0) return undefined
      if (this.#isCyclic(role.topic)) return 'topic-cycle'
      if (beforeOrdered.has(node) || this.writerDelayMs(role.topic) === undefined)
        return 'intermediate-topic'
      return role.timeOf === undefined ? undefined : 'reread-timestamp'
    }
    return nodes.flatMap((node) => {
      const cause = beforeTimers.has(node) || beforeOrdered.has(node) ? causeAt(node) : undefined
      return cause === undefined ? [] : { node, cause }
    })
  }

  /** Returns the stream-table and table-table joins whose two sides cannot wait for each other. */
  #unorderedJoins(): readonly GraphNode[] {
    return [...this.#timed].flatMap((part) => {
      const isUnordered = (one: string, other: string): boolean =>
        one !== other &&
        [this.waitOf(part, one, other), this.waitOf(part, other, one)].includes('none')
      const tableJoins = part.nodes
        .filter(({ time }) => time.needsOrder === true && time.hasTimers !== true)
        .map((node) => ({ node, streams: this.inputsOf(node), tables: this.inputsOf(node) }))
      return [...this.#lookupsOf(part), ...tableJoins].flatMap(({ node, streams, tables }) =>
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
    const written = [...this.stampedSinks(part), ...this.intermediateSinks(part)]
    const loops = written.flatMap(([name, sinks]) =>
      upstream.some(({ sourceTopics }) => sourceTopics.includes(name)) ? sinks : [],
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

  /** Returns these nodes and all whose records reach them, through any topic. */
  #originsOf(nodes: readonly GraphNode[]): ReadonlySet<GraphNode> {
    return reachable(nodes, (node) =>
      node.role.type === 'source' ? this.#sinksOf(node.role.topic) : this.#parentsOf(node),
    )
  }

  /** True if the records that the topology writes to a topic depend on those that it reads from it. */
  #isCyclic(topic: string): boolean {
    const origins = reachable(this.#sinksOf(topic), (node) =>
      node.role.type === 'source'
        ? this.#sinksOf(node.role.topic)
        : [...this.#parentsOf(node), ...listOf(node.time.table)],
    )
    return topicsOf(origins).includes(topic)
  }

  #timesAt(nodes: ReadonlySet<GraphNode>): readonly string[] {
    const names = [...nodes].flatMap((node) =>
      node.role.type === 'source' ? (this.secondaryTimeOf(node)?.name ?? node.role.topic) : [],
    )
    return [...new Set(names)]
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
