/**
 * Tests admin operations on share groups: resetting and deleting offsets, group type conflicts and the required
 * metadata version.
 */
import { expect, test } from 'vitest'
import { TransportFault } from '../../../../../src/ports/fault.ts'
import { type Interceptor, interceptedClient, startCluster } from '../../../client/start-cluster.ts'
import { fill, group, jobs, numbers } from './jobs.ts'

test('share group offsets can be reset and deleted only while the group is empty, with immediate effect', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, numbers(3))
  const { groups } = client.admin
  const readAll = async (meanwhile?: () => Promise<void>): Promise<readonly string[]> => {
    const seen: string[] = []
    const queue = client.queue(jobs, group)
    await queue.run(async ({ value }, { attempt }) => {
      seen.push(`${value}/${attempt}`)
      if (value !== '2') return
      await meanwhile?.()
      await queue.close()
    })
    return seen
  }
  await readAll(async () => {
    await expect(groups.resetOffsets('g', 'earliest')).rejects.toMatchObject({
      code: 'NON_EMPTY_GROUP',
    })
    await expect(groups.delete('g')).rejects.toMatchObject({ code: 'NON_EMPTY_GROUP' })
  })
  expect(await groups.resetOffsets('g', { shift: -2 })).toMatchObject([{ from: 3, to: 1 }])
  expect(await readAll()).toEqual(['1/1', '2/1'])
  await groups.deleteOffsets('g', 'jobs')
  expect(await readAll()).toHaveLength(3)
  await groups.delete('g')
  expect(await groups.list()).toEqual([])
  expect(await readAll()).toHaveLength(3)
  const events = await client.admin.explain({ type: 'group', name: 'g' })
  expect(events.map(({ what }) => what)).toContain('offsets were set by sluice')
})

test('a group that started at the end reads a newly added partition from its beginning', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, ['old'])
  const seen: string[] = []
  const queue = client.queue(jobs, { ...group, from: 'latest' })
  const running = queue.run(({ value }) => seen.push(value))
  await cluster.advance(2000)
  await queue.close()
  await running
  await client.admin.createPartitions('jobs', 2)
  await client.producer().send(jobs, { value: 'new', partition: 1 })
  const again = client.queue(jobs, { ...group, from: 'latest' })
  await again.run(async ({ value }) => {
    seen.push(value)
    await again.close()
  })
  expect(seen).toEqual(['new'])
})

test('a group ID belongs to either a share group or a consumer group, and the other kind is rejected', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, ['one'])
  await client.admin.groups.resetOffsets('readers', 'earliest', { topic: 'jobs' })
  await expect(client.queue(jobs, { group: 'readers' }).run(() => 0)).rejects.toThrow(
    'not a share group',
  )
  const queue = client.queue(jobs, group)
  await queue.run(async () => queue.close())
  await expect(client.consumer(group).run(jobs, () => 0)).rejects.toThrow('is a share group')
})

test('an attempt to set or delete offsets that arrives after a later change has no effect', async () => {
  await using cluster = await startCluster(1)
  const delayed: Parameters<Interceptor>[1][] = []
  let failure: 'transient' | 'permanent' | undefined
  await using client = interceptedClient(cluster, async (api, forward) => {
    if (api !== 'alter-share-offsets' || failure === undefined) return forward()
    const isPermanent = failure === 'permanent'
    failure = undefined
    delayed.push(forward)
    if (isPermanent) throw new Error('the request is lost')
    throw new TransportFault('disconnected', 'the connection is reset')
  })
  await fill(client, numbers(3))
  const queue = client.queue(jobs, group)
  await queue.run(async () => queue.close())
  const { groups } = client.admin
  failure = 'transient'
  await groups.resetOffsets('g', 'latest', { topic: 'jobs' })
  failure = 'transient'
  await groups.deleteOffsets('g', 'jobs')
  await groups.resetOffsets('g', 'earliest', { topic: 'jobs' })
  expect(delayed).toHaveLength(2)
  for (const arrive of delayed) {
    await arrive()
    expect(await groups.describe('g')).toMatchObject({ partitions: [{ committed: 0 }] })
  }

  // A deletion counts as a later change even if there is nothing to delete.
  await groups.deleteOffsets('g', 'jobs')
  failure = 'permanent'
  await expect(groups.resetOffsets('g', 'latest', { topic: 'jobs' })).rejects.toThrow('lost')
  await groups.deleteOffsets('g', 'jobs')
  await delayed[2]?.()
  expect(await groups.describe('g')).toMatchObject({ partitions: [] })
})

test('a reset is retried when another change happens between its read and its write', async () => {
  await using cluster = await startCluster(1)
  await using other = cluster.client()
  let attemptCount = 0
  await using client = interceptedClient(cluster, async (api, forward) => {
    if (api === 'alter-share-offsets' && ++attemptCount === 1)
      await other.admin.groups.resetOffsets('g', 'earliest', { topic: 'jobs' })
    return forward()
  })
  await fill(other, numbers(3))
  const queue = other.queue(jobs, group)
  await queue.run(async () => queue.close())
  await client.admin.groups.resetOffsets('g', 'latest', { topic: 'jobs' })
  expect(attemptCount).toBe(2)
  expect(await other.admin.groups.describe('g')).toMatchObject({ partitions: [{ committed: 3 }] })
})
