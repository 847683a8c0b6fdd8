import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { levelStores } from '../../../../../src/host/leveldb/level-stores.ts'
import { RangeReader } from '../../../../../src/log/storage/recovery/read-table.ts'
import { allRows } from '../../../../../src/log/storage/table/scan-rows.ts'

const keyOf = (number: number): Uint8Array => Uint8Array.of(number >> 8, number & 255)

test('a range reader returns the same rows as separate scans, and neighboring ranges share a scan', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'sluice-range-reader-'))
  const store = await levelStores().open(join(dir, 'table'), { create: true })
  onTestFinished(async () => {
    await store.close()
    await rm(dir, { recursive: true })
  })
  const keys = Array.from({ length: 600 }, (_, index) => keyOf(index * 2))
  await store.batch(
    keys.map((key) => ({ type: 'put', key, value: key })),
    { sync: false },
  )
  let scanCount = 0
  const scan = store.scan.bind(store)
  const counting = Object.assign(store, {
    scan: async (...given: Parameters<typeof scan>) => {
      scanCount += 1
      return scan(...given)
    },
  })
  const reader = new RangeReader(counting, { from: keyOf(0), to: keyOf(1100) })
  const check = async (from: number, length: number): Promise<void> => {
    const range = { from: keyOf(from), to: keyOf(from + length) }
    expect(await reader.rows(range)).toEqual(await allRows(store, range))
  }
  for (let from = 0; from < 1100; from += 5) await check(from, 5)
  expect(scanCount).toBe(5)
  // Lengths around one page, in descending key order.
  for (const from of [700, 301, 0])
    for (const length of [0, 1, 253, 254, 255, 256, 257, 400]) await check(from, length)
})
