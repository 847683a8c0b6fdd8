/**
 * Decides whether a new store can be given the state that it would have if it had always existed, and builds the reduced
 * graph that does so. A fill starts at the records of an input topic or at the rows of an existing table. It never writes
 * to a target that has already received those records.
 */
import { type AnyOperator, type GraphNode } from '../graph.ts'
import { passThrough } from '../operators/stateless.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type Dataflow, type Target, topicsReadBy } from './dataflow.ts'

/** What the committed offset of one input says about the targets. */
export interface FillContext {
  readonly flow: Dataflow
  readonly input: string
  /** The targets that lack records below the offset. */
  readonly missing: ReadonlySet<Target>
  /** Those of them that hold some of the records, from an earlier version. */
  readonly retired: ReadonlySet<Target>
  /** True if the new topology may have dropped a store, which a new one may replace with other content. */
  readonly dropsStore: boolean
}

/** One pass of the input's task over the input topic, or over the rows of `table`. */
export interface FillStep {
  readonly table: StoreSpec | undefined
  /** A graph whose sources read the input. With `table`, they take its serialized rows as records. */
  readonly nodes: readonly GraphNode[]
}

/** Returns the reason why a new store cannot be filled, or undefined if it can. */
export function fillObstacle(context: FillContext, store: Target): string | undefined {
  const { flow, missing } = context
  const path = [...pathTo(context, [store])]
  const indexed = flow.stores.find(({ name }) => name === store.name)?.indexes
  if (indexed !== undefined && ![...missing].some(({ name }) => name === indexed))
    return `ttlMs was added to ${indexed}, whose rows were computed without it`
  if (readsSeveralTopics(flow, store)) return 'it combines several topics'
  const following = flow
    .targetsAt(flow.downstream(store.nodes))
    .filter((target) => !missing.has(target))
  if (following[0] !== undefined && store.nodes.some((node) => flow.holdsResults(node)))
    return `it is unknown which of its results ${following[0].name} has already received`
  const kept = following.find(({ type }) => type === 'store')
  if (kept !== undefined && context.dropsStore)
    return `the existing store ${kept.name} was computed from another store`
  for (const node of path) {
    const obstacle = isExisting(context, node)
      ? tableObstacle(flow, node, path)
      : (operatorObstacle(flow, node) ?? repartitionObstacle(context, node))
    if (obstacle !== undefined) return obstacle
  }
  return undefined
}

/** What the input topic must still hold to fill a store: every record, the last one of each key, or nothing. */
export function historyNeeded(context: FillContext, store: Target): 'all' | 'latest' | 'none' {
  const path = [...pathTo(context, [store])]
  const sources = context.flow.sourcesOf(context.input).filter((node) => path.includes(node))
  if (sources.length === 0) return 'none'
  const isTable = sources.every(({ children }) => children.every(({ kind }) => kind === 'table'))
  return isTable && !path.some(dependsOnHistory) ? 'latest' : 'all'
}

/** The part of the work that falls to the input's own task. No store may have an obstacle. */
export function planFill(context: FillContext, stores: readonly Target[]): readonly FillStep[] {
  const { flow, input } = context
  const path = pathTo(context, stores)
  const local = flow.nodesBeside(input)
  const outputs = stores
    .flatMap(({ nodes }) => nodes.flatMap(({ children }) => children))
    .flatMap((node) => pathsToNewOutputs(context, node))
  const kept = new Set([...path, ...outputs].filter((node) => !isExisting(context, node)))
  const sources = flow.sourcesOf(input)
  const replayed = sources.filter((node) => path.has(node))
  const tables = local.filter((node) => path.has(node) && isExisting(context, node))
  return [
    ...(replayed.length === 0 ? [] : [{ table: undefined, nodes: reducedGraph(replayed, kept) }]),
    ...tables.flatMap((node) =>
      flow
        .writtenBy(node)
        .map((table) => ({ table, nodes: reducedGraph([rowSource(node, table, input)], kept) })),
    ),
  ]
}

/** The nodes that feed these stores, up to the input or to existing state. */
function pathTo(context: FillContext, stores: readonly Target[]): ReadonlySet<GraphNode> {
  const sources = context.flow.sourcesOf(context.input)
  return context.flow.upstream(
    stores.flatMap(({ nodes }) => nodes),
    (node) => sources.includes(node) || isExisting(context, node),
  )
}

function isExisting({ flow, missing }: FillContext, node: GraphNode): boolean {
  return flow
    .targetsAt(new Set([node]))
    .some((target) => target.type === 'store' && !missing.has(target))
}

