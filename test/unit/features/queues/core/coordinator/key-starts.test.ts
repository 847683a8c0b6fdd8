/** The share coordinator's records of the recent starts of each key. */
import { expect, test } from 'vitest'
import {
  KeyRates,
  keyStartsBytesMax,
  KeyStartsTable,
} from '../../../../../../src/features/queues/core/coordinator/key-starts.ts'
import { shareStateCodec } from '../../../../../../src/features/queues/core/coordinator/share-state-machine.ts'

const at = (nowMs: number) => ({ nowMs, wallMs: 1e12 + nowMs })
const once = (intervalMs: number) => ({ intervalMs, starts: [{ ageMs: 0, count: 1 }] })

test('a full group leaves memory to others, and gets all of it back once its keys are idle', () => {
  const [table, rates] = [new KeyStartsTable(), new KeyRates()]
  for (let hash = 0; !table.isFull('big'); hash++)
    table.replay(rates.recordOf({ table, groupId: 'big', now: at(0) }, hash, once(1000)))
  expect(table.groups.get('big')?.keys.size).toBeGreaterThan(100_000)
  expect([table.bytes / keyStartsBytesMax < 0.51, table.isFull('small')]).toEqual([true, false])
  expect(rates.planSweep(table, at(1000))).toEqual([])
  for (let records; (records = rates.planSweep(table, at(1001))).length > 0;)
    for (const record of records) table.replay(record)
  expect([table.bytes, table.groups.size]).toEqual([0, 0])
})

test.each([
  { intervalMs: 1000, sinceWriteMs: 5000, countedForMs: 1000 },
  { intervalMs: 3_600_000, sinceWriteMs: 660_000, countedForMs: 3_000_000 },
])('a new coordinator counts a stored start too long, never too briefly: %o', (given) => {
  const { intervalMs, sinceWriteMs, countedForMs } = given
  const [table, rates] = [new KeyStartsTable(), new KeyRates()]
  const written = new KeyRates().recordOf(
    { table, groupId: 'g', now: at(0) },
    2 ** 47,
    once(intervalMs),
  )
  const { key, value } = shareStateCodec.encode(written)
  const read = shareStateCodec.decode({ key, value })
  expect(read).toEqual(written)
  table.replay(read as typeof written)
  const countAfter = (ms: number): number =>
    rates.startsOf({ table, groupId: 'g', now: at(sinceWriteMs + ms) }, 2 ** 47, intervalMs).length
  expect([0, countedForMs, countedForMs + 1].map(countAfter)).toEqual([1, 1, 0])
})
