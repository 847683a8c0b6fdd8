/** Tests a rolling deployment, in which workers meet jobs of a higher version than their own. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { startQueue } from './queue-fixture.ts'

const first = z.object({ kind: z.enum(['mail']), to: z.string() })
const second = z.object({
  kind: z.enum(['mail', 'sms']),
  to: z.string(),
  dryRun: z.boolean().optional(),
})
const retry = { attempts: 1 }

test('jobs of a newer version wait for a newer worker, however they were added', async () => {
  await using on = await startQueue({ brokers: 3 })
  const [old, current]: [unknown[], unknown[]] = [[], []]
  const queue = await on.client.jobs('notes', { schema: second, version: 2, retry, partitions: 3 })
  // An old process that restarts during the deployment.
  const older = await on.cluster.client().jobs('notes', { schema: first })
  older.work(({ value }) => old.push(value.to))
  await queue.add({ kind: 'sms', to: 'enum' })
  await queue.add({ kind: 'mail', to: 'field', dryRun: true })
  await queue.add({ kind: 'sms', to: 'delayed' }, { delayMs: 10 })
  await queue.add({ kind: 'sms', to: 'unique' }, { uniqueId: 'a' })
  await queue.schedule('a', { everyMs: 5000, countMax: 1, value: { kind: 'sms', to: 'scheduled' } })
  await older.add({ kind: 'mail', to: 'old' })
  await on.cluster.advance(20_000)
  expect(old).toEqual(['old'])
  expect(await queue.counts()).toMatchObject({ completed: 1, dead: 0, retrying: 0 })
  queue.work(({ value }, { attempt }) => current.push(`${value.to} ${attempt}`))
  await on.cluster.waitUntil(() => current.length === 5, { timeoutMs: 300_000 })
  expect(current.toSorted()).toEqual(['delayed 1', 'enum 1', 'field 1', 'scheduled 1', 'unique 1'])
})

test('more newer jobs than record locks block no older job, and are offered ever less often', async () => {
  await using on = await startQueue()
  const older = await on.client.jobs<number>('notes', { retry })
  await on.admin.alterConfig(
    { type: 'group', name: 'notes' },
    { 'share.partition.max.record.locks': '100' },
  )
  const queue = await on.client.jobs<number>('notes', { retry, version: 2 })
  for (let round = 0; round < 3; round++) {
    await queue.addMany(Array.from({ length: 150 }, () => -1))
    await older.add(round)
  }
  const seen: number[] = []
  older.work(({ value }) => seen.push(value))
  await on.cluster.waitUntil(() => seen.length === 3, { timeoutMs: 10_000 })
  expect(seen).toEqual([0, 1, 2])
  await on.cluster.advance(60_000)
  const writeCount = async () =>
    (await on.admin.listOffsets('__share_group_state', { type: 'latest' }))[0].offset ?? NaN
  const before = await writeCount()
  await on.cluster.advance(10_000)
  expect((await writeCount()) - before).toBeLessThan(200)
  expect(
    on.warnings.filter((one) => one.includes('wait for a worker of that version')),
  ).toHaveLength(1)
})

test('in an ordered queue, a newer job holds up only its own key', async () => {
  await using on = await startQueue()
  const options = { orderBy: (value: string) => value[0] }
  const older = await on.client.jobs<string>('notes', options)
  const queue = await on.client.jobs<string>('notes', { ...options, version: 2 })
  await queue.add('a1')
  await older.addMany(['a2', 'b1'])
  const seen: string[] = []
  older.work(({ value }) => seen.push(value))
  await on.cluster.advance(5000)
  expect(seen).toEqual(['b1'])
  queue.work(({ value }) => seen.push(value))
  await on.cluster.waitUntil(() => seen.length === 3, { timeoutMs: 300_000 })
  expect(seen).toEqual(['b1', 'a1', 'a2'])
})
