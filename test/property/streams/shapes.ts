/** Queries whose operators cannot rely on the order in which their task reads its topics. */
import { type Random } from '../../../src/base/random.ts'
import { type Query, windowOf } from './random-query.ts'

const a = { type: 'source', name: 'a' } as const
const b = { type: 'source', name: 'b' } as const
const c = { type: 'source', name: 'c' } as const
const step =
  (type: 'rekey' | 'through' | 'routed' | 'shift' | 'running' | 'process') =>
  (from: Query, name = `${from.name}-${type}`): Query => ({ type, name, from })
const rekey = step('rekey')
const through = step('through')
const shift = step('shift')
const binary =
  (type: 'lookup' | 'foreign' | 'tables') =>
  (from: Query, other: Query): Query => ({
    type,
    kind: 'leftJoin',
    name: `${from.name}-${type}`,
    from,
    other,
  })
const lookup = binary('lookup')
const tables = binary('tables')
const foreign = binary('foreign')
const limit = (from: Query): Query => ({ type: 'limit', name: 'limit', from, untilMs: 150 })
const merge = (from: Query, other: Query): Query => ({ type: 'merge', name: 'both', from, other })
const beside = (from: Query, other: Query): Query => ({ type: 'beside', name: 'all', from, other })
const rekeyed = rekey(a)
const firstPass = through(rekeyed)

export const shapes: Readonly<Record<string, Query>> = {
  'a table that is looked up before and after a key change': lookup(rekey(lookup(a, b)), b),
  'a stream that looks up its own aggregate': lookup(a, step('running')(rekeyed)),
  'windows after a processor': windowOf(step('process')(a)),
  'windows over a foreign-key join': windowOf(foreign(a, b)),
  'suppress over table joins that read their own output': limit(
    tables(tables(b, rekey(lookup(a, b))), c),
  ),
  'a lookup in a topic that the topology writes': lookup(b, firstPass),
  'suppress over a topic that the topology writes': limit(firstPass),
  'a lookup beside a second timestamp function': beside(
    lookup(a, b),
    windowOf(rekey({ ...a, time: 'later' })),
  ),
  'lookups by two times of one topic': beside(lookup(a, b), {
    ...lookup({ ...a, time: 'later' }, { ...c, time: 'later' }),
    name: 'by-later',
  }),
  'the remedy for reread-timestamp': windowOf(through(shift(rekey({ ...a, time: 'slower' })))),
  'the remedy for topic-cycle': windowOf(merge(merge(a, firstPass), through(rekey(firstPass)))),
  'the remedy for chosen-topic': windowOf(step('routed')(rekeyed)),
  'the remedy for unknown-delay': windowOf(shift(windowOf(shift(rekeyed)))),
}

/**
 * Draws operators that take their inputs from any earlier ones, so that tasks read their own output. The two inputs of an
 * operator have their times from different topics, because equal times have no order in a batch computation.
 */
export function randomShape(random: Random): Query {
  const pick = <T>(...items: readonly T[]): T => items[random.below(items.length)] as T
  const all: Query[] = [c, b, a]
  const othersOf = (from: Query): readonly Query[] =>
    all.filter((other) => !timeSourcesOf(other).some((name) => timeSourcesOf(from).includes(name)))
  let last: Query = a
  for (let count = 3 + random.below(5); count > 0; count--) {
    const name = `n${count}`
    const others = othersOf(last)
    if (others.length === 0 || count % 2 === 0)
      last = {
        type: pick('rekey', 'rekey', 'rekey', 'through', 'running', 'process'),
        name,
        from: last,
      }
    else {
      const other = pick(...others)
      const sides: Record<'from' | 'other', Query> = random.chance(0.7)
        ? { from: last, other }
        : { from: other, other: last }
      const type = pick('lookup', 'lookup', 'lookup', 'tables', 'merge')
      last = { type, name, ...sides, kind: 'leftJoin' }
    }
    all.push(last)
  }
  const others = othersOf(last)
  if (others.length > 0 && random.chance(0.35)) last = foreign(last, pick(...others))
  const within = { kind: 'leftJoin', beforeMs: 30, afterMs: 30 } as const
  const query = pick<Query>(windowOf(last), limit(last), {
    type: 'join',
    name: 'pairs',
    from: last,
    other: pick(...all),
    ...within,
  })
  if (random.chance(0.8)) return query
  return beside(query, windowOf(rekey({ ...pick(a, b), time: pick('slower', 'later') })))
}

function timeSourcesOf(query: Query): readonly string[] {
  if (query.type === 'source') return [query.name]
  const other = query.type === 'tables' || query.type === 'merge' ? timeSourcesOf(query.other) : []
  return [...timeSourcesOf(query.from), ...other]
}
