/** The search for sessions reads up to the newest one, which may be far ahead. */
import { expect, test } from 'vitest'
import { MemoryRows } from '../../../../../../src/features/streams/core/topology/stores/rows.ts'
import { TimeRows } from '../../../../../../src/features/streams/core/topology/stores/time-rows.ts'
import { serde } from '../../../../../../src/client/serde.ts'

test('a range finds restored and new entries without reading the empty buckets between them', () => {
  const rows = new MemoryRows()
  let keyCount = 0
  const serialize = (text: string) => {
    keyCount++
    return serde.string.serialize(text)
  }
  const config = {
    key: { ...serde.string, serialize },
    value: serde.string,
    bucketMs: 10,
    movesEntries: true,
  }
  const openWith = (timesMs: readonly number[]) => {
    const store = new TimeRows({ rows, rowsMax: 0 }, config)
    for (const timeMs of timesMs) store.put('k', { timeMs, secondaryMs: 0, value: '' })
    store.flush()
    return store
  }
  openWith([15, 45, 90_000])
  const store = openWith([100_000, 25, 500, 501, 50])
  keyCount = 0
  expect(store.range('k', 0, store.lastMs).map(({ timeMs }) => timeMs)).toEqual([
    15, 25, 45, 50, 500, 501, 90_000, 100_000,
  ])
  expect(keyCount).toBe(8)
})
