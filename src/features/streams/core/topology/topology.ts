/**
 * A built topology: the validated graph, split into subtopologies at its repartition topics. Each subtopology runs as
 * one task per partition. A topology holds no state, so any number of tasks can share it.
 */
import { type CopartitionGroup, type Graph, type GraphNode, type InternalTopic } from './graph.ts'
import { explicitCounts, checkCopartitioning } from './partitions.ts'
import { type SerdePair, type StoreSpec } from './stores/store.ts'
import { TopologyError } from './topology-error.ts'

/** A set of operators that are connected without an intermediate topic. */
export interface Subtopology {
  readonly id: number
  readonly nodes: readonly GraphNode[]
  /** The topics that the subtopology reads, including repartition topics. */
  readonly sourceTopics: readonly string[]
  /** The topics that the subtopology writes, except those chosen per record. */
  readonly sinkTopics: readonly string[]
  /** The subtopology's state stores. Each has a changelog, named by `changelogTopic`. */
  readonly stores: readonly StoreSpec[]
}

interface DescribedSubtopology {
  /** Negative for the subtopology of the global tables. */
  readonly id: number
  readonly nodes: readonly GraphNode[]
}

/** A validated graph of operators, returned by `StreamsBuilder.build`. It holds no state. */
export class Topology {
  /** All processor nodes, in the order in which they were added. */
  readonly nodes: readonly GraphNode[]
  /** The subtopologies. Each runs as one task per partition. */
  readonly subtopologies: readonly Subtopology[]
  /** The global tables. Every process reads all of their partitions in a dedicated task. */
  readonly globals: Subtopology | undefined
  /** The application's internal topics. In the cluster, their names are prefixed with the application ID. */
  readonly internalTopics: readonly InternalTopic[]
  /** The groups of topics that must have the same partition count. */
  readonly coPartitions: readonly CopartitionGroup[]

  /** Called by `StreamsBuilder.build`. Throws `TopologyError` if the graph is invalid. */
  constructor(graph: Graph) {
    checkNoCycles(graph.nodes)
    checkUniqueStoreNames(graph.nodes)
    checkCopartitioning(graph.coPartitions, explicitCounts([...graph.internalTopics.values()]))
    this.nodes = [...graph.nodes]
    this.internalTopics = [...graph.internalTopics.values()]
    this.coPartitions = [...graph.coPartitions]
    const isGlobal = ({ role }: GraphNode): boolean => role.type === 'source' && role.isGlobal
    const globals = graph.nodes.filter(isGlobal).flatMap((node) => [node, ...node.children])
    this.globals = globals.length === 0 ? undefined : createSubtopology(-1, globals, new Set())
    const globalStores = new Set(this.globals?.stores)
    const rest = graph.nodes.filter((node) => !globals.includes(node))
    if (!rest.some(({ role }) => role.type === 'source')) {
      throw new TopologyError(
        'the topology reads no topic: start it with builder.stream(topic) or builder.table(topic)',
      )
    }
    this.subtopologies = connectedComponents(rest, globalStores).map((nodes, id) =>
      createSubtopology(id, nodes, globalStores),
    )
  }

  /** @internal Returns the serdes of all topics and stores. */
  serdes(): readonly SerdePair[] {
    return this.nodes.flatMap(({ role, stores }) => [
      ...(role.type === 'operator' || role.serdes === undefined ? [] : [role.serdes]),
      ...stores().flatMap((store) => store.written ?? store.serdes ?? []),
    ])
  }

  /** Describes the topology as `text`, or as a `mermaid` diagram (https://mermaid.live, GitHub). */
  describe(form: 'text' | 'mermaid' = 'text'): string {
    const parts = [...this.subtopologies, ...(this.globals ? [this.globals] : [])]
    return form === 'text' ? describeAsText(parts) : describeAsMermaid(parts)
  }
}

function createSubtopology(
  id: number,
  nodes: readonly GraphNode[],
  globals: ReadonlySet<StoreSpec>,
): Subtopology {
  const sourceTopics = new Set<string>()
  const sinkTopics = new Set<string>()
  for (const { role } of nodes) {
    if (role.type === 'source') sourceTopics.add(role.topic)
    if (role.type === 'sink' && role.topic !== undefined) sinkTopics.add(role.topic)
  }
  const stores = new Set(nodes.flatMap((node) => node.stores()))
  return {
    id,
    nodes,
    sourceTopics: [...sourceTopics],
    sinkTopics: [...sinkTopics],
    stores: [...stores.difference(globals)],
  }
}

/**
 * Groups the nodes that are connected by an edge, a shared store or a shared source topic, whose partitions
 * have only one committed offset each. Groups are ordered by their first node.
 */