/** The order in which a task once merged its topics is not recorded. */
function readsSeveralTopics(flow: Dataflow, store: Target): boolean {
  const sinks = [...flow.upstream(store.nodes)].filter(({ role }) => role.type === 'sink')
  return [store.nodes, ...sinks.map((sink) => [sink])].some(
    (nodes) => topicsReadBy(flow.upstream(nodes, ({ role }) => role.type === 'source')).length > 1,
  )
}

function dependsOnHistory(node: GraphNode): boolean {
  return (
    node.kind === 'toStream' ||
    node.stores().some(({ isOrdered, hasBuckets = false }) => isOrdered || hasBuckets)
  )
}

function tableObstacle(
  flow: Dataflow,
  node: GraphNode,
  path: readonly GraphNode[],
): string | undefined {
  if (node.table !== undefined && !path.some(dependsOnHistory)) return undefined
  return `it depends on past updates of the store ${flow.writtenBy(node)[0]?.name ?? node.name}, which are not kept`
}

function operatorObstacle(flow: Dataflow, node: GraphNode): string | undefined {
  const { kind, name, call } = node
  if (kind === 'process' || call !== undefined)
    return `running ${name} again could repeat its side effects`
  const isLookup = node.stores().length > flow.writtenBy(node).length
  return isLookup ? `${name} joins a table whose past rows are not kept` : undefined
}

/** The tasks that read a repartition topic process old records like any others, so all that follows it must be new. */
function repartitionObstacle(
  { flow, input, missing, retired }: FillContext,
  node: GraphNode,
): string | undefined {
  const { role } = node
  if (role.type !== 'source' || !flow.isInternal(role.topic)) return undefined
  const [topic] = flow.targetsAt(new Set(flow.parentsOf(node)))
  if (role.topic === input || topic === undefined || !missing.has(topic))
    return `the processed records of ${role.topic} are not kept`
  const following = flow.downstream([node])
  const used = flow
    .targetsAt(following)
    .find((target) => !missing.has(target) || retired.has(target))
  if (used !== undefined)
    return `the ${used.type} ${used.name} would receive old records a second time`
  return Array.from(following, (each) => operatorObstacle(flow, each)).find(
    (obstacle) => obstacle !== undefined,
  )
}

/** A new output of a new store receives the store's past results, as it would behind a new repartition topic. */
function pathsToNewOutputs(context: FillContext, node: GraphNode): readonly GraphNode[] {
  const { flow, missing, retired } = context
  if (operatorObstacle(flow, node) !== undefined || flow.parentsOf(node).length > 1) return []
  const [target] = flow.targetsAt(new Set([node]))
  if (target !== undefined)
    return target.type === 'output' && missing.has(target) && !retired.has(target) ? [node] : []
  const rest = node.children.flatMap((child) => pathsToNewOutputs(context, child))
  return rest.length === 0 ? [] : [node, ...rest]
}

/** Copies the graph below `roots`. Other nodes become dead ends, because `split` addresses its children by name. */
function reducedGraph(
  roots: readonly GraphNode[],
  kept: ReadonlySet<GraphNode>,
): readonly GraphNode[] {
  const copies = new Map<GraphNode, GraphNode>()
  const copy = (node: GraphNode): GraphNode => {
    const known = copies.get(node)
    if (known !== undefined) return known
    const isKept = kept.has(node) || roots.includes(node)
    const operator = isKept && node.kind !== 'peek' ? node.operator : passThrough()
    const copied: GraphNode = isKept
      ? { ...node, operator, children: [] }
      : {
          name: node.name,
          role: { type: 'operator' },
          operator,
          children: [],
          time: {},
          stores: () => [],
        }
    copies.set(node, copied)
    if (isKept) copied.children.push(...node.children.map(copy))
    return copied
  }
  for (const root of roots) copy(root)
  return [...copies.values()]
}

/** Replaces a table's node with a source that emits each row as an insertion. */
function rowSource({ name, children }: GraphNode, table: StoreSpec, topic: string): GraphNode {
  const operator: AnyOperator = ({ open, forward }) => {
    const store = open(table)
    return (record) => {
      // A source receives bytes.
      for (const { key, value, timestampMs = 0 } of store.readRow(
        record.key as Uint8Array,
        record.value as Uint8Array,
      ))
        forward({ ...record, key, timestampMs, value: { value, old: undefined, isLatest: true } })
    }
  }
  const role = { type: 'source', topic, isGlobal: false, serdes: { key: {}, value: {} } } as const
  return { name, role, operator, children, time: {}, stores: () => [] }
}
