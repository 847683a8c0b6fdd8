/** Tests that a change of a scheduled record is replicated before it is acknowledged. */
import { expect, test } from 'vitest'
import { onSchedule } from './schedule-fixture.ts'

test('a cancellation is not acknowledged while the leader cannot reach its followers', async () => {
  await onSchedule(3, async ({ cluster, client, producer, leaderOf, sleep, values }) => {
    const { scheduleId } = await producer.send('jobs', { value: 'x', delayMs: 5000 })
    await sleep(200)
    const leader = await leaderOf(client, '__scheduled', 0)
    for (const { host } of cluster.nodes)
      if (host !== leader.host) cluster.network.links.cut(leader.host, host)
    const cancelling = client.admin.scheduled.cancel(scheduleId)
    expect(await Promise.race([cancelling, sleep(300).then(() => 'pending')])).toBe('pending')
    cluster.network.links.healAll()
    expect(await cancelling).toBe(true)
    await sleep(6000)
    expect(values()).toEqual([])
  })
})
