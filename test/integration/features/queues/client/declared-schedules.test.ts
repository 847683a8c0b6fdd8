/** Tests the `schedules` of `client.jobs` through deployments, in which old and new code start side by side. */
import { expect, test } from 'vitest'
import { type JobQueueOptions } from '../../../../../src/app/sdk/index.ts'
import { startQueue } from './queue-fixture.ts'

const every = (value: string, everyMs = 10_000) => ({ everyMs, value })
const first = { schedules: { kept: every('kept'), gone: every('gone'), paused: every('paused') } }
const second = { version: 2, schedules: { kept: every('kept 2', 5000), added: every('added') } }

test('a newer version retires the schedules that it no longer declares, and no others', async () => {
  await using on = await startQueue({ brokers: 3 })
  const start = async (options: JobQueueOptions<string>, name = 'notes') =>
    on.cluster.client().jobs<string>(name, options)
  const names = async () =>
    (await on.admin.schedules.list()).map(({ topic, name }) => `${topic} ${name}`).join(', ')
  const old = await start(first)
  await start({ schedules: { gone: every('other queue') } }, 'others')
  await old.schedule('by-call', every('by call'))
  await on.admin.schedules.upsert('notes', 'by-hand', every('"by hand"'))
  await on.admin.schedules.pause('notes', 'paused')
  const current = await start(second)
  // Old code restarts during the deployment, and after a rollback.
  await start(first)
  await on.cluster.advance(2000)
  const expected = 'notes added, notes by-call, notes by-hand, notes kept, others gone'
  expect(await names()).toBe(expected)
  // This process has read the old definition just before the new one was stored.
  await old.declareSchedules({})
  expect(await names()).toBe(expected)
  const seen = new Set<string>()
  current.work(({ value }) => seen.add(value))
  await on.cluster.advance(30_000)
  expect([...seen].toSorted()).toEqual(['added', 'by call', 'by hand', 'kept 2'])
  await start({ version: 3 })
  await on.cluster.advance(2000)
  expect(await names()).toBe('notes by-call, notes by-hand, others gone')
})

test('a restart keeps the next occurrence and a pause, and a changed schedule needs a higher version', async () => {
  await using on = await startQueue()
  const queue = await on.client.jobs<string>('notes', first)
  await on.admin.schedules.pause('notes', 'paused')
  const before = await queue.schedules()
  await on.cluster.advance(3000)
  await on.cluster.client().jobs<string>('notes', first)
  await on.cluster.client().jobs<string>('notes')
  expect(await queue.schedules()).toEqual(before)
  for (const schedules of [{}, { ...first.schedules, kept: every('kept', 2000) }])
    await expect(on.client.jobs('notes', { version: 1, schedules })).rejects.toThrow(
      /schedules is .* with version: 2/,
    )
})

test.each([
  [{ a: { value: 1 } }, 'the schedule a is invalid: a schedule needs either cron'],
  [{ a: { everyMs: 1000 } }, 'it needs a value'],
  [{ a: { ...every(''), priority: 'high' } }, 'add its priority high'],
  [{ a: { ...every(''), key: 'k' } }, 'has no option key'],
  [[every('')], 'an object with a name for each'],
  [
    Object.fromEntries(Array.from({ length: 300 }, (_, at) => [`name-${at}`, every('')])),
    'declare fewer schedules',
  ],
])('invalid schedules create no queue: %#', async (schedules, message) => {
  await using on = await startQueue()
  await expect(on.client.jobs('notes', { schedules } as object)).rejects.toThrow(message)
  expect((await on.admin.listTopics()).map(({ name }) => name)).not.toContain('notes')
})
