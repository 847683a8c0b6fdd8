/**
 * Derives from a topology how event time flows through it: which subtopologies need watermarks, which inputs determine
 * each operator's watermark, and which inputs wait for each other. Topics have their names in the topology.
 */
import { type GraphNode } from '../graph.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type Subtopology, type Topology } from '../topology.ts'
import { type Gap, type TimeGap } from './time-gaps.ts'
import { type TopicTime, topicTimes, CommittedTimes, timeIdentity } from './topic-time.ts'
import { listOf, reachable, TimeGraph, timersOf, topicsOf } from './time-graph.ts'
import { ReorderPlan } from '../reorder/reorder-plan.ts'
import { WriterLimit } from './writer-limit.ts'
import { TopologyError } from '../topology-error.ts'

/**
 * How an input waits for another. `order`: until the other has no older record. `watermark`: until the other cannot get
 * an older record, because both feed one repartition topic, whose stamps must not decrease. `lookup`: like `order`, but
 * the end of a user's topic is not enough while its producer may be catching up, because a result depends on the order.
 */
export type Wait = 'none' | 'order' | 'lookup' | 'watermark'

interface HistoryPlan {
  /** A node that uses the history. */
  readonly node: GraphNode
  /** How long the operators before its users may hold a record back. */
  readonly delayMs: number
  /** See `History.isByTime`. */
  readonly isByTime: boolean
}

/** The operators whose rows are those of a topic, one by one. */
const rowByRowKinds = ['table', 'filter', 'filterNot', 'mapValues']

export class TimePlan {
  /** The nodes at which watermarks lose some of their guarantee. */
  readonly gaps: readonly Gap[]
  /** True if there is no gap, and no window or join uses stream time because of `delayMsMax: Infinity`. */
  readonly isComplete: boolean
  /** The user's topics whose compaction would change a result: a store takes them as a stream, or uses their times. */
  readonly fullyReadTopics: ReadonlySet<string>
  readonly reorder: ReorderPlan
  readonly histories: ReadonlyMap<StoreSpec, HistoryPlan>
  readonly #topology: Topology
  readonly #graph: TimeGraph
  readonly #ordered: ReadonlySet<GraphNode>
  /** The sink node of each repartition topic. */
  readonly #sinks = new Map<string, GraphNode>()
  /** The sink nodes of each intermediate topic: a user's topic that the topology writes and reads, and waits for. */
  readonly #intermediates = new Map<string, readonly GraphNode[]>()
  readonly #primaryTimes: ReadonlyMap<string, TopicTime>
  readonly #secondaryTimes: readonly TopicTime[]
  readonly #timed: ReadonlySet<Subtopology>
  readonly #earlyInputs = new Map<Subtopology, readonly string[]>()
  readonly #delaysMs = new Map<GraphNode, number>()
  /** Sets of source topics whose records meet, and so must measure the same time. */
  readonly #domains: readonly (readonly string[])[]

