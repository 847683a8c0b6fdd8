/** Tests how the `streams` oracle checks sliding and session windows when records are reprocessed. */
import { expect, test } from 'vitest'
import { seededRandom } from '../../../../src/base/random.ts'
import { TopologyTestDriver } from '../../../../src/features/streams/client/test-driver.ts'
import {
  addResult,
  batchResults,
  differenceOf,
} from '../../../sim/scenarios/streams/batch-result.ts'
import { type TextRecord } from '../../../sim/scenarios/streams/results.ts'
import {
  lefts,
  type OperatorPlan,
  type ResultTopic,
  resultTopics,
  topologyOf,
} from '../../../sim/scenarios/streams/planned-topology.ts'

const sliding: OperatorPlan = {
  window: 'sliding',
  emit: 'changes',
  sizeMs: 10,
  graceMs: 2,
  results: ['windows'],
}
const session: OperatorPlan = { ...sliding, window: 'session' }

const other = { key: 'b', value: 'other', timestampMs: 30 }
const late = { key: 'a', value: 'late', timestampMs: 17 }
const next = { key: 'a', value: 'next', timestampMs: 26 }

/** Compares the results of processing `processed` with a batch over `input`. Returns undefined if they agree. */
function difference(
  operators: OperatorPlan,
  input: readonly TextRecord[],
  processed: readonly TextRecord[],
): string | undefined {
  const driver = new TopologyTestDriver(topologyOf(operators))
  for (const record of processed) driver.pipe(lefts, record)
  const written = driver.read(resultTopics.windows)
  return checkResults(
    operators,
    input,
    written.map(({ key = '', value = '' }) => [key, value]),
  )
}

function checkResults(
  operators: OperatorPlan,
  input: readonly TextRecord[],
  written: readonly (readonly [window: string, names: string])[],
): string | undefined {
  const results = new Map<ResultTopic, Map<string, string[]>>()
  for (const [key, value] of written) addResult(results, 'windows', { key, value })
  const topics = { lefts: new Map([[0, input]]), rights: new Map() }
  const options = { isExactlyOnce: false, operators, lefts: topics.lefts }
  return differenceOf(results, batchResults(operators, topics), options)
}

test('a reprocessed late record may join a sliding window that was created after it', () => {
  const input = [other, { ...late, timestampMs: 22 }, { ...next, timestampMs: 31 }]
  expect(difference(sliding, input, [...input, ...input])).toBeUndefined()
})

test("a reprocessed late record may extend a session, which replaces the batch's session", () => {
  const input = [other, late, next]
  expect(difference(session, input, [...input, ...input])).toBeUndefined()
  const [otherResult, longer] = [['b 30 30', 'other '] as const, ['a 17 26', 'next late '] as const]
  expect(checkResults(session, input, [otherResult, ['a 26 26', 'next '], longer])).toBe(
    "window 'a 26 26' still exists, but was merged into 'a 17 26'",
  )
})

test('an on-time record may neither create a window that the batch lacks nor be missing', () => {
  const input = [other, next]
  const otherResult = ['b 30 30', 'other '] as const
  expect(checkResults(session, input, [otherResult, ['a 20 26', 'next ']])).toBe(
    "window 'a 20 26' is next, expected nothing",
  )
  expect(checkResults(session, input, [otherResult])).toBe(
    "window 'a 26 26' is nothing, expected next",
  )
})

test('any reprocessing passes the check, and a lost record fails it', () => {
  const random = seededRandom('repeated windows')
  for (let round = 0; round < 12; round++) {
    const { input, processed } = crashes(random.fork(String(round)))
    const shape = { sizeMs: 5 + random.below(30), graceMs: random.below(15) }
    for (const operators of [sliding, session].map((plan) => ({ ...plan, ...shape }))) {
      expect(difference(operators, input, processed), `round ${round}`).toBeUndefined()
      const newest = input.reduce((one, two) => (two.timestampMs > one.timestampMs ? two : one))
      const rest = processed.filter((record) => record !== newest)
      expect(difference(operators, input, rest), `round ${round}`).toContain(newest.value)
    }
  }
})

/** Returns out-of-order records, and the sequence in which an application that sometimes crashes processes them. */
function crashes(random: ReturnType<typeof seededRandom>): {
  readonly input: readonly TextRecord[]
  readonly processed: readonly TextRecord[]
} {
  let nowMs = 1000
  const input = Array.from({ length: 40 }, (_, index) => {
    nowMs += random.below(10)
    const timestampMs = nowMs - random.below(random.chance(0.3) ? 60 : 3)
    return { key: `k${random.below(2)}`, value: `l${index}`, timestampMs }
  })
  const processed: TextRecord[] = []
  let committed = 0
  for (let end = random.below(20); end < input.length; end += 1 + random.below(15)) {
    processed.push(...input.slice(committed, end))
    if (random.chance(0.5)) committed = end
  }
  return { input, processed: [...processed, ...input.slice(committed)] }
}