function connectedComponents(
  nodes: readonly GraphNode[],
  globals: ReadonlySet<StoreSpec>,
): readonly (readonly GraphNode[])[] {
  const parts = new Map<GraphNode | StoreSpec, GraphNode | StoreSpec>()
  const rootOf = (of: GraphNode | StoreSpec): GraphNode | StoreSpec => {
    const parent = parts.get(of)
    return parent === undefined ? of : rootOf(parent)
  }
  const connect = (one: GraphNode | StoreSpec, other: GraphNode | StoreSpec): void => {
    const [root, otherRoot] = [rootOf(one), rootOf(other)]
    if (root !== otherRoot) parts.set(otherRoot, root)
  }
  const sources = new Map<string, GraphNode>()
  for (const node of nodes) {
    if (node.role.type === 'source') {
      connect(sources.get(node.role.topic) ?? node, node)
      sources.set(node.role.topic, node)
    }
    for (const child of node.children) connect(node, child)
    for (const store of node.stores()) if (!globals.has(store)) connect(node, store)
  }
  const found = new Map<GraphNode | StoreSpec, GraphNode[]>()
  for (const node of nodes) {
    found.getOrInsert(rootOf(node), []).push(node)
  }
  return [...found.values()]
}

function checkNoCycles(nodes: readonly GraphNode[]): void {
  const done = new Set<GraphNode>()
  const visit = (node: GraphNode, path: readonly GraphNode[]): void => {
    if (path.includes(node)) {
      const names = [...path.slice(path.indexOf(node)), node].map(({ name }) => name)
      throw new TopologyError(
        `the topology has a cycle: ${names.join(' → ')}. Connect two of these operators through a topic instead`,
      )
    }
    if (done.has(node)) return
    for (const child of node.children) visit(child, [...path, node])
    done.add(node)
  }
  for (const node of nodes) visit(node, [])
}

function checkUniqueStoreNames(nodes: readonly GraphNode[]): void {
  const owners = new Map<string, { readonly store: StoreSpec; readonly node: GraphNode }>()
  for (const node of nodes) {
    for (const store of node.stores()) {
      const owner = owners.get(store.name)
      if (owner === undefined) owners.set(store.name, { store, node })
      else if (owner.store !== store) {
        throw new TopologyError(
          `${owner.node.name} and ${node.name} both have a store named ${store.name}, but cannot share its changelog: rename one of the stores`,
        )
      }
    }
  }
}

/** Similar to `Topology#describe` in Kafka Streams. */
function describeAsText(subtopologies: readonly DescribedSubtopology[]): string {
  return subtopologies.map(describeSubtopology).join('\n')
}

function titleOf({ id }: DescribedSubtopology): string {
  return id < 0 ? 'Global tables' : `Subtopology ${id}`
}

function describeSubtopology(subtopology: DescribedSubtopology): string {
  const lines = subtopology.nodes.map((node) => {
    const stores = node.stores().map(({ name }) => name)
    const storeList = stores.length === 0 ? '' : ` (stores: ${stores.join(', ')})`
    const children = node.children.map(({ name }) => name)
    const next = children.length === 0 ? '' : ` → ${children.join(', ')}`
    return `  ${node.name}${topicOf(node)}${storeList}${next}\n`
  })
  return `${titleOf(subtopology)}\n${lines.join('')}`
}

function topicOf({ role }: GraphNode): string {
  if (role.type === 'source') return ` reads ${role.topic}`
  if (role.type === 'sink') return ` writes ${role.topic ?? 'a topic chosen by the record'}`
  return ''
}

/** Renders a Mermaid flowchart with topics as rounded nodes, stores as cylinders and operators as boxes. */
function describeAsMermaid(subtopologies: readonly DescribedSubtopology[]): string {
  const ids = new Map<string, string>()
  const idOf = (kind: string, name: string): string => {
    const key = `${kind}:${name}`
    return ids.getOrInsertComputed(key, () => `${kind}${ids.size}`)
  }
  const lines = ['flowchart TD']
  const outside = new Set<string>()
  for (const subtopology of subtopologies) {
    lines.push(
      `  subgraph ${subtopology.id < 0 ? 'globals' : `part${subtopology.id}`}["${titleOf(subtopology)}"]`,
    )
    for (const node of subtopology.nodes) {
      const id = idOf('n', node.name)
      lines.push(`    ${id}["${node.name}"]`)
      for (const store of node.stores()) {
        lines.push(`    ${id} --- ${idOf('s', store.name)}[("${store.name}")]`)
      }
      for (const child of node.children) lines.push(`    ${id} --> ${idOf('n', child.name)}`)
      const { role } = node
      if (role.type === 'operator') continue
      const topic = role.topic ?? 'chosen by the record'
      const topicId = idOf('t', topic)
      outside.add(`  ${topicId}(["${topic}"])`)
      outside.add(role.type === 'source' ? `  ${topicId} --> ${id}` : `  ${id} --> ${topicId}`)
    }
    lines.push('  end')
  }
  return `${[...lines, ...outside].join('\n')}\n`
}
