/** Tests start and end times, maximum counts, manual runs and the skipping of overlaps, on a simulated cluster. */
import { expect, test } from 'vitest'
import { textOf } from '../../../../../src/base/bytes.ts'
import { type ConsumedRecord } from '../../../../../src/client/consumer/consumed-record.ts'
import { acl, onSchedule, secured } from './schedule-fixture.ts'

const everySecond = { everyMs: 1000, value: 'x' }
const withQueues = {
  'share.coordinator.state.topic.num.partitions': '1',
  'offsets.topic.num.partitions': '1',
}

function timeOf({ headers }: Pick<ConsumedRecord<unknown, unknown>, 'headers'>): number {
  return Number(textOf(headers.at(-1)?.value ?? new Uint8Array(0)))
}

test.each([{ everyMs: 1000 }, { cron: '* * * * * *' }])(
  'a schedule with %o runs from its start to its end, both included, and a later end continues from now',
  async (timing) => {
    await onSchedule(1, async ({ client, values, sleep, wallMs }) => {
      const { schedules } = client.admin
      const startAtMs = Math.ceil(wallMs() / 1000) * 1000 + 3000
      const input = { ...timing, value: 'x', startAtMs, endAtMs: startAtMs + 2000 }
      await schedules.upsert('jobs', 'a', input)
      await schedules.pause('jobs', 'a')
      expect(await schedules.resume('jobs', 'a')).toMatchObject({
        nextAtMs: startAtMs,
        isEnded: false,
      })
      expect((await schedules.get('jobs', 'a')).upcomingAtMs).toEqual(
        [0, 1000, 2000].map((ms) => startAtMs + ms),
      )
      await sleep(startAtMs + 6500 - wallMs())
      expect(values()).toHaveLength(3)
      const again = await schedules.upsert('jobs', 'a', input)
      expect(again).toMatchObject({
        outcome: 'unchanged',
        isEnded: true,
        isPaused: false,
        lastAtMs: input.endAtMs,
      })
      expect(again.nextAtMs).toBeUndefined()
      const extended = await schedules.upsert('jobs', 'a', { ...input, endAtMs: startAtMs + 7000 })
      expect(extended).toMatchObject({ isEnded: false, nextAtMs: startAtMs + 7000 })
      await sleep(3000)
      expect(values()).toHaveLength(4)
      // An application that starts after the end must still be able to declare its schedule.
      expect(await schedules.upsert('jobs', 'b', input)).toMatchObject({
        outcome: 'created',
        isEnded: true,
      })
    })
  },
)

test('a maximum count holds through catching up and upserts, and counts no manual run', async () => {
  await onSchedule(1, async ({ client: { admin }, values, sleep }) => {
    const { schedules } = admin
    const input = { ...everySecond, value: 'x'.repeat(2000), countMax: 3 }
    const limit = async (bytes: string) =>
      admin.alterConfig({ type: 'topic', name: 'jobs' }, { 'max.message.bytes': bytes })
    await schedules.upsert('jobs', 'a', input)
    await schedules.runNow('jobs', 'a')
    await sleep(1300)
    await limit('1024')
    await sleep(5000)
    await limit('100000')
    await sleep(5000)
    expect(values()).toHaveLength(4)
    expect(await schedules.upsert('jobs', 'a', input)).toMatchObject({
      outcome: 'unchanged',
      isEnded: true,
      count: 3,
    })
    await schedules.upsert('jobs', 'a', { ...input, countMax: 4 })
    expect((await schedules.get('jobs', 'a')).upcomingAtMs).toHaveLength(1)
    await sleep(3000)
    expect(values()).toHaveLength(5)
    await admin.deleteTopic('jobs')
    await sleep(100)
    expect((await schedules.get('jobs', 'a')).problem).toBeUndefined()
  })
})

test('each manual run produces one record with a unique time, and moves no occurrence', async () => {
  await onSchedule(1, async ({ client, values, sleep }) => {
    const { schedules } = client.admin
    await expect(schedules.runNow('jobs', 'a')).rejects.toMatchObject({
      code: 'RESOURCE_NOT_FOUND',
    })
    const { nextAtMs } = await schedules.upsert('jobs', 'a', { everyMs: 3_600_000, value: 'x' })
    await schedules.runNow('jobs', 'a', { validateOnly: true })
    const runs = await Promise.all([1, 2, 3].map(async () => schedules.runNow('jobs', 'a')))
    expect(runs.map((run) => run.nextAtMs)).toEqual([nextAtMs, nextAtMs, nextAtMs])
    await schedules.pause('jobs', 'a')
    runs.push(await schedules.runNow('jobs', 'a'))
    await sleep(200)
    expect(values()).toHaveLength(4)
    const times = new Set<number>()
    for await (const record of client.consumer({ from: 'earliest' }).subscribe('jobs'))
      if (times.add(timeOf(record)).size === 4) break
    expect(times).toEqual(new Set(runs.map(({ runAtMs }) => runAtMs)))
  })
})

