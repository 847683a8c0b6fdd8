/** A session store searches only the time buckets that its rows list, so a missing one would split sessions. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import {
  bytesFromText,
  timeSortKey,
} from '../../../../src/features/streams/core/topology/stores/sort-key.ts'
import { levelStores } from '../../../../src/host/leveldb/level-stores.ts'
import { DiskRows } from '../../../../src/features/streams/client/state/disk-rows.ts'

test('a store on disk lists each of its buckets, and no page or metadata row', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-rows-'))
  const database = await levelStores().open(directory, { create: true })
  onTestFinished(async () => {
    await database.close()
    rmSync(directory, { recursive: true })
  })
  const startsMs = [0, 1, 2, 500, 1_800_000_000_000]
  const keys = startsMs.flatMap((ms, at) =>
    Array.from(
      { length: at % 2 === 0 ? 100 : 1 },
      (_, count) => timeSortKey(ms) + 'k'.repeat(count),
    ),
  )
  const stored = [...keys, '\0', '\0\0', '\u0001a long page key'].map(
    (key) => `\u0001sessions\0${key}`,
  )
  await database.batch(
    [...stored, `\u0001totals\0${timeSortKey(7)}`].map((key) => ({
      type: 'put',
      key: bytesFromText(key),
      value: Uint8Array.of(1),
    })),
    { sync: false },
  )
  const rows = new DiskRows(database, 'sessions')
  await rows.loadBucketStarts()
  expect([...rows.bucketStartsMs()]).toEqual(startsMs)
})
