/**
 * The oracle of the `streams` scenario. It recomputes a topology's results from its entire input with the test driver,
 * and compares them with the results that the application wrote under faults.
 *
 * With exactly-once, the two must be equal. With at-least-once, a record may have been reprocessed after a crash, so
 * duplicate names within a result are ignored. Results may also be emitted twice, so only the last one for each window
 * and key is compared. Sliding and session windows need further rules (`repeated-windows.ts`).
 */
import { TopologyTestDriver } from '../../core/topology/test-driver.ts'
import {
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
    const driver = new TopologyTestDriver(topologyOf(plan))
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
  const ofOneTask = plan.results.filter((name) => name !== 'digits')
  for (const partition of input.lefts.keys()) run([partition], ofOneTask)
  if (plan.results.includes('digits')) run(input.lefts.keys(), ['digits'])
  return results
}

/** Adds one output record to the results. */
export function addResult(
  results: Map<ResultTopic, Map<string, string[]>>,
  name: ResultTopic,
  { key, value }: Pick<TextRecord, 'key' | 'value'>,
): void {
  const byKey = results.get(name) ?? new Map<string, string[]>()
  results.set(name, byKey)
  const values = byKey.get(key)
  if (values === undefined) byKey.set(key, [value])
  else values.push(value)
}

/** Describes the first result that differs from the batch result. Returns undefined if all are equal. */
export function differenceOf(
  found: Results,
  batch: Results,
  how: {
    readonly isExact: boolean
    readonly operators: OperatorPlan
    readonly lefts: InputRecords
  },
): string | undefined {
  const { window, results } = how.operators
  for (const name of results) {
    if (name === 'windows' && !how.isExact && (window === 'sliding' || window === 'session')) {
      const difference = repeatedDifference(found, batch, how)
      if (difference !== undefined) return difference
      continue
    }
    const form = forms[name][how.isExact ? 'exact' : 'repeated']
    const [mine, other] = [found.get(name), batch.get(name)]
    for (const key of new Set([...(mine?.keys() ?? []), ...(other?.keys() ?? [])])) {
      const [written, expected] = [form(mine?.get(key) ?? []), form(other?.get(key) ?? [])]
      if (written === expected) continue
      return `${name} for '${key}' is ${shown(written)}, expected ${shown(expected)}`
    }
  }
  return undefined
}

/** Normalizes one key's results to a string that is equal for equivalent results. */
type ResultForm = (values: readonly string[]) => string

const inOrder: ResultForm = (values) => values.join(' | ')
const last: ResultForm = (values) => values.at(-1) ?? ''
const lastOnce: ResultForm = (values) => [...new Set(last(values).split(' '))].join(' ')
const lastSorted: ResultForm = (values) => last(values).split(' ').sort().join(' ')
const lastSortedOnce: ResultForm = (values) =>
  [...new Set(last(values).split(' '))].sort().join(' ')
const sorted: ResultForm = (values) => values.toSorted().join(' ')
const sortedOnce: ResultForm = (values) => [...new Set(values)].sort().join(' ')

/**
 * Where records from several tasks or topics meet, their order is nondeterministic. So is which side of `newest` is
 * updated first.
 */
const forms: Readonly<
  Record<ResultTopic, { readonly exact: ResultForm; readonly repeated: ResultForm }>
> = {
  windows: { exact: inOrder, repeated: lastOnce },
  digits: { exact: lastSorted, repeated: lastSortedOnce },
  pairs: { exact: sorted, repeated: sortedOnce },
  newest: { exact: last, repeated: last },
}

function shown(text: string): string {
  return text === '' ? 'nothing' : text
}
