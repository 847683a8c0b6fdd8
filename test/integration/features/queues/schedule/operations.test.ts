/** Tests the operational side of scheduled delivery: metrics, index recovery, a lost response and cluster growth. */
import { expect, test } from 'vitest'
import { TransportFault } from '../../../../../src/ports/fault.ts'
import { onCluster } from '../../../client/cluster-fixture.ts'
import { interceptedClient, startCluster } from '../../../client/start-cluster.ts'
import { onSchedule } from './schedule-fixture.ts'

const hourMs = 3_600_000

test('metrics report the waiting and dead records of each topic', async () => {
  await onSchedule(1, async ({ client, producer, cluster, sleep }) => {
    await client.admin.createTopic('gone')
    await producer.send('gone', { value: 'x', delayMs: 500 })
    await producer.send('jobs', { value: 'x', delayMs: hourMs })
    await client.admin.deleteTopic('gone')
    await sleep(1000)
    const metrics = cluster.nodes.flatMap(
      (node) => cluster.partsOf(node)?.broker()?.serviceMetrics() ?? [],
    )
    const lines = metrics.flatMap(({ name, samples }) =>
      samples
        .filter(({ value }) => value > 0)
        .map(({ labels, value }) => `${name} ${labels?.['topic'] ?? ''} ${value}`),
    )
    expect(lines).toEqual([
      'sluice_scheduled_waiting_records jobs 1',
      'sluice_scheduled_dead_letters gone 1',
    ])
  })
})

test('an index that lost one write but kept a later one is rebuilt', async () => {
  await onSchedule(1, async ({ producer, cluster, sleep, values }) => {
    await producer.send('jobs', { value: 'in the lost write', delayMs: 3000 })
    await sleep(100)
    const [node] = cluster.nodes
    if (node === undefined) throw new Error('no node')
    cluster.stop(node, 'kill')
    const store = await node.machine
      .start()
      .ports.stores.open('/data/scheduled/0', { create: false })
    const rows = await store.scan({ from: Uint8Array.of(0), to: Uint8Array.of(9) }, 100)
    const position = rows.find(({ key }) => key[0] === 4)?.value ?? new Uint8Array(0)
    const lost = rows
      .filter(({ key }) => key[0] !== 4)
      .map(({ key }) => ({ type: 'delete', key }) as const)
    const older = {
      type: 'put',
      key: Uint8Array.of(4, 0, 0, 0, 0, 0, 0, 0, 0),
      value: position,
    } as const
    await store.batch([...lost, older], { sync: true })
    node.machine.kill()
    cluster.start(node)
    await sleep(6000)
    expect(values()).toEqual(['in the lost write'])
  })
})

test('a cancellation whose response was lost reports an unknown outcome', async () => {
  await using cluster = await startCluster(1)
  let lossCount = 1
  await using client = interceptedClient(cluster, async (api, forward) => {
    const response = await forward()
    if (api === 'change-scheduled' && lossCount-- > 0)
      throw new TransportFault('disconnected', 'lost')
    return response
  })
  await client.admin.createTopic('jobs')
  const { scheduleId } = await client.producer().send('jobs', { value: 'x', delayMs: hourMs })
  await expect(client.admin.scheduled.cancel(scheduleId)).rejects.toMatchObject({
    outcome: 'unknown',
  })
  expect(await client.admin.scheduled.counts()).toEqual([])
})

test('a run whose response was lost is not repeated by the retry', async () => {
  await using cluster = await startCluster(1)
  let lossCount = 0
  await using client = interceptedClient(cluster, async (api, forward) => {
    const response = await forward()
    if (api === 'change-schedule' && lossCount-- > 0)
      throw new TransportFault('disconnected', 'lost')
    return response
  })
  await client.admin.createTopic('jobs', { partitions: 1 })
  await client.admin.schedules.upsert('jobs', 'hourly', { everyMs: hourMs, value: 'x' })
  lossCount = 1
  await client.admin.schedules.runNow('jobs', 'hourly')
  expect(lossCount).toBeLessThan(0)
  await cluster.advance(5000)
  expect(await client.admin.listOffsets('jobs', { type: 'latest' })).toMatchObject([{ offset: 1 }])
})

test('a record scheduled on a one-broker cluster survives that broker after the cluster has grown', async () => {
  const settings = { 'scheduled.topic.num.partitions': '1' }
  await onCluster(
    3,
    async ({ cluster, newClient, sleep, leaderOf }) => {
      const [first, ...others] = cluster.nodes.slice(0, 3)
      if (first === undefined) throw new Error('no node')
      await using client = newClient()
      const { admin } = client
      await admin.createTopic('jobs', { assignments: [[first.planned.id]] })
      for (const node of others) cluster.stop(node, 'kill')
      await sleep(5000)
      for (const node of others) await admin.unregisterBroker(node.planned.id)
      const { scheduleId } = await client.producer().send('jobs', { value: 'x', delayMs: hourMs })
      const isr = async (): Promise<unknown> =>
        (await admin.describeTopic('__scheduled')).partitions[0]?.isr
      expect(await isr()).toHaveLength(1)
      for (const node of others) cluster.start(node)
      await sleep(60_000)
      expect(await isr()).toHaveLength(3)
      expect(await leaderOf(client, '__scheduled', 0)).toBe(first)
      cluster.stop(first, 'kill')
      await sleep(10_000)
      expect(await admin.scheduled.list('jobs')).toMatchObject([{ scheduleId }])
    },
    { isSplit: true, settings },
  )
})