  constructor(topology: Topology) {
    this.#topology = topology
    this.#graph = new TimeGraph(topology.nodes)
    this.#ordered = this.#graph.orderedNodes()
    const internal = new Set(topology.internalTopics.map(({ name }) => name))
    for (const node of topology.nodes) {
      const { role } = node
      if (role.type === 'sink' && role.topic !== undefined && internal.has(role.topic))
        this.#sinks.set(role.topic, node)
    }
    const times = topology.subtopologies.flatMap(({ nodes, sourceTopics }) =>
      sourceTopics.flatMap((topic) => topicTimes(nodes, topic)),
    )
    this.#primaryTimes = new Map(
      times.flatMap((time) => (time.number === 0 ? [[time.topic, time]] : [])),
    )
    this.#secondaryTimes = times.filter(({ number }) => number > 0)
    for (const topic of topology.subtopologies.flatMap(({ sourceTopics }) => sourceTopics)) {
      const sinks = internal.has(topic) ? [] : this.#graph.sinksOf(topic)
      if (sinks.length > 0 && !this.#graph.isCyclic(topic)) this.#intermediates.set(topic, sinks)
    }
    const isWritten = (topic: string): boolean =>
      internal.has(topic) || this.#intermediates.has(topic)
    const users = topology.subtopologies.filter(({ nodes, sourceTopics }) =>
      nodes.some(
        (node) =>
          node.time.hasTimers === true ||
          this.#ordersTopics(node) ||
          (node.time.table !== undefined && sourceTopics.some(isWritten)) ||
          (node.time.needsOrder === true && this.inputsOf(node).some(isWritten)),
      ),
    )
    this.#timed = reachable(users, (part) => this.#writersOf(part))
    const stamped = [...this.#timed].flatMap((part) => [
      ...Array.from(this.stampedSinks(part).values(), listOf),
      ...Array.from(this.intermediateSinks(part).keys(), (topic) => this.#graph.sinksOf(topic)),
    ])
    const meetings = [...stamped, ...timersOf(topology.nodes).map(listOf)]
    this.#domains = meetings.map((nodes) =>
      this.#timesAt(reachable(nodes, (each) => this.#feedersOf(each))).filter(
        (topic) => !internal.has(topic),
      ),
    )
    this.gaps = [...this.#findGaps(), ...this.#globalGaps((topic) => this.isOwnOutput(topic))]
    this.isComplete =
      this.gaps.length === 0 &&
      [...this.#graph.originsOf(timersOf(topology.nodes))].every(
        ({ time }) => time.delayMs !== Infinity,
      )
    const stateful = topology.nodes.filter(({ stores }) => stores().length > 0)
    const streams = [...this.#graph.originsOf(stateful)].filter(({ children }) =>
      children.some(({ kind }) => kind !== 'table'),
    )
    const fullyRead = topicsOf(new Set([...streams, ...this.#beforeTimedOperators()]))
    this.fullyReadTopics = new Set(fullyRead.filter((topic) => !internal.has(topic)))
    this.histories = planHistories(this.#graph, this)
    const timed = [...this.#timed]
    this.reorder = new ReorderPlan(this.#graph, {
      ordered: new Set(
        timed.flatMap(({ nodes }) => nodes.filter((node) => this.#ordered.has(node))),
      ),
      stampedSinks: timed.flatMap((part) => [...this.stampedSinks(part).values()]),
      timesOf: (source) => this.timesOf(source),
      isSorted: (topic) => this.isSorted(topic),
      areOrdered: (one, other) => this.#areOrdered(one, other),
    })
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

  /** True for an intermediate topic whose readers sort its records by timestamp. */
  isSorted(topic: string): boolean {
    return this.#intermediates.has(topic) && topicsOf(this.#ordered).includes(topic)
  }

  /** Returns how long the writers of an intermediate topic may hold a record back. */
  writerDelayMs(topic: string): number {
    const ms = Math.max(
      0,
      ...(this.#intermediates.get(topic) ?? []).map((sink) => this.delayMsBefore(sink)),
    )
    return ms === Infinity ? 0 : ms // an unknown delay is a gap, but fewer records are late with a limit
  }

  /** Returns undefined unless the topic is an intermediate one. */
  newWriterLimit(topic: string, committedMs: number): WriterLimit | undefined {
    if (!this.#intermediates.has(topic)) return undefined
    return new WriterLimit(
      { delayMs: this.writerDelayMs(topic), isSorted: this.isSorted(topic) },
      committedMs,
    )
  }

  /** True for a processor without `delayMsMax` whose records reach one of these nodes: by default, any window or join. */
  hasUndeclaredDelay(node: GraphNode, timers = timersOf(this.#topology.nodes)): boolean {
    if (node.time.isDelayUndeclared !== true) return false
    return reachable(timers, (each) => [
      ...this.#feedersOf(each),
      ...((each.role.type === 'source' ? this.#intermediates.get(each.role.topic) : []) ?? []),
    ]).has(node)
  }

  /** True if the node's records may come from a processor without `delayMsMax`. */
  followsUndeclaredDelay(node: GraphNode): boolean {
    return this.#topology.nodes.some((each) => this.hasUndeclaredDelay(each, [node]))
  }

  /** Returns the input topics that determine a node's watermark. */
  inputsOf(node: GraphNode): readonly string[] {
    return topicsOf(this.#graph.upstreamOf([node]))
  }

  /** Like `inputsOf`, but a secondary time takes the place of its topic. */
  timesOf(node: GraphNode): readonly string[] {
    return this.#timesAt(this.#graph.upstreamOf([node]))
  }

  primaryTimeOf(topic: string): TopicTime | undefined {
    return this.#primaryTimes.get(topic)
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

  /** See `TimeGraph.finalResultsOf`. */
  finalResultsOf(node: GraphNode): ReturnType<TimeGraph['finalResultsOf']> {
    return this.#graph.finalResultsOf(node)
  }

  /** See `TimeGraph.leadsOnlyToOutput`. */
  leadsOnlyToOutput(node: GraphNode): boolean {
    return this.#graph.leadsOnlyToOutput(node)
  }

  /**
   * True if a record of this topic may be processed before the watermark has reached it. A lookup would then miss the rows
   * up to its time.
   */
  toleratesOutliers(topic: string): boolean {
    const lookups = this.#topology.nodes.filter(
      ({ time }) => (time.table ?? time.reads) !== undefined,
    )
    return !this.isOwnOutput(topic) && !topicsOf(this.#graph.originsOf(lookups)).includes(topic)
  }

  isOwnOutput(topic: string): boolean {
    return this.#graph.sinksOf(topic).length > 0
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
    const { role } = node
    ms = role.type === 'source' && !this.isSorted(role.topic) ? this.writerDelayMs(role.topic) : 0
    for (const feeder of this.#feedersOf(node))
      ms = Math.max(ms, this.delayMsBefore(feeder) + (feeder.time.delayMs ?? 0))
    this.#delaysMs.set(node, ms)
    return ms
  }

  /**
   * True for a stream-table join that finds the row of each record's time. It reads the current row if both sides stem from
   * one topic, whose order then decides, and after a processor that has asked for stream time.
   */
  looksUpByTime(node: GraphNode): boolean {
    const { table } = node.time
    if (table === undefined || this.delayMsBefore(node) === Infinity) return false
    const originsOf = (from: GraphNode): readonly string[] =>
      topicsOf(
        reachable([from], (each) =>
          each.role.type === 'source'
            ? this.#graph.sinksOf(each.role.topic)
            : this.#graph.parentsOf(each),
        ),
      )
    const ofTable = originsOf(table)
    return !originsOf(node).some((topic) => ofTable.includes(topic))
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

  /** Returns the topics whose tasks may wait for those of this topic, directly or through others. */
  linkedTo(topic: string): readonly string[] {
    const groups = [...this.#timed].map((part) => [
      ...part.sourceTopics,
      ...this.stampedSinks(part).keys(),
      ...this.intermediateSinks(part).keys(),
    ])
    return connected(topic, groups)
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
    const early = this.#earlyInputs.getOrInsertComputed(part, () => this.#inputsBeforeLoop(part))
    // The other inputs wait for the loop's output, so the loop cannot wait for them either.
    if (early.includes(topic) && (this.#isFeedback(part, other) || !early.includes(other)))
      return 'none'
    const shared = Array.from(this.stampedSinks(part).values(), (sink) => this.timesOf(sink))
    if (shared.some((all) => all.includes(topic) && all.includes(other))) return 'watermark'
    // A record in a cycle would wait again in each pass.
    if (this.isOwnOutput(topic) && this.#graph.isCyclic(topic) && !this.#sinks.has(topic))
      return 'order'
    const timed = this.#beforeTimedOperators()
    const meetings = part.nodes
      .filter((node) => this.#ordered.has(node) || node.time.isOrderedAggregate === true)
      .filter((node) => timed.has(node))
      .map((node) => topicsOf(new Set(this.#graph.meetingAt(node))))
    return meetings.some((all) => all.includes(topic) && all.includes(other)) ? 'lookup' : 'order'
  }

  /** Returns the gaps that open when a sink chooses this topic for a record. */
  gapsOfChoice(topic: string): readonly Gap[] {
    const sources = [...this.#beforeTimedOperators()]
      .filter(({ role }) => role.type === 'source' && role.topic === topic)
      .map((node): Gap => ({ operator: node.name, cause: 'chosen-topic' }))
    return [...sources, ...this.#globalGaps((each) => each === topic)]
  }

  #globalGaps(isWritten: (topic: string) => boolean): readonly Gap[] {
    return this.#topology.nodes
      .filter(({ time }) => time.globalTopic !== undefined && isWritten(time.globalTopic))
      .map((node) => ({ operator: node.name, cause: 'own-global-table' }))
  }

  #beforeTimedOperators(): ReadonlySet<GraphNode> {
    return this.#graph.originsOf(
      this.#topology.nodes.filter(
        ({ time }) =>
          time.hasTimers === true || time.table !== undefined || time.isOrderedAggregate === true,
      ),
    )
  }

  #findGaps(): readonly Gap[] {
    const causeAt = ({ role }: GraphNode): TimeGap | undefined => {
      if (role.type !== 'source' || this.#sinks.has(role.topic)) return undefined
      if (!this.isOwnOutput(role.topic)) return undefined
      if (this.#graph.isCyclic(role.topic)) return 'topic-cycle'
      return role.timeOf === undefined ? undefined : 'reread-timestamp'
    }
    return [...this.#beforeTimedOperators()].flatMap((node) => {
      const cause = causeAt(node)
      return cause === undefined ? [] : { operator: node.name, cause }
    })
  }

  /** True if the node needs watermarks to order several topics. */
  #ordersTopics(node: GraphNode): boolean {
    if (!this.#ordered.has(node)) return false
    const meeting = this.#graph.meetingAt(node)
    if (node.time.isOrderedAggregate === true) return meeting.length > 0
    return meeting.some((each) => this.secondaryTimeOf(each) !== undefined)
  }

  /** The times of one topic share the order of its offsets. */
  #areOrdered(one: string, other: string): boolean {
    const topicOf = (time: string): string =>
      this.#secondaryTimes.find(({ name }) => name === time)?.topic ?? time
    if (topicOf(one) === topicOf(other)) return true
    const part = this.#topology.subtopologies.find(
      ({ sourceTopics }) => sourceTopics.includes(one) && sourceTopics.includes(other),
    )
    return (
      part !== undefined &&
      this.waitOf(part, one, other) !== 'none' &&
      this.waitOf(part, other, one) !== 'none'
    )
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
      reachable(loops, (node) => [...this.#graph.parentsOf(node), ...listOf(node.time.table)]),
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
        return { streams: this.inputsOf(node), tables: this.inputsOf(table) }
      }),
    )
  }

  /** Like `TimeGraph.parentsOf`, but continues through repartition topics. */
  #feedersOf(node: GraphNode): readonly GraphNode[] {
    const { role } = node
    return role.type === 'source'
      ? listOf(this.#sinks.get(role.topic))
      : this.#graph.parentsOf(node)
  }

  #writersOf({ sourceTopics }: Pick<Subtopology, 'sourceTopics'>): readonly Subtopology[] {
    const topics = sourceTopics.filter(
      (topic) => this.#sinks.has(topic) || this.#intermediates.has(topic),
    )
    return this.#topology.subtopologies.filter(({ sinkTopics }) =>
      sinkTopics.some((topic) => topics.includes(topic)),
    )
  }

  #timesAt(nodes: ReadonlySet<GraphNode>): readonly string[] {
    const names = [...nodes].flatMap((node) =>
      node.role.type === 'source' ? (this.secondaryTimeOf(node)?.name ?? node.role.topic) : [],
    )
    return [...new Set(names)]
  }
}

function connected(topic: string, groups: readonly (readonly string[])[]): readonly string[] {
  return [...reachable([topic], (each) => groups.filter((group) => group.includes(each)).flat())]
}

/** Finds the stores that need a `History`: those of ordered aggregates, and the tables that a join looks up by time. */
function planHistories(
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
