/**
 * Tests the warning about hidden groups. The source lists all groups only to a user who may describe the cluster, and
 * returns a shorter list without an error to other users.
 */
import { expect, test } from 'vitest'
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
      const { differences } = await fixture.mirrors.promote()
      const hidden = { kind: 'unchecked', message: expect.stringContaining('groups') as unknown }
      expect(differences).toEqual(isReported ? expect.arrayContaining([hidden]) : [])
    })
  },
)
