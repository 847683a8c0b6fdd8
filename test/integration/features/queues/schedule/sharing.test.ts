/** Tests that one principal can neither use up what schedules share nor bypass its produce quota with them. */
import { expect, test, vi } from 'vitest'
import { SenderCounts } from '../../../../../src/features/queues/core/schedule/schedule.ts'
import { acl, onSchedule, secured } from './schedule-fixture.ts'
import { sample } from '../../../../sample.ts'

const daily = { everyMs: 86_400_000, value: 'x' }
const writers = [acl('ann', 'write', 'jobs'), acl('bob', 'write', 'jobs')]

test('one principal gets half of the schedule slots, and a removal frees a slot', async () => {
  await onSchedule(
    1,
    async ({ client, newClient }) => {
      await client.admin.acls.add(writers)
      await using ann = newClient({ clientId: 'User:ann' })
      await using bob = newClient({ clientId: 'User:bob' })
      const { schedules } = ann.admin
      await schedules.upsert('jobs', '0', daily)
      const results = await Promise.allSettled(
        Array.from({ length: 2502 }, async (_, name) =>
          schedules.upsert('jobs', String(name), daily),
        ),
      )
      expect(results.filter(({ status }) => status === 'rejected')).toMatchObject(
        [1, 2].map(() => ({ reason: { code: 'POLICY_VIOLATION' } })),
      )
      for (let cycle = 0; cycle < 20; cycle++) {
        expect(await schedules.remove('jobs', '0')).toBe(true)
        expect(await schedules.upsert('jobs', '0', daily)).toMatchObject({ outcome: 'created' })
      }
      expect(await bob.admin.schedules.upsert('jobs', 'b', daily)).toMatchObject({
        outcome: 'created',
      })
      expect(await schedules.upsert('jobs', '0', { ...daily, value: 'y' })).toMatchObject({
        outcome: 'updated',
      })
      expect(await client.admin.schedules.list()).toHaveLength(2501)
    },
    secured,
  )
})

test('occurrences are limited by their owner’s produce quota, take turns, and do not delay other owners', async () => {
  await onSchedule(
    1,
    async ({ client: { admin }, newClient, sleep, values }) => {
      await admin.acls.add(writers)
      await admin.quotas.set({ user: 'ann' }, { producer_byte_rate: 1000 })
      await using ann = newClient({ clientId: 'User:ann' })
      await using bob = newClient({ clientId: 'User:bob' })
      for (const name of 'abcd')
        await ann.admin.schedules.upsert('jobs', name, { everyMs: 1000, value: name.repeat(4000) })
      await bob.admin.schedules.upsert('jobs', 'bob', { everyMs: 1000, value: 'z' })
      await sleep(100_500)
      const counts = ['a', 'b', 'c', 'd', 'z'].map(
        (name) => values().filter((value) => value.startsWith(name)).length,
      )
      // 100 kB of quota pays for 24 records.
      for (const count of counts.slice(0, 4)) expect([6, 7]).toContain(count)
      expect(counts[4]).toBe(100)
      const problems = (await admin.schedules.list()).map(({ problem }) =>
        problem?.includes('producer_byte_rate'),
      )
      expect(problems).toEqual([true, true, undefined, true, true])
    },
    secured,
  )
})

test('scheduled records count toward their sender’s produce quota', async () => {
  await onSchedule(
    1,
    async ({ client: { admin }, newClient, nowMs }) => {
      await admin.acls.add(writers)
      await admin.quotas.set({ user: 'ann' }, { producer_byte_rate: 10_000 })
      await using ann = newClient({ clientId: 'User:ann' })
      const producer = ann.producer({ compression: 'none' })
      const startMs = nowMs()
      for (let count = 0; count < 10; count++)
        await producer.send('jobs', { value: 'x'.repeat(10_000), delayMs: 86_400_000 })
      expect(nowMs() - startMs).toBeGreaterThan(8000)
    },
    secured,
  )
})

test('a schedule that catches up on a long outage does not starve the others', async () => {
  await onSchedule(1, async ({ client: { admin }, setClocks, until, values }) => {
    const greedy = { everyMs: 1000, catchUpMs: 86_400_000, key: 'k', value: 'greedy' }
    await admin.schedules.upsert('jobs', 'greedy', greedy)
    await admin.schedules.upsert('jobs', 'other', { everyMs: 1_000_000, key: 'k', value: 'other' })
    setClocks(1_000_000)
    await until(() => values().includes('other'))
    expect(values().indexOf('other')).toBeLessThan(500)
  })
})

test.each(sample(['this release', 'a release that does not count senders']))(
  'one principal gets half of the pending records, also with an index of %s',
  async (writer) => {
    await onSchedule(
      1,
      async ({ cluster, client, newClient, sleep }) => {
        await client.admin.acls.add(writers)
        await using ann = newClient({ clientId: 'User:ann' })
        await using bob = newClient({ clientId: 'User:bob' })
        const accepted = async (sender: typeof ann): Promise<number> => {
          const producer = sender.producer()
          for (let count = 0; ; count++) {
            await sleep(50)
            const error = await producer.send('jobs', { value: 'x', delayMs: 60_000 }).then(
              () => undefined,
              (cause: unknown) => cause,
            )
            if (error === undefined) continue
            expect(error).toMatchObject({ code: 'POLICY_VIOLATION' })
            return count
          }
        }
        const saving = vi.spyOn(SenderCounts.prototype, 'save')
        if (writer !== 'this release') saving.mockReturnValue()
        expect(await accepted(ann)).toBe(4)
        saving.mockRestore()
        for (const node of cluster.nodes) {
          cluster.stop(node, 'kill')
          cluster.start(node)
        }
        expect([await accepted(ann), await accepted(bob)]).toEqual([0, 2])
        await ann.admin.schedules.upsert('jobs', 'a', daily)
        await expect(ann.admin.schedules.runNow('jobs', 'a')).rejects.toThrow('its share')
        await ann.admin.schedules.remove('jobs', 'a')
        for (let round = 0; round < 3; round++) {
          await sleep(70_000)
          expect(await accepted(ann)).toBe(4)
        }
      },
      { ...secured, 'scheduled.pending.max.records': '8' },
    )
  },
)
