/**
 * Random stream queries and their input, as plain data. `query-topology.ts` builds a query with the library, and
 * `batch-oracle.ts` computes its result without it.
 */
import { type Random } from '../../../src/base/random.ts'

export interface Row {
  readonly key: string
  readonly value: string
  readonly timeMs: number
}

export interface WindowQuery {
  readonly type: 'window'
  readonly from: Query
  readonly name: string
  readonly kind: 'tumbling' | 'hopping' | 'sliding' | 'session'
  /** The size, difference or gap. It is even, and hopping windows advance by half of it. */
  readonly sizeMs: number
  readonly isSuppressed: boolean
  /** The second input of a cogroup. */
  readonly other?: Query
}

export interface JoinQuery {
  readonly type: 'join'
  readonly from: Query
  readonly other: Query
  readonly name: string
  readonly kind: 'join' | 'leftJoin' | 'outerJoin'
  readonly beforeMs: number
  readonly afterMs: number
}

/** A stream-table join with the table of `other`. */
export interface LookupQuery {
  readonly type: 'lookup'
  readonly from: Query
  readonly other: Query
  readonly name: string
  readonly kind: 'join' | 'leftJoin'
}

export type Query =
  | { readonly type: 'source'; readonly name: string }
  /** `running` folds each key's values into a digest that depends on their order. `through` writes a user's topic and reads it. */
  | {
      readonly type: 'filter' | 'rekey' | 'repartition' | 'running' | 'through'
      readonly from: Query
      readonly name: string
    }
  | { readonly type: 'merge'; readonly from: Query; readonly other: Query; readonly name: string }
  /** The updates of a join of two tables. */
  | {
      readonly type: 'tables'
      readonly from: Query
      readonly other: Query
      readonly name: string
      readonly kind: JoinQuery['kind']
    }
  /** The updates of a table after `suppress({ untilMs })`. */
  | {
      readonly type: 'limit'
      readonly from: Query
      readonly name: string
      readonly untilMs: number
    }
  | WindowQuery
  | JoinQuery
  | LookupQuery

export interface QueryCase {
  readonly query: Query
  /** The grace period of all operators. No record is further out of order. */
  readonly graceMs: number
  /** The records of each source topic, in the order in which they are written. */
  readonly input: ReadonlyMap<string, readonly Row[]>
}

/** The first event time. It is far enough from 0 that no window is cut off there. */
const startMs = 1_000_000
const keyCount = 7
/** The operators whose results depend on the order of their input. */
const orderedTypes = ['lookup', 'running', 'tables', 'limit']

/** The user function of the queries: a hash, which keeps values short. */
export function digest(text: string): number {
  let hash = 2_166_136_261
  for (const letter of text) hash = Math.imul(hash ^ letter.charCodeAt(0), 16_777_619)
  return hash >>> 8
}

export const newKeyOf = (name: string, value: string): string =>
  `k${digest(name + value) % keyCount}`
export const isKept = (name: string, value: string): boolean => digest(name + value) % 4 !== 0

export function randomCase(random: Random, hasUserTopics: boolean, recordCount = 120): QueryCase {
  const pick = <T>(...items: readonly T[]): T => items[random.below(items.length)] as T
  const graceMs = pick(0, 0, 40, 300)
  const input = new Map<string, Row[]>()
  let count = 0
  /** With `isOrdered`, the records have distinct times and are not delayed, so that they have one correct order. */
  const draw = (depth: number, isOrdered: boolean, isRoot = false): Query => {
    const name = `n${count++}`
    if (depth === 0) {
      input.set(name, [])
      const source = { type: 'source', name } as const
      const rekeyed = { type: 'rekey', name: `${name}k`, from: source } as const
      if (hasUserTopics && !isOrdered && random.chance(0.3))
        return { type: 'through', name: `${name}t`, from: rekeyed }
      return pick<Query>(source, rekeyed)
    }
    const type = pick(
      ...(isRoot ? [] : (['filter', 'rekey', 'rekey', 'repartition'] as const)),
      ...(isOrdered ? [] : (['window', 'window', 'cogroup', 'join'] as const)),
      ...(isOrdered || isRoot ? [] : (['merge'] as const)),
      ...(graceMs > 0 ? [] : isRoot ? (['lookup'] as const) : (['lookup', 'running'] as const)),
      ...(graceMs > 0 ? [] : isOrdered ? (['tables'] as const) : (['tables', 'limit'] as const)),
    )
    const needsOrder = isOrdered || orderedTypes.includes(type)
    const from = draw(depth - 1, needsOrder)
    const other = (): Query => draw(random.below(depth), needsOrder)
    if (type === 'merge') return { type, name, from, other: other() }
    if (type === 'lookup')
      return { type, name, from, other: other(), kind: pick('join', 'leftJoin') }
    if (type === 'join') {
      const window = { beforeMs: random.below(150), afterMs: random.below(150) }
      return {
        type,
        name,
        from,
        other: other(),
        kind: pick('join', 'leftJoin', 'outerJoin'),
        ...window,
      }
    }
    if (type === 'tables')
      return { type, name, from, other: other(), kind: pick('join', 'leftJoin', 'outerJoin') }
    if (type === 'limit') return { type, name, from, untilMs: 1 + random.below(300) }
    if (type !== 'window' && type !== 'cogroup') return { type, name, from }
    const kind = pick('tumbling', 'hopping', 'sliding', 'session')
    return {
      type: 'window',
      name,
      from,
      kind,
      ...(type === 'cogroup' && { other: other() }),
      sizeMs: 2 + 2 * random.below(150),
      isSuppressed: random.chance(0.4),
    }
  }
  const query = draw(1 + random.below(4), false, true)
  for (let index = 0, timeMs = startMs; index < recordCount; index++) {
    timeMs += 1 + random.below(random.chance(0.03) ? 2000 : 15)
    const row = { key: `k${random.below(keyCount)}`, value: `v${index}` }
    pick(...input.values()).push({ ...row, timeMs: timeMs - random.below(graceMs + 1) })
  }
  return { query, graceMs, input }
}

/** Joins or merges a query with a rekeyed part of itself. Tasks then write several repartition topics, or read their own. */
export function withLoop(from: Query, random: Random): Query {
  let part = from
  // A lookup inside a loop has no defined order.
  while ('from' in part && !orderedTypes.includes(part.type) && random.chance(0.6)) part = part.from
  const rekeyed = { type: 'rekey', name: 'again', from: part } as const
  const other = random.chance(0.5) || part === from ? rekeyed : part
  if (random.chance(0.6))
    return { type: 'join', name: 'loop', kind: 'outerJoin', from, other, beforeMs: 20, afterMs: 50 }
  const merged = { type: 'merge', name: 'both', from, other } as const
  return {
    type: 'window',
    name: 'loop',
    kind: 'tumbling',
    from: merged,
    sizeMs: 100,
    isSuppressed: false,
  }
}
