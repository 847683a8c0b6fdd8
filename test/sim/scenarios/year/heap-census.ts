/**
 * Counts the entries of every table of a process, from a V8 heap snapshot. Private fields and the local variables of
 * background loops are invisible to other code, and a list of tables would miss the next one that is added.
 *
 * A table is a field of a class, such as `Partitions.#hosted`. Its size is the number of keys and values in the maps,
 * sets and arrays that it holds, directly or through plain objects and closures. The instances of each class are counted
 * too. Numbers are not, and neither are the variables of modules, which all simulated processes share.
 */
import { present } from '../../../../src/base/assert.ts'

/** Sizes by the name of a table or a stored item. */
export type Sizes = ReadonlyMap<string, number>

/** What one process keeps alive. The census finds it in the snapshot by the name of this class. */
export class CensusRoot {
  readonly name: string
  readonly parts: readonly unknown[]

  constructor(name: string, parts: readonly unknown[]) {
    this.name = name
    this.parts = parts
  }
}

interface HeapSnapshot {
  readonly snapshot: {
    readonly meta: {
      readonly node_fields: readonly string[]
      readonly node_types: readonly [readonly string[]]
      readonly edge_fields: readonly string[]
      readonly edge_types: readonly [readonly string[]]
    }
  }
  readonly nodes: readonly number[]
  readonly edges: readonly number[]
  readonly strings: readonly string[]
}

interface Edge {
  readonly type: string
  /** Empty for an element of a list. */
  readonly name: string
  readonly to: number
}

/** The census does not enter the simulator or a stack trace, through which every process can reach every other. */
const outside = /^(Sim[A-Z]|Year[A-Z]|TimeSkipper$|\w*(Error|Fault)$|system \/ NativeContext)/
const builtIn =
  /^(Object|Array|Map|Set|WeakMap|WeakSet|Promise|\w*Generator|Abort\w+|\w+Array|system \/.*)$/
/** These edges lead to code and hidden classes, or repeat the properties and elements of an object. */
const skippedEdges = /^(map|__proto__|prototype|shared|code|feedback_cell|elements|properties)$/
/** A suspended loop keeps the temporary values of its last round, or does not, depending on the compiler. */
const transient = /^(Object|\w*Array|\w+ Iterator)$/
const countedTypes = /^(object|closure|(\w+ )?string)$/
const enteredTypes = /^(object|closure|array|hidden)$/

export interface CensusOptions {
  readonly snapshot: () => string
  /** Classes and tables to leave out, together with everything that only they reference. */
  readonly excluded: ReadonlySet<string>
}

/** Returns the sizes of the tables of all roots, named `ROOT Class.field`, and of their classes, `ROOT Class`. */
export function takeCensus(roots: readonly CensusRoot[], options: CensusOptions): Sizes {
  const heap = new HeapGraph(JSON.parse(options.snapshot()) as HeapSnapshot)
  const sizes = new Map<string, number>()
  const found = heap.instancesOf(CensusRoot.name)
  for (const { name } of roots) {
    const root = found.find((at) => heap.nameOf(heap.field(at, 'name')) === name)
    const parts = heap.field(present(root, `${name} in the heap snapshot`), 'parts')
    for (const [table, size] of tablesBelow(heap, parts, options.excluded))
      sizes.set(`${name} ${table}`, size)
  }
  return sizes
}

function tablesBelow(heap: HeapGraph, start: number, excluded: ReadonlySet<string>): Sizes {
  const sizes = new Map<string, number>()
  const count = (name: string): void => {
    sizes.set(name, (sizes.get(name) ?? 0) + 1)
  }
  const tableOf = new Map([[start, 'timers']])
  const registers = new Set<number>()
  // A map is iterated in insertion order, which makes this a breadth-first search.
  for (const [at, inherited] of tableOf) {
    const kind = heap.nameOf(at)
    const edges = heap.edgesOf(at)
    if (edges.some((edge) => heap.isModule(edge))) continue
    const isInstance = heap.typeOf(at) === 'object' && !builtIn.test(kind)
    const isRegisters = registers.has(at)
    const isStore = heap.typeOf(at) === 'array' || kind.includes('Hash')
    const isCollection = kind === 'Array' || (isStore && !isRegisters)
    if (isInstance) count(kind)
    if (kind === 'system / PromiseReaction') count(`${inherited} (waiting callbacks)`)
    for (const { type, name, to } of edges) {
      // The value of a weak map entry belongs to its key, from which a second edge leads to it.
      const isWeakValue = name.includes('part of key')
      const field = `${kind}.${isWeakValue ? '(weak value)' : name}`
      const table = isInstance ? field : inherited
      const isCode = type !== 'context' && skippedEdges.test(name)
      if (type === 'weak' || (isWeakValue && isStore) || isCode || excluded.has(field)) continue
      if (isCollection && countedTypes.test(heap.typeOf(to))) count(table)
      if (isRegisters && transient.test(heap.nameOf(to))) continue
      if (name === 'parameters_and_registers') registers.add(to)
      if (tableOf.has(to) || !enteredTypes.test(heap.typeOf(to))) continue
      if (!outside.test(heap.nameOf(to)) && !excluded.has(heap.nameOf(to))) tableOf.set(to, table)
    }
  }
  return sizes
}

/** Reads V8's flat arrays. A node is identified by its position in `nodes`. */
class HeapGraph {
  readonly #heap: HeapSnapshot
  readonly #nodeWidth: number
  readonly #firstEdges: number[] = [0]

  constructor(heap: HeapSnapshot) {
    const { node_fields: nodeFields, edge_fields: edgeFields } = heap.snapshot.meta
    this.#heap = heap
    this.#nodeWidth = nodeFields.length
    let end = 0
    for (let at = nodeFields.indexOf('edge_count'); at < heap.nodes.length; at += this.#nodeWidth) {
      end += (heap.nodes[at] ?? 0) * edgeFields.length
      this.#firstEdges.push(end)
    }
  }

  typeOf(node: number): string {
    return this.#heap.snapshot.meta.node_types[0][this.#heap.nodes[node] ?? -1] ?? ''
  }

  /** The class of an object, or the value of a string. */
  nameOf(node: number): string {
    return this.#heap.strings[this.#heap.nodes[node + 1] ?? -1] ?? ''
  }

  instancesOf(className: string): readonly number[] {
    const found: number[] = []
    for (let node = 0; node < this.#heap.nodes.length; node += this.#nodeWidth)
      if (this.nameOf(node) === className && this.typeOf(node) === 'object') found.push(node)
    return found
  }

  field(node: number, name: string): number {
    return present(this.edgesOf(node).find((edge) => edge.name === name)?.to, `the field ${name}`)
  }

  /** Whether the edge leads from the scope of a module to that module. */
  isModule({ type, name, to }: Edge): boolean {
    return type === 'internal' && name === 'extension' && this.nameOf(to).includes('Module')
  }

  edgesOf(node: number): readonly Edge[] {
    const { edges, strings, snapshot } = this.#heap
    const index = node / this.#nodeWidth
    const found: Edge[] = []
    const width = snapshot.meta.edge_fields.length
    for (
      let at = this.#firstEdges[index] ?? 0;
      at < (this.#firstEdges[index + 1] ?? 0);
      at += width
    ) {
      const type = snapshot.meta.edge_types[0][edges[at] ?? -1] ?? ''
      const isIndexed = type === 'element' || type === 'hidden'
      const name = isIndexed ? '' : (strings[edges[at + 1] ?? -1] ?? '')
      found.push({ type, name, to: edges[at + 2] ?? 0 })
    }
    return found
  }
}
