/**
 * A bounded table frees its entries, however they end, and a table that users share keeps serving the others when one
 * of them fills it. Every count limit in the source needs a row here, or an entry in `other-limits.ts`.
 */
import { describe, expect, test } from 'vitest'
import { present } from '../../src/base/assert.ts'
import { confirmationCapacities } from './confirmations.ts'
import { countLimits } from './count-limits.ts'
import { groupCapacities } from './groups.ts'
import { otherLimits } from './other-limits.ts'
import { queueCapacities } from './queues.ts'
import { requestCapacities } from './requests.ts'
import { sessionCapacities } from './sessions.ts'

const limits = countLimits()
const rows = [
  ...sessionCapacities,
  ...requestCapacities,
  ...queueCapacities,
  ...groupCapacities,
  ...confirmationCapacities,
]

test('every count limit has a row, or a reason to have none', () => {
  const found = new Set(limits.map(({ id }) => id))
  const listed = new Set([
    ...rows.flatMap((row) => row.limits),
    ...Object.values(otherLimits).flat(),
  ])
  expect(
    [...found].filter((id) => !listed.has(id)),
    'add these to test/capacity',
  ).toEqual([])
  expect(
    [...listed].filter((id) => !found.has(id)),
    'remove these from test/capacity',
  ).toEqual([])
})

describe.each(rows.map((row) => [row.title, row] as const))('%s', (_, row) => {
  const countMax = row.count ?? limits.find(({ id }) => id === row.limits[0])?.value ?? NaN

  test.each(row.ends)(
    'ten times the capacity can be used and released by %s',
    async (end) => {
      await row.run(countMax, async (table) => {
        for (let round = 1; round <= 10; round++) {
          expect(await table.add(countMax + 1, 'ann'), `round ${round}`).toBe(countMax)
          await present(table.end[end], end)()
        }
      })
    },
    120_000,
  )

  if (row.isFair === true)
    test('one user cannot fill the table for the others', async () => {
      await row.run(countMax, async ({ add, heldBy }) => {
        expect(await add(2, 'bob')).toBe(2)
        await add(2 * countMax, 'ann')
        expect(await add(2, 'carl')).toBe(2)
        if (heldBy !== undefined) expect(await heldBy('bob')).toBe(2)
      })
    })
})
