/** Tests which groups a check for expired offsets visits. */
import { expect, test } from 'vitest'
import { SubscriptionResolver } from '../../../../src/log/coordinators/core/group/subscription-resolver.ts'
import { emptyImage } from '../../../../src/cluster/metadata/core/image/empty.ts'
import { OffsetExpiryTracker } from '../../../../src/log/coordinators/offset-expiry-tracker.ts'

const topics = new SubscriptionResolver(emptyImage)
const all = ['a', 'b', 'c']

/** Returns a tracker after its first check. Its groups are due after 10, 20 and 30 s of wall-clock time. */
async function startTracker() {
  const dueAtMs = new Map(all.map((groupId, index) => [groupId, (index + 1) * 10_000]))
  const tracker = new OffsetExpiryTracker(() => dueAtMs.keys(), { offsetsRetentionMs: 100_000 })
  const visitedAt = async (nowMs: number, { wallMs = nowMs, fails = false } = {}) => {
    const visited: string[] = []
    await tracker.check({ nowMs, wallMs }, topics, async (groupId) => {
      await Promise.resolve()
      visited.push(groupId)
      if (fails) return 'failed'
      if ((dueAtMs.get(groupId) ?? 0) <= wallMs) dueAtMs.delete(groupId)
      return (dueAtMs.get(groupId) ?? Infinity) - wallMs
    })
    return visited.toSorted()
  }
  expect(await visitedAt(0)).toEqual(all)
  return { tracker, dueAtMs, visitedAt }
}

test('a check visits only the groups that are due or have changed', async () => {
  const { tracker, dueAtMs, visitedAt } = await startTracker()
  expect(await visitedAt(9999)).toEqual([])
  expect(await visitedAt(10_000)).toEqual(['a'])
  dueAtMs.set('b', 40_000).set('c', 15_000)
  tracker.markChanged('b')
  tracker.markChanged('c')
  expect(await visitedAt(11_000)).toEqual(['b', 'c'])
  expect(await visitedAt(15_000)).toEqual(['c'])
  await visitedAt(20_000)
  expect(await visitedAt(39_999)).toEqual([])
  expect(await visitedAt(40_000)).toEqual(['b'])
})

test('the groups of a failed check are visited by the next one', async () => {
  const { visitedAt } = await startTracker()
  expect(await visitedAt(20_000, { fails: true })).toEqual(['a'])
  expect(await visitedAt(21_000)).toEqual(['a', 'b'])
})

test('a forward clock jump causes one visit of all groups', async () => {
  const { visitedAt } = await startTracker()
  expect(await visitedAt(1000, { wallMs: 16_000 })).toEqual(all)
  expect(await visitedAt(2000, { wallMs: 17_000 })).toEqual([])
  expect(await visitedAt(5000, { wallMs: 20_000 })).toEqual(['b'])
})
