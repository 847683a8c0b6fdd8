/**
 * What a serde with a registered schema needs from the code that uses it. Schema IDs are specific to a cluster, so a
 * producer, a consumer or a Streams application first binds such a serde to its own. The serde carries a `SchemaBinding`,
 * which makes every request to the registry.
 */
import { innermostSerde, type Serde, withInnermostSerde } from '../base/serde.ts'
import { type ClusterView } from './cluster/cluster-view.ts'
import { type Deadline } from './cluster/deadline.ts'

export interface SchemaBinding {
  /** Whether a writer may register the schema. */
  readonly registers: boolean
  readonly subjectFor: (topic: string, side: 'key' | 'value') => string
  /** Registers the schema or looks it up, and returns its ID. */
  readonly idIn: (cluster: ClusterView, lookup: SchemaLookup) => Promise<number>
  /** Like `idIn`, but registers nothing. Returns undefined for a new schema that the registry would accept. */
  readonly dryRunIdIn: (cluster: ClusterView, lookup: SchemaLookup) => Promise<number | undefined>
  /** The schemas with which a bound serde reads. All bindings return the same ones for one cluster. */
  readonly schemasOf: (cluster: ClusterView) => KnownSchemas
  /** Returns a serde that writes the current result of `idOf` as its schema ID. */
  readonly boundTo: (cluster: ClusterView, idOf: () => number, isValue?: boolean) => Serde<unknown>
  /** Binds the serde itself, until the returned function is called. Without `id`, it only reads. */
  readonly hold: (cluster: ClusterView, id: number | undefined) => () => void
}

export interface SchemaLookup {
  readonly subject: string
  readonly registers: boolean
  readonly deadline: Deadline
}

/** A client's cache of the registry. Its loads reject if the registry does not respond. */
export interface KnownSchemas {
  /** Whether `load` would query the registry. */
  readonly needsLookup: (id: number) => boolean
  readonly load: (id: number, deadline: Deadline) => Promise<void>
  /** Loads every version that a subject has ever had. */
  readonly loadSubject: (subject: string, deadline: Deadline) => Promise<void>
}

/** The key and value serdes of a topic, of any type. */
export interface KeyValueSerdes {
  readonly key: object
  readonly value: object
}

/**
 * The placeholder schema ID in records of the test driver, and in records that are waiting for their ID. It never
 * reaches a cluster.
 */
export const noId = 0

const bindings = new WeakMap<object, SchemaBinding>()
/** Keeps programs without schemas fast: they only check this flag, once per send and per batch. */
let isAnyCreated = false

/** Makes a serde carry its binding. */
export function withBinding<T>(binding: SchemaBinding, serde: Serde<T>): Serde<T> {
  bindings.set(serde, binding)
  isAnyCreated = true
  return serde
}

/** Returns the schema binding inside a serde, if it has one. */
export function bindingOf(serde: object): SchemaBinding | undefined {
  return bindings.get(innermostSerde(serde))
}

export function hasAnySchemaSerde(): boolean {
  return isAnyCreated
}

export function hasSchemas({ key, value }: KeyValueSerdes): boolean {
  return isAnyCreated && (bindingOf(key) ?? bindingOf(value)) !== undefined
}

/** Returns a copy of the serde in which the inner schema serde is replaced by the result of `bind`. */
export function boundSerde<T>(
  serde: Serde<T>,
  bind: (binding: SchemaBinding) => Serde<unknown>,
): Serde<T> {
  const binding = bindingOf(serde)
  if (binding === undefined) return serde
  const bound = bind(binding)
  bindings.set(bound, binding)
  return withInnermostSerde(serde, bound)
}
