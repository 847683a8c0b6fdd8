/**
 * Tests promotions with groups whose positions are unknown. The source lists all groups only to a user who may describe the cluster, and
 * returns a shorter list without an error to other users.
 */
import { expect, test } from 'vitest'
import { promotionLines } from '../../../../src/features/mirrors/cli/mirror.ts'
import { withKafkaSource } from './mirror-fixture.ts'

test.each([
  { mirror: { copiesAcls: true }, isClusterDenied: true, isReported: true },
  { mirror: { copiesAcls: false }, isClusterDenied: true, isReported: true },
  { mirror: { copiesAcls: false, groups: '' }, isClusterDenied: true, isReported: false },
  { mirror: { copiesAcls: false }, isClusterDenied: false, isReported: false },
])(
  'a promotion reports that groups may be hidden: $isReported ($mirror, cluster denied: $isClusterDenied)',
  async ({ mirror, isClusterDenied, isReported }) => {
    await withKafkaSource(1, async (fixture) => {
      const { kafka } = fixture
      fixture.fill(fixture.log(), 3)
      kafka.commit('billing', 'orders-0', 2)
      kafka.isClusterDenied = isClusterDenied
      if (isClusterDenied) kafka.unlistedGroups.set('billing', 'denied')
      await fixture.start(mirror)
      if (isReported) await expect(fixture.mirrors.promote()).rejects.toThrow(/hides the groups/)
      const { differences } = await fixture.mirrors.promote({ force: isReported })
      const hidden = { kind: 'unchecked', message: expect.stringContaining('groups') as unknown }
      expect(differences).toEqual(isReported ? expect.arrayContaining([hidden]) : [])
    })
  },
)

test('a source with a share group is promoted only by force', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { kafka, mirrors } = fixture
    fixture.fill(fixture.log(), 3)
    kafka.shareGroups.add('workers')
    kafka.groups.set('workers', new Map())
    await fixture.start()
    await expect(mirrors.promote()).rejects.toThrow(/Nothing was promoted.*workers.*--force/)
    expect((await mirrors.describe()).topics).toMatchObject([{ phase: 'copying' }])
    const promoted = await mirrors.promote({ force: true })
    expect(promoted.differences).toMatchObject([{ kind: 'share-group' }])
    expect(promotionLines(promoted, true).isComplete).toBe(true)
    expect(promotionLines(await mirrors.promote()).isComplete).toBe(false)
  })
})
