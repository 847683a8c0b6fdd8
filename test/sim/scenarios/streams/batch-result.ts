/**
 * The oracle of the `streams` scenario. It recomputes a topology's results from its entire input with the test driver,
 * and compares them with the results that the application wrote under faults.
 *
 * With exactly-once, the two must be equal. With at-least-once, a record may have been reprocessed after a crash, so
 * duplicate names within a result are ignored. Results may also be emitted twice, so only the last one for each window
 * and key is compared. Sliding and session windows need further rules (`repeated-windows.ts`).
 */
import { TopologyTestDriver } from '../../../../src/features/streams/client/test-driver.ts'
import {
  endKeyPrefix,
  lefts,
  type OperatorPlan,
  type ResultTopic,
  resultTopics,
  rights,
  topologyOf,
} from './planned-topology.ts'
import { repeatedDifference } from './repeated-windows.ts'
import { type InputRecords, type TextRecord, type Results } from './results.ts'

/** Computes the expected results for this input, in the form that `differenceOf` compares. */
export function batchResults(
  plan: OperatorPlan,
  input: { readonly lefts: InputRecords; readonly rights: InputRecords },
): Results {
  const results = new Map<ResultTopic, Map<string, string[]>>()
  const readsRights = plan.results.includes('pairs') || plan.results.includes('newest')
  const run = (partitions: Iterable<number>, names: readonly ResultTopic[]): void => {
    const driver = new TopologyTestDriver(topologyOf(plan), { time: 'stream-time' })
    for (const partition of partitions) {
      for (const record of input.lefts.get(partition) ?? []) driver.pipe(lefts, record)
      if (!readsRights) continue
      for (const record of input.rights.get(partition) ?? []) driver.pipe(rights, record)
    }
    for (const name of names)
      for (const { key = '', value = '' } of driver.read(resultTopics[name]))
        addResult(results, name, { key, value })
  }
  // One driver per partition, because each task has its own stream time.
  const taskLocal = plan.results.filter((name) => name !== 'digits' && name !== 'spans')
  for (const partition of input.lefts.keys()) run([partition], taskLocal)
  if (plan.results.includes('digits')) run(input.lefts.keys(), ['digits'])
  if (plan.results.includes('spans')) results.set('spans', spansOf(plan, input.lefts))
  return results
}

/** Computes `spans` without the library: a record counts unless its own partition had already closed its window. */
function spansOf({ sizeMs, graceMs }: OperatorPlan, input: InputRecords): Map<string, string[]> {
  const spans = new Map<string, string[]>()
  for (const records of input.values()) {
    let newestMs = -1
    for (const { key, value, timestampMs } of records) {
      newestMs = Math.max(newestMs, timestampMs)
      const startMs = timestampMs - (timestampMs % sizeMs)
      if (key.startsWith(endKeyPrefix) || startMs + sizeMs + graceMs <= newestMs) continue
      const span = `${value.slice(-1)} ${startMs}`
      spans.set(span, [`${spans.get(span)?.[0] ?? ''}${value} `])
    }
  }
  return spans
}

/** Adds one output record to the results. */
export function addResult(
  results: Map<ResultTopic, Map<string, string[]>>,
  name: ResultTopic,
  { key, value }: Pick<TextRecord, 'key' | 'value'>,
): void {
  const byKey = results.getOrInsertComputed(name, () => new Map())
  byKey.getOrInsert(key, []).push(value)
}

/** Describes the first result that differs from the batch result. Returns undefined if all are equal. */
export function differenceOf(
  found: Results,
  batch: Results,
  options: {
    readonly isExactlyOnce: boolean
    readonly operators: OperatorPlan
    readonly lefts: InputRecords
  },
): string | undefined {
  const { window, results } = options.operators
  for (const name of results) {
    if (
      name === 'windows' &&
      !options.isExactlyOnce &&
      (window === 'sliding' || window === 'session')
    ) {
      const difference = repeatedDifference(found, batch, options)
      if (difference !== undefined) return difference
      continue
    }
    const normalize = normalizers[name][options.isExactlyOnce ? 'exact' : 'repeated']
    const [actualByKey, expectedByKey] = [found.get(name), batch.get(name)]
    for (const key of new Set([...(actualByKey?.keys() ?? []), ...(expectedByKey?.keys() ?? [])])) {
      const [written, expected] = [
        normalize(actualByKey?.get(key) ?? []),
        normalize(expectedByKey?.get(key) ?? []),
      ]
      if (written === expected) continue
      return `${name} for '${key}' is ${display(written)}, expected ${display(expected)}`
    }
  }
  return undefined
}

/** Normalizes one key's results to a string that is equal for equivalent results. */
type Normalizer = (values: readonly string[]) => string

const inOrder: Normalizer = (values) => values.join(' | ')
const last: Normalizer = (values) => values.at(-1) ?? ''
const lastOnce: Normalizer = (values) => [...new Set(last(values).split(' '))].join(' ')
const lastSorted: Normalizer = (values) => last(values).split(' ').sort().join(' ')
const lastSortedOnce: Normalizer = (values) =>
  [...new Set(last(values).split(' '))].sort().join(' ')
const sorted: Normalizer = (values) => values.toSorted().join(' ')
const sortedOnce: Normalizer = (values) => [...new Set(values)].sort().join(' ')

/**
 * Where records from several tasks or topics meet, their order is nondeterministic. So is which side of `newest` is
 * updated first.
 */
const normalizers: Readonly<
  Record<ResultTopic, { readonly exact: Normalizer; readonly repeated: Normalizer }>
> = {
  windows: { exact: inOrder, repeated: lastOnce },
  digits: { exact: lastSorted, repeated: lastSortedOnce },
  spans: { exact: lastSorted, repeated: lastSortedOnce },
  pairs: { exact: sorted, repeated: sortedOnce },
  newest: { exact: last, repeated: last },
}

function display(text: string): string {
  return text === '' ? 'nothing' : text
}
