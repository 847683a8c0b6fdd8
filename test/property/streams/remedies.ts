/** For each warning about watermarks, a query that follows its advice. */
import { type TimeGap } from '../../../src/core/topology/discards.ts'
import { type Query, windowOf } from './random-query.ts'

const a = { type: 'source', name: 'a' } as const
const b = { type: 'source', name: 'b' } as const
const step =
  (type: 'rekey' | 'repartition' | 'through' | 'routed' | 'shift') =>
  (from: Query, name = `${from.name}-${type}`): Query => ({ type, name, from })
const rekey = step('rekey')
const repartition = step('repartition')
const through = step('through')
const shift = step('shift')
const lookup = (from: Query, other: Query): Query => {
  return { type: 'lookup', kind: 'leftJoin', name: `${from.name}-lookup`, from, other }
}
const merge = (from: Query, other: Query): Query => ({ type: 'merge', name: 'both', from, other })
const beside = (from: Query, other: Query): Query => ({ type: 'beside', name: 'all', from, other })
const rekeyed = rekey(a)
const firstPass = through(rekeyed)

export const remedies: Readonly<Record<TimeGap, Query>> = {
  // One table is looked up before and after a key change.
  'own-repartition': lookup(repartition(rekey(lookup(a, b))), repartition(b)),
  'intermediate-topic': beside(firstPass, lookup(b, repartition(rekeyed))),
  'reread-timestamp': windowOf(through(shift(rekey({ ...a, time: 'slower' })))),
  'topic-cycle': windowOf(merge(merge(a, firstPass), through(rekey(firstPass)))),
  'chosen-topic': windowOf(step('routed')(rekeyed)),
  'unknown-delay': windowOf(shift(windowOf(shift(rekeyed)))),
  'second-timestamp': beside(lookup(repartition(a), b), windowOf(rekey({ ...a, time: 'later' }))),
  'unordered-updates': windowOf(lookup(rekeyed, b)),
}
