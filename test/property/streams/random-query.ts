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

/** A stream-table join with the table of `other`, or the updates of a foreign-key join with it. */
export interface LookupQuery {
  readonly type: 'lookup' | 'foreign'
  readonly from: Query
  readonly other: Query
  readonly name: string
  readonly kind: 'join' | 'leftJoin'
}

export type Query =
  /** `time` names the source's timestamp function. */
  | { readonly type: 'source'; readonly name: string; readonly time?: keyof typeof eventTimes }
  /** `running` folds each key's values into a digest that depends on their order. `through` writes a user's topic and reads it. */
  | {
      readonly type: 'filter' | 'rekey' | 'repartition' | 'running' | 'through'
      readonly from: Query
      readonly name: string
    }
  /** `shift` is a processor that moves timestamps back. `routed` is `through`, beside a sink that chooses its topic. */
  | { readonly type: 'shift' | 'routed'; readonly from: Query; readonly name: string }
  /** A processor without `delayMsMax` that drops some records, and forwards the others unchanged. */
  | { readonly type: 'process'; readonly from: Query; readonly name: string }
  /** `beside` must be the root. It writes both queries to the output without connecting them. */
  | {
      readonly type: 'merge' | 'beside'
      readonly from: Query
      readonly other: Query
      readonly name: string
    }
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
/** A record at this time closes all windows of the others. Results from half of it on are not compared. */
export const endMs = 100_000_000
export const shiftMsMax = 700
export const eventTimes = {
  same: (ms: number): number => ms,
  slower: (ms: number): number => (ms === endMs ? ms : Math.floor(ms / 2)),
  later: (ms: number): number => (ms === endMs ? ms : ms + startMs),
}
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

/** Joins or merges a query with a rekeyed part of itself. Tasks then write several repartition topics, or read their own output. */
export function withLoop(from: Query, random: Random): Query {
  let part = from
  while ('from' in part && random.chance(0.6)) part = part.from
  const rekeyed = { type: 'rekey', name: 'again', from: part } as const
  const through = { type: 'through', name: 'back', from: rekeyed } as const
  const again = random.fork('topic').chance(0.4) ? through : rekeyed
  const other = random.chance(0.5) || part === from ? again : part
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

export function windowOf(from: Query): Query {
  const name = `${from.name}w`
  return { type: 'window', name, kind: 'hopping', from, sizeMs: 60, isSuppressed: false }
}

/** Adds windows over one of the query's topics, by another time. */
export function withSecondTime(query: Query, random: Random): Query {
  const time = random.chance(0.5) ? 'slower' : 'later'
  const isLast = random.chance(0.3)
  const other = structuredClone(query)
  let source = other
  while ('from' in source) source = source.from
  if (isLast) Object.assign(source, { time: 'same' })
  const type = random.chance(0.7) ? 'rekey' : 'filter'
  const from = windowOf({ type, name: 'second', from: { ...source, time } })
  return { type: 'beside', name: 'all', from, other }
}

/** Ordered records in the topics `a` to `c`, as far as the query reads them. */
export function caseOf(query: Query, random: Random): QueryCase {
  const names = ['a', 'b', 'c'].filter((name) => JSON.stringify(query).includes(`"${name}"`))
  const input = new Map(names.map((name): [string, Row[]] => [name, []]))
  for (let index = 0; index < 120; index++) {
    const row = {
      key: `k${random.below(keyCount)}`,
      value: `v${index}`,
      timeMs: startMs + 9 * index,
    }
    input.get(names[random.below(names.length)] ?? '')?.push(row)
  }
  return { query, graceMs: 0, input }
}
