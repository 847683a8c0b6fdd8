import { expect, test } from 'vitest'
import { startCluster } from '../start-cluster.ts'
import { fill, group, jobs, numbers } from './jobs.ts'

test('the offsets of a share group are set and forgotten only while it is empty, and count at once', async () => {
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

test('a group that began at the end reads a partition that is added later from its start', async () => {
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

test('a name is a share group’s or a consumer group’s, and the other kind hears so', async () => {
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

test('share groups and their settings wait for metadata.version 4, which stays once they are used', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, ['one'])
  const setLevel = async (level: number): Promise<unknown> =>
    client.admin.updateFeatures({ 'metadata.version': level }, { mayLower: true })
  await setLevel(3)
  await cluster.advance(100)
  const queue = client.queue(jobs, group)
  const tooEarly = { code: 'UNSUPPORTED_VERSION' }
  await expect(queue.run(() => 0)).rejects.toMatchObject(tooEarly)
  const change = { 'share.delivery.count.limit': '3' }
  await expect(
    client.admin.alterConfig({ type: 'group', name: 'g' }, change),
  ).rejects.toMatchObject(tooEarly)
  await setLevel(4)
  await cluster.advance(100)
  await queue.run(async () => queue.close())
  await expect(setLevel(3)).rejects.toThrow('do not support share groups')
})