test('an occurrence is skipped while the previous job waits, runs or is in a backoff', async () => {
  await onSchedule(
    1,
    async ({ client, sleep, until }) => {
      const { schedules } = client.admin
      const stop = new AbortController()
      const attempts: string[] = []
      let firstMs: number | undefined
      const queue = client.queue('jobs', { group: 'work' })
      const running = queue.run(
        async (record, { attempt }) => {
          firstMs ??= timeOf(record)
          const second = (timeOf(record) - firstMs) / 1000
          attempts.push(`${second}/${attempt}`)
          if (second === 0) await sleep(2400)
          if (second === 3 && attempt === 1) throw new Error('busy')
          if (second === 5) queue.pause()
        },
        {
          signal: stop.signal,
          concurrency: 4,
          retry: { backoff: { initialMs: 1400, maxMs: 1400, jitter: false } },
        },
      )
      await sleep(1000)
      await schedules.upsert('jobs', 'a', {
        ...everySecond,
        skipIfUnfinishedIn: 'work',
        countMax: 5,
      })
      await until(() => attempts.includes('5/1'))
      await sleep(3400)
      expect(await schedules.get('jobs', 'a')).toMatchObject({ skippedCount: 2, count: 4 })
      queue.resume()
      await sleep(2000)
      expect(attempts).toEqual(['0/1', '3/1', '3/2', '5/1', '6/1', '9/1'])
      stop.abort()
      await running
    },
    withQueues,
  )
})

test('a job that waits in the retry topic is unfinished', async () => {
  await onSchedule(
    1,
    async ({ client, sleep, until }) => {
      const stop = new AbortController()
      let attemptCount = 0
      const running = client.queue('jobs', { group: 'work' }).run(
        () => {
          attemptCount += 1
          throw new Error('busy')
        },
        { signal: stop.signal, retry: { backoff: { initialMs: 600_000, maxMs: 600_000 } } },
      )
      await sleep(1000)
      await client.admin.schedules.upsert('jobs', 'a', {
        ...everySecond,
        skipIfUnfinishedIn: 'work',
      })
      await until(() => attemptCount === 1)
      await sleep(3500)
      expect(await client.admin.scheduled.counts()).toMatchObject([{ topic: 'jobs.work.retry' }])
      expect(await client.admin.schedules.get('jobs', 'a')).toMatchObject({ skippedCount: 3 })
      stop.abort()
      await running
    },
    withQueues,
  )
})

test('a missing group is rejected unless it is new, and then blocks its schedule until the topic is recreated', async () => {
  await onSchedule(1, async ({ client: { admin }, sleep }) => {
    await admin.createTopic('t', { partitions: 1 })
    const input = { ...everySecond, skipIfUnfinishedIn: 'typo', countMax: 8 }
    await expect(admin.schedules.upsert('t', 'a', input)).rejects.toMatchObject({
      code: 'GROUP_ID_NOT_FOUND',
      message: expect.stringContaining('skipIfUnfinishedIn is typo') as string,
    })
    await admin.schedules.upsert('t', 'a', input, { allowNewGroup: true })
    // An edit that keeps the group needs no option.
    await admin.schedules.upsert('t', 'a', { ...input, countMax: 9 })
    await sleep(4000)
    expect(await admin.schedules.get('t', 'a')).toMatchObject({
      count: 1,
      problem: expect.stringContaining('no share group typo') as string,
    })
    await admin.deleteTopic('t')
    await admin.createTopic('t', { partitions: 1 })
    await sleep(3000)
    expect((await admin.schedules.get('t', 'a')).count).toBe(2)
  })
})

test('skipping needs describe on the group, and a manual run needs write and ownership', async () => {
  await onSchedule(
    1,
    async ({ client, newClient, sleep }) => {
      await client.admin.acls.add(['ann', 'bob'].map((user) => acl(user, 'write', 'jobs')))
      await using ann = newClient({ clientId: 'User:ann' })
      await using bob = newClient({ clientId: 'User:bob' })
      const input = { cron: '@yearly', value: 'x', skipIfUnfinishedIn: 'work' }
      await expect(
        ann.admin.schedules.upsert('jobs', 'a', input, { allowNewGroup: true }),
      ).rejects.toMatchObject({
        code: 'GROUP_AUTHORIZATION_FAILED',
      })
      await client.admin.acls.add([{ ...acl('ann', 'describe', 'work'), resourceType: 'group' }])
      await sleep(100)
      await ann.admin.schedules.upsert('jobs', 'a', input, { allowNewGroup: true })
      await ann.admin.schedules.runNow('jobs', 'a')
      await expect(bob.admin.schedules.runNow('jobs', 'a')).rejects.toThrow('belongs to User:ann')
      await client.admin.acls.add([
        { ...acl('ann', 'describe', 'work'), resourceType: 'group', permission: 'deny' },
      ])
      await sleep(100)
      expect((await client.admin.schedules.get('jobs', 'a')).problem).toContain('work')
    },
    secured,
  )
})

test('invalid limits are rejected by name', async () => {
  await onSchedule(1, async ({ client: { admin } }) => {
    const upsert = async (fields: object) =>
      admin.schedules.upsert('jobs', 'a', { ...everySecond, ...fields })
    const invalid = {
      startAtMs: [1_800_000_000, new Date(), '2030-01-01', null, NaN, 1e13],
      endAtMs: [60_000, 2e12 + 0.5],
      countMax: [0, -1, 1.5, '3', Infinity],
      skipIfUnfinishedIn: ['', true, 'a\n'],
    }
    for (const [name, values] of Object.entries(invalid))
      for (const value of values)
        await expect(upsert({ [name]: value })).rejects.toThrow(new RegExp(`^${name}`))
    await expect(upsert({ startAtMs: 2e12, endAtMs: 2e12 - 1 })).rejects.toThrow('before startAtMs')
    await expect(upsert({ limit: 3 })).rejects.toThrow('use countMax')
  })
})
