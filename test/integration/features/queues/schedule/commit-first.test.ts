/** Tests that a cancellation is acknowledged only if it is final. */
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

test('a record cannot be cancelled while its delivery is in flight', async () => {
  await onSchedule(3, async ({ cluster, client, producer, leaderOf, sleep }) => {
    await producer.send('jobs', { value: 'creates the topic', delayMs: 3_600_000 })
    const leader = await leaderOf(client, '__scheduled', 0)
    const [target] = cluster.nodes.filter((node) => node !== leader)
    if (target === undefined) throw new Error('no other node')
    await client.admin.createTopic('slow', { assignments: [[target.planned.id]] })
    const { scheduleId } = await producer.send('slow', { value: 'x', delayMs: 2000 })
    await sleep(500)
    // The delivery then stays in flight for at least 1 s.
    target.machine.disk.extraLatencyMs = () => 1000
    await sleep(2000)
    expect(await client.admin.scheduled.cancel(scheduleId)).toBe(false)
    await sleep(10_000)
    expect(await client.admin.listOffsets('slow', { type: 'latest' })).toMatchObject([
      { offset: 1 },
    ])
  })
})
