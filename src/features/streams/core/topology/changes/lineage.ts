/**
 * The _lineage_ of a committed offset: the targets that have received all records below it, and through which operators.
 * It is part of the offset's metadata, so it is committed, restored and reset together with the offset. The hashes are
 * a stored format: a topology must have the same ones in every release.
 */
import { type GraphNode } from '../graph.ts'
import { hashOf } from '../offset-metadata.ts'
import { storeFormat } from '../stores/store-format.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type Dataflow, type Target, topicsReadBy } from './dataflow.ts'

/** Leaves most of the metadata to the changelog ranges. It holds about 50 stores. */
const lineageBytesMax = 1500
const rekeyingKinds = ['map', 'flatMap', 'selectKey', 'groupBy']
const neutralKinds = ['', 'stream', 'peek', 'merge']

/** How one input reaches one target. Each field is a hash, or empty if there is nothing to hash. */
export interface Path {
  /** What gives the target's content its meaning. If it changes, the old content is wrong. */
  readonly shape: string
  /** All operators before a store. */
  readonly operators: string
  /** All user topics that feed a store. */
  readonly inputs: string
  /** A store's data format. If it differs, the changelog's headers tell whether the formats are compatible. */
  readonly format: string
}

/** How far new stores have been filled. */
export interface FillProgress {
  /** Identifies the topology that fills them. No other one can continue. */
  readonly version: string
  readonly step: number
  readonly position: number
  readonly targetIds: readonly string[]
}

export interface Lineage {
  /** By target ID. */
  readonly paths: ReadonlyMap<string, Path>
  /** Targets that have received some of the records, but not all. */
  readonly retiredIds: readonly string[]
  /** False if further targets may exist, because an older release or a tool committed the offset, or they did not fit. */
  readonly isComplete: boolean
  readonly fill?: FillProgress | undefined
}

export function targetId({ type, name }: Pick<Target, 'type' | 'name'>): string {
  return type.charAt(0) + hashOf(name)
}

export function isStoreId(id: string): boolean {
  return id.startsWith('s')
}

/** The paths from an input to all targets that it feeds. */
export function pathsFrom(flow: Dataflow, input: string): ReadonlyMap<string, Path> {
  const reached = flow.downstream(flow.sourcesOf(input))
  return new Map(
    flow.targetsAt(reached).map((target) => {
      const upstream = flow.upstream(target.nodes)
      const nodes = flow.nodes.filter((node) => reached.has(node) && upstream.has(node))
      const shape = shortHash(shapeOf(flow, target, nodes))
      if (target.type !== 'store')
        return [targetId(target), { shape, operators: '', inputs: '', format: '' }]
      const operators = shortHash(nodes.map(kindOf).filter((kind) => !neutralKinds.includes(kind)))
      const inputs = shortHash(
        topicsReadBy(upstream)
          .filter((topic) => !flow.isInternal(topic))
          .sort(),
      )
      const store = flow.stores.find(({ name }) => name === target.name)
      return [targetId(target), { shape, operators, inputs, format: formatHashOf(store) }]
    }),
  )
}

/**
 * For a store, the operators that decide its keys or keep state. For an output, the operators that hold its results back.
 * For a repartition topic, the format of its records.
 */
function shapeOf(flow: Dataflow, target: Target, nodes: readonly GraphNode[]): readonly string[] {
  switch (target.type) {
    case 'output':
      return nodes
        .filter((node) => flow.holdsResults(node))
        .map((node) => `holding ${kindOf(node)}`)
    case 'repartition':
      return target.nodes.flatMap(({ role }) =>
        role.type === 'sink' && role.serdes !== undefined
          ? storeFormat('records', role.serdes)
          : [],
      )
    case 'store':
      return nodes.flatMap((node) => {
        const kind = kindOf(node)
        if (node.role.type === 'sink') return 'repartition'
        if (flow.holdsResults(node)) return `holding ${kind}`
        const isStateful = node.table !== undefined || flow.writtenBy(node).length > 0
        return isStateful || kind === 'rekey' ? kind : []
      })
  }
}

/** Operators that can replace each other have the same kind. */
function kindOf({ kind = '' }: GraphNode): string {
  const synchronous = kind.replace(/Async$/, '')
  return rekeyingKinds.includes(synchronous) ? 'rekey' : synchronous
}

export function formatHashOf(store: StoreSpec | undefined): string {
  return shortHash([store?.holds ?? ''])
}

function shortHash(parts: readonly string[]): string {
  return parts.length === 0 ? '' : hashOf(parts.join(' ')).slice(-4)
}

/** Returns the metadata entries: `@fill,VERSION,STEP,POSITION,ID…`, `@ID,SHAPE,OPERATORS,INPUTS,FORMAT`, `@all` and `@-ID`. */
export function encodeLineage({ paths, retiredIds, isComplete, fill }: Lineage): readonly string[] {
  const entries = [
    ...(fill === undefined
      ? []
      : [['fill', fill.version, fill.step, fill.position, ...fill.targetIds]]),
    ...Array.from(paths, ([id, path]) => [
      id,
      path.shape,
      path.operators,
      path.inputs,
      path.format,
    ]),
    ...(isComplete ? [['all']] : []),
    ...retiredIds.map((id) => [`-${id}`]),
  ].map((fields) => `@${fields.join(',').replace(/,+$/, '')}`)
  let bytes = 0
  return entries.filter((entry) => (bytes += entry.length + 1) <= lineageBytesMax)
}

export function decodeLineage(metadata: string): Lineage {
  const paths = new Map<string, Path>()
  const retiredIds: string[] = []
  let fill: FillProgress | undefined
  const entries = metadata.split(' ').filter((entry) => entry.startsWith('@'))
  for (const entry of entries) {
    const [id = '', first = '', second = '', third = '', ...rest] = entry.slice(1).split(',')
    if (id === 'fill')
      fill = { version: first, step: Number(second), position: Number(third), targetIds: rest }
    else if (id.startsWith('-')) retiredIds.push(id.slice(1))
    else if (id !== 'all')
      paths.set(id, { shape: first, operators: second, inputs: third, format: rest[0] ?? '' })
  }
  return { paths, retiredIds, isComplete: entries.includes('@all'), fill }
}
