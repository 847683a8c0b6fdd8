/**
 * The options that each operator of the DSL accepts. Node.js runs TypeScript without checking it, and an ignored option
 * would give a result that its author did not ask for.
 */
import { nearestWord } from '../../../../../base/nearest.ts'
import { TopologyError } from '../topology-error.ts'

const serdes = ['key', 'value']
const aggregate = ['store', 'value', 'ordered']
const joinWindow = ['withinMs', 'beforeMs', 'afterMs', 'graceMs']

/** The options besides `name`, by operator. */
const optionNames = {
  stream: ['timestamp'],
  table: ['store', 'historyMs', 'timestamp', 'ttlMs'],
  globalTable: ['store'],
  addProcessor: ['from', 'stores', 'delayMsMax'],
  addSink: ['from'],
  named: [],
  newValues: ['value'],
  newKeys: ['key'],
  newPairs: serdes,
  repartition: ['partitions', ...serdes],
  toTable: ['store', 'ordered', 'ttlMs', 'graceMs', ...serdes],
  process: ['stores', 'delayMsMax', ...serdes],
  streamJoin: ['store', 'value', ...joinWindow],
  tableLookup: ['store', 'value', 'graceMs'],
  globalLookup: serdes,
  derivedTable: ['store', 'value'],
  foreignKeyJoin: ['store', 'value', 'foreignKey'],
  suppress: ['store', 'until', 'untilMs', 'maxRecords'],
  finalSuppress: ['store', 'until'],
  count: ['store', 'ttlMs', 'graceMs'],
  tableCount: ['store', 'ttlMs'],
  aggregate: [...aggregate, 'ttlMs', 'graceMs'],
  windowedCount: ['store', 'retentionMs'],
  windowedAggregate: [...aggregate, 'retentionMs'],
  sessionAggregate: [...aggregate, 'retentionMs', 'merge'],
} as const satisfies Record<string, readonly string[]>

export type OptionSet = keyof typeof optionNames

/** Where an option belongs that is often given to a neighbouring call, or that Kafka Streams names otherwise. */
const hints: Readonly<Record<string, string>> = {
  emit: 'emit is an option of windowedBy',
  retentionMs:
    'retentionMs is an option of windowed aggregations, and other rows expire with ttlMs',
  ttlMs:
    'ttlMs is an option of table, toTable, count and the other unwindowed aggregations of a stream',
  timestampExtractor: 'use timestamp',
  timeZone:
    'a window has a fixed size, but local days last 23 to 25 hours: include the local date in the key instead',
}

/** Throws unless `options` is absent, or an object with only the options of the set. */
export function checkOptions(operator: string, options: unknown, set: OptionSet): void {
  checkNames(operator, options, ['name', ...optionNames[set]])
}

export function checkNames(operator: string, options: unknown, names: readonly string[]): void {
  if (options === undefined) return
  const takes = names.length === 0 ? 'none' : names.join(', ')
  if (typeof options !== 'object' || options === null)
    throw new TopologyError(`the options of ${operator} must be an object. It takes ${takes}`)
  const [unknown] =
    Object.entries(options).find(([name, value]) => value !== undefined && !names.includes(name)) ??
    []
  if (unknown === undefined) return
  const near = nearestWord(unknown, names)
  const guess = near === undefined ? undefined : `did you mean ${near}?`
  const hint = Object.hasOwn(hints, unknown) ? hints[unknown] : guess
  throw new TopologyError(
    `${operator} has no option ${unknown}${hint === undefined ? '' : ` (${hint})`}. It takes ${takes}`,
  )
}
