/** Draws how a seed deploys its connectors, and what goes wrong. */
import { type Random } from '../../../../src/base/random.ts'
import { drawSchema, pick, type Schema } from './schema.ts'

/** A copy must get through these without an operator. */
export const outages = [
  'kill the source',
  'kill the source',
  'kill the sink',
  'pause the source',
  'pause the sink',
  'end the sessions',
  'crash the source database',
  'crash the target database',
] as const

/** Each lasts for several steps. */
const disasters = [
  'restore the source database',
  'restore the target database',
  'promote a lagging standby',
  'promote a synchronized standby',
  'recreate the slot',
  'request a snapshot',
  'restart the broker',
] as const

export type Outage = (typeof outages)[number]
export type Disaster = (typeof disasters)[number]

export interface Plan {
  readonly format: 'row' | 'debezium'
  readonly partitionCount: number
  /** One sink whose target is a dump of the source's schema, one that creates the tables, or a sink for each topic. */
  readonly sink: 'dumped' | 'created' | 'topics'
  /** Defaults of both databases that change the text of values, or how statements run. */
  readonly settings: readonly string[]
  /** Topics are compacted within seconds, instead of days. */
  readonly isCompacted: boolean
  readonly disasters: readonly Disaster[]
  readonly schema: Schema
  readonly hasDdl: boolean
  /** Some tables leave out a column, and those with the replica identity `FULL` also rows. */
  readonly hasSelections: boolean
}

const settings = [
  "DateStyle = 'SQL, DMY'",
  "TimeZone = 'Asia/Kolkata'",
  'IntervalStyle = sql_standard',
  'extra_float_digits = -3',
  'bytea_output = escape',
  'array_nulls = off',
  'standard_conforming_strings = off',
  "default_transaction_isolation = 'serializable'",
  'synchronous_commit = off',
  'search_path = sales',
]

/** `overrides` simplify a failing seed. */
export function drawPlan(random: Random, overrides: Partial<Plan> = {}): Plan {
  const drawn = pick(random, ['dumped', 'dumped', 'dumped', 'created', 'topics'] as const)
  const { sink = drawn } = overrides
  return {
    format: pick(random, ['row', 'debezium'] as const),
    partitionCount: pick(random, [1, 3]),
    sink,
    settings: settings.filter(() => random.chance(0.15)),
    isCompacted: random.chance(0.25),
    disasters: Array.from({ length: random.below(3) }, () => pick(random, disasters)),
    schema: drawSchema(random.fork('schema'), sink !== 'topics'),
    hasDdl: true,
    hasSelections: random.chance(0.5),
    ...overrides,
  }
}
