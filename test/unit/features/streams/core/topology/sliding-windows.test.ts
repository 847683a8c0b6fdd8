/** Sliding windows hold the records within their bounds, also where Kafka Streams does not. */
import { expect, test } from 'vitest'
import { StreamsBuilder } from '../../../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../../../../src/features/streams/core/topology/builder/windows.ts'
import { TopologyTestDriver } from '../../../../../../src/features/streams/client/test-driver.ts'
import { textTopic } from '../../../../../property/streams/query-topology.ts'

const dayMs = 86_400_000

/** The store `all` has the times in each window, and `windows` the number of windows. */
function driverAfter(
  differenceMs: number,
  records: readonly (readonly [key: string, timestampMs: number])[],
): TopologyTestDriver {
  const builder = new StreamsBuilder()
  builder
    .stream(textTopic('in'))
    .groupByKey()
    .windowedBy(windows.sliding({ differenceMs, graceMs: 0 }))
    .reduce((all, value) => `${all} ${value}`, { store: 'all' })
    .groupBy((all) => ['total', all])
    .count({ store: 'windows' })
  const driver = new TopologyTestDriver(builder.build())
  for (const [key, timestampMs] of records)
    driver.pipe(textTopic('in'), { key, value: `${timestampMs}`, timestampMs })
  return driver
}

test('a sliding window of a week has the records of six days ago', () => {
  const driver = driverAfter(7 * dayMs, [
    ['a', 10 * dayMs],
    ['b', 14 * dayMs],
    ['b', 15 * dayMs],
    ['a', 16 * dayMs],
  ])
  expect(driver.store('all').get('a', 9 * dayMs)).toBe(`${10 * dayMs} ${16 * dayMs}`)
})

test('a late record is in no sliding window that starts after it', () => {
  const driver = driverAfter(
    10,
    [100, 108, 102, 109, 113].map((ms) => [ms === 108 ? 'b' : 'a', ms]),
  )
  expect(driver.store('all').get('a', 103)).toBe('109 113')
})

test('a new sliding window retracts nothing from a later aggregate', () => {
  const driver = driverAfter(10, [
    ['a', 20],
    ['a', 25],
  ])
  expect(driver.store('windows').get('total')).toBe(3)
})
