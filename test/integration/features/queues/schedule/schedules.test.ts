/** Tests schedules (repeating jobs) on a simulated cluster. */
import { expect, test } from 'vitest'
import { textOf } from '../../../../../src/base/bytes.ts'
import { serde, topic } from '../../../../../src/app/sdk/index.ts'
import { type PortableClient } from '../../../../portable-client.ts'
import { acl, onSchedule, secured } from './schedule-fixture.ts'

const everySecond = { everyMs: 1000, value: 'tick' }

/** Returns the occurrence times of the records in `jobs`. */
async function occurrences(client: PortableClient): Promise<readonly number[]> {
  const times: number[] = []
  await using consumer = client.consumer({ from: 'earliest' })
  for await (const { headers } of consumer.subscribe('jobs', { until: 'end' })) {
    const time = headers.find(({ name }) => name === 'sluice-schedule-time')?.value
    times.push(Number(time && textOf(time)))
  }
  return times
}

const steps = (times: readonly number[]): number[] =>
  times.slice(1).map((atMs, at) => atMs - (times[at] ?? 0))

test('upserts are idempotent, and pause, resume and remove take effect at once', async () => {
  await onSchedule(1, async ({ client, values, sleep, until }) => {
    const { schedules, scheduled } = client.admin
    expect(await schedules.list()).toEqual([])
    expect(await schedules.remove('jobs', 'a')).toBe(false)
    const preview = await schedules.upsert('jobs', 'a', everySecond, { validateOnly: true })
    expect([preview.outcome, await schedules.list()]).toEqual(['created', []])
    const all = await Promise.all(
      [1, 2, 3].map(async () => schedules.upsert('jobs', 'a', everySecond)),
    )
    expect(all.map(({ outcome }) => outcome).sort()).toEqual(['created', 'unchanged', 'unchanged'])
    const firstMs = all[0]?.nextAtMs ?? 0
    await until(() => values().length === 1)
    const updated = await schedules.upsert('jobs', 'a', { everyMs: 1000, value: 'new' })
    expect(updated).toMatchObject({
      outcome: 'updated',
      lastAtMs: firstMs,
      nextAtMs: firstMs + 1000,
    })
    await until(() => values().length === 2)
    expect(await schedules.pause('jobs', 'a')).toMatchObject({ isPaused: true })
    expect(await schedules.upsert('jobs', 'a', { everyMs: 1000, value: 'newer' })).toMatchObject({
      isPaused: true,
    })
    await sleep(3200)
    expect(await scheduled.counts()).toEqual([])
    // A schedule is an entry too, but is not reachable through the ID of a scheduled record.
    for (let id = 0; id < 10; id++) expect(await scheduled.cancel(`0-${id}`)).toBe(false)
    expect(await schedules.resume('jobs', 'a')).toMatchObject({ nextAtMs: firstMs + 5000 })
    await until(() => values().length === 3)
    expect(await schedules.list()).toMatchObject([{ topic: 'jobs', name: 'a', valueBytes: 5 }])
    expect(await schedules.remove('jobs', 'a')).toBe(true)
    await sleep(2000)
    expect(values()).toEqual(['tick', 'new', 'newer'])
    await expect(schedules.pause('jobs', 'a')).rejects.toMatchObject({ code: 'RESOURCE_NOT_FOUND' })
    await schedules.upsert('jobs', 'a', { cron: '0 0 1 1 *', value: 'again' })
    await schedules.upsert('jobs', 'a', { cron: '* * * * * *', value: 'again' })
    await until(() => values().includes('again'))
  })
})

test('each occurrence has exactly one record across a failover', async () => {
  await onSchedule(3, async ({ client, cluster, leaderOf, arrivals, until }) => {
    await client.admin.schedules.upsert('jobs', 'a', { cron: '* * * * * *', value: 'x' })
    await until(() => arrivals.length === 2)
    cluster.stop(await leaderOf(client, '__scheduled', 0), 'kill')
    await until(() => arrivals.length >= 15)
    expect(new Set(steps(await occurrences(client)))).toEqual(new Set([1000]))
  })
})

test('a schedule waits for its deleted topic, then produces the first missed occurrence and those within catchUpMs', async () => {
  await onSchedule(1, async ({ client, sleep, wallMs }) => {
    const { admin } = client
    const { nextAtMs } = await admin.schedules.upsert('jobs', 'a', {
      ...everySecond,
      catchUpMs: 2500,
    })
    await admin.deleteTopic('jobs')
    await sleep(6000)
    expect(await admin.schedules.list()).toMatchObject([
      { nextAtMs, problem: 'there is no topic jobs: create it first' },
    ])
    await admin.createTopic('jobs', { partitions: 5 })
    await sleep(4000)
    const times = await occurrences(client)
    expect(times[0]).toBe(nextAtMs)
    // The schedule is tried again 1, 2, 4 and 8 s after its first occurrence.
    expect(steps(times).slice(0, 3)).toEqual([6000, 1000, 1000])
    expect(wallMs() - (times.at(-1) ?? 0)).toBeLessThan(1100)
    expect(await admin.schedules.list()).toEqual([
      expect.not.objectContaining({ problem: expect.anything() as unknown }),
    ])
    expect(await admin.scheduled.counts()).toEqual([])
  })
})

test('by default, each occurrence of a long outage produces its record', async () => {
  await onSchedule(1, async ({ client, sleep, setClocks }) => {
    const hourMs = 3_600_000
    const hourly = { everyMs: hourMs, value: 'x' }
    const { nextAtMs = NaN } = await client.admin.schedules.upsert('jobs', 'a', hourly)
    setClocks(72.5 * hourMs)
    await sleep(60_000)
    expect(await occurrences(client)).toEqual(
      Array.from({ length: 72 }, (_, index) => nextAtMs + index * hourMs),
    )
  })
})

test('a clock that is set back repeats no occurrence', async () => {
  await onSchedule(1, async ({ client, arrivals, until, setClocks }) => {
    const { schedules } = client.admin
    await schedules.upsert('jobs', 'a', { cron: '* * * * * *', value: 'x' })
    await until(() => arrivals.length === 3)
    setClocks(-3000)
    await schedules.pause('jobs', 'a')
    await schedules.resume('jobs', 'a')
    await until(() => arrivals.length === 5)
    expect(steps(await occurrences(client))).toEqual([1000, 1000, 1000, 1000])
  })
})

// Simulator seed 19, scenario `later`.
test.each([
  ['created', { cron: '* * * * * *' }],
  ['created', { everyMs: 1000 }],
  ['resumed', { cron: '* * * * * *' }],
  ['resumed', { everyMs: 1000 }],
])(
  'a schedule that is %s while the clock is briefly behind has no earlier occurrence (%j)',
  async (action, timing) => {
    await onSchedule(1, async ({ client, arrivals, sleep, until, setClocks, wallMs }) => {
      const { schedules } = client.admin
      const definition = { ...timing, value: 'x' }
      if (action === 'resumed') {
        await schedules.upsert('jobs', 'a', definition)
        await schedules.pause('jobs', 'a')
      }
      await sleep(10_000)
      const [earlierCount, startMs] = [arrivals.length, wallMs()]
      setClocks(-8000)
      await (action === 'resumed'
        ? schedules.resume('jobs', 'a')
        : schedules.upsert('jobs', 'a', definition))
      setClocks(0)
      await until(() => arrivals.length > earlierCount)
      expect((await occurrences(client))[earlierCount]).toBeGreaterThan(startMs)
    })
  },
)

test.each(['created', 'changed', 'resumed'])(
  'a schedule that is %s just after the clock was set back an hour follows the new time',
  async (action) => {
    await onSchedule(1, async ({ client, arrivals, sleep, setClocks }) => {
      const { schedules } = client.admin
      const cron = { cron: '* * * * * *', value: 'x' }
      await client.admin.createTopic('other')
      await schedules.upsert('other', 'a', { everyMs: 86_400_000, value: 'x' })
      if (action !== 'created')
        await schedules.upsert('jobs', 'a', { everyMs: 86_400_000, value: 'x' })
      if (action === 'resumed') {
        await schedules.pause('jobs', 'a')
        await schedules.upsert('jobs', 'a', cron)
      }
      setClocks(-3_600_000)
      await sleep(2000)
      const start = async (timeoutMs: number) =>
        action === 'resumed'
          ? schedules.resume('jobs', 'a', { timeoutMs })
          : schedules.upsert('jobs', 'a', everySecond, { timeoutMs })
      await expect(start(2000)).rejects.toThrow('clock was set back by 3600 s')
      expect(
        await schedules.upsert('other', 'a', { everyMs: 86_400_000, value: 'x' }),
      ).toMatchObject({ outcome: 'unchanged' })
      await start(60_000)
      await sleep(2500)
      expect(arrivals.length).toBeGreaterThanOrEqual(2)
    })
  },
)

test('a schedule that is created after the clock has been set back for 30 s follows that clock', async () => {
  await onSchedule(1, async ({ client, arrivals, sleep, setClocks }) => {
    setClocks(-3_600_000)
    await sleep(40_000)
    await client.admin.schedules.upsert('jobs', 'a', everySecond)
    await sleep(2500)
    expect(arrivals).toHaveLength(2)
  })
})

test('invalid schedules are rejected at the call, by name', async () => {
  await onSchedule(
    1,
    async ({ client: { admin } }) => {
      await admin.createTopic('small', {
        config: { 'max.message.bytes': '1024', 'cleanup.policy': 'compact' },
      })
      const cron = '* * * * *'
      const cases: readonly (readonly [object, string, RegExp, string?, string?])[] = [
        [{}, 'INVALID_ARGUMENT', /either cron.* or everyMs/],
        [{ cron, everyMs: 1000 }, 'INVALID_ARGUMENT', /either cron.* or everyMs/],
        [{ everyMs: 999 }, 'INVALID_ARGUMENT', /^everyMs must be/],
        [{ everyMs: '1000' }, 'INVALID_ARGUMENT', /^everyMs must be/],
        [{ everyMs: 1000, timeZone: 'UTC' }, 'INVALID_ARGUMENT', /^timeZone applies only/],
        [{ cron, catchUpMs: -1 }, 'INVALID_ARGUMENT', /^catchUpMs must be/],
        [{ cron: 5 }, 'INVALID_ARGUMENT', /^cron must be/],
        [{ cron: '* * * * MONDAYS' }, 'INVALID_ARGUMENT', /^cron .* is invalid/],
        [{ cron, timeZone: 'Berlin' }, 'INVALID_ARGUMENT', /^timeZone "Berlin" is unknown/],
        [{ cron, tz: 'UTC' }, 'INVALID_ARGUMENT', /no option tz, use timeZone/],
        [{ cron, delayMs: 5 }, 'INVALID_ARGUMENT', /no option delayMs/],
        [
          { cron, headers: { 'sluice-schedule': 'x' } },
          'INVALID_ARGUMENT',
          /header sluice-schedule/,
        ],
        [{ cron }, 'INVALID_ARGUMENT', /name of a schedule/, 'jobs', ''],
        [{ cron }, 'INVALID_ARGUMENT', /name of a schedule/, 'jobs', 'é'.repeat(128)],
        [{ cron, value: 'x'.repeat(70_000) }, 'MESSAGE_TOO_LARGE', /limit is 65536/],
        [
          { cron, key: 'k', value: 'x'.repeat(1000) },
          'MESSAGE_TOO_LARGE',
          /max.message.bytes/,
          'small',
        ],
        [{ cron }, 'INVALID_RECORD', /requires a key/, 'small'],
        [{ cron }, 'INVALID_RECORD', /internal topic/, '__scheduled'],
        [{ cron }, 'UNKNOWN_TOPIC_OR_PARTITION', /absent/, 'absent'],
      ]
      for (const [input, code, message, name = 'jobs', schedule = 'a'] of cases) {
        const error = await admin.schedules
          .upsert(name, schedule, { value: 'x', ...input })
          .catch((cause: unknown) => cause)
        expect
          .soft(error, String(message))
          .toMatchObject({ code, message: expect.stringMatching(message) as string })
      }
      await expect(admin.schedules.remove('jobs', 'a', { dryRun: true } as never)).rejects.toThrow(
        'no option dryRun',
      )
      expect(await admin.schedules.list()).toEqual([])
    },
    { 'auto.create.topics.enable': 'false' },
  )
})

test('a schedule writes with the ACLs of its owner, and others need delete permission to change it', async () => {
  await onSchedule(
    1,
    async ({ client, newClient, sleep, values, until }) => {
      const annWrites = acl('ann', 'write', 'jobs')
      await client.admin.acls.add([
        annWrites,
        acl('bob', 'write', 'jobs'),
        acl('eve', 'all', 'other'),
        acl('ops', 'all', 'jobs'),
      ])
      const as = (user: string) => newClient({ clientId: `User:${user}` })
      await using ann = as('ann')
      await using bob = as('bob')
      await using eve = as('eve')
      await using ops = as('ops')
      await ann.admin.schedules.upsert('jobs', 'a', everySecond)
      const { schedules } = bob.admin
      expect(await schedules.upsert('jobs', 'a', everySecond)).toMatchObject({
        outcome: 'unchanged',
        principal: 'User:ann',
      })
      for (const call of [
        async () => schedules.upsert('jobs', 'a', { ...everySecond, value: 'bob' }),
        async () => schedules.pause('jobs', 'a'),
        async () => schedules.remove('jobs', 'a'),
        async () => schedules.list({ topic: 'jobs' }),
        async () => eve.admin.schedules.pause('jobs', 'a'),
        async () => eve.admin.schedules.upsert('jobs', 'b', everySecond),
      ])
        await expect(call()).rejects.toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' })
      const request = {
        partition: 0,
        action: 'remove',
        topic: 'jobs',
        schedule: 'a',
        metadataOffset: 0,
        validateOnly: false,
        onBehalfOf: { principal: 'User:ann', peer: '' },
      }
      const [broker] = bob.connection().cache.brokers
      expect(
        await bob
          .connection()
          .request(broker?.id as never, 'change-schedule', request as never, { timeoutMs: 1000 }),
      ).toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' })
      expect(await eve.admin.schedules.list()).toEqual([])
      expect((await schedules.list())[0]).not.toHaveProperty('value')
      expect((await ops.admin.schedules.list({ topic: 'jobs' }))[0]).toHaveProperty('value')
      await client.admin.acls.remove(annWrites)
      await sleep(2500)
      expect(values()).toEqual([])
      expect((await schedules.list())[0]?.problem).toContain('User:ann lacks the permission write')
      expect(await ops.admin.schedules.upsert('jobs', 'a', everySecond)).toMatchObject({
        principal: 'User:ops',
      })
      await until(() => values().length >= 2)
    },
    secured,
  )
})

test('the record of a schedule is serialized with the schema of its topic', async () => {
  const typed = topic('jobs', { value: serde.avro<string>('string') })
  await onSchedule(1, async ({ client }) => {
    await client.admin.schedules.upsert(typed, 'a', everySecond)
    const first = await client.consumer({ from: 'earliest' }).subscribe(typed).next()
    expect(first.value).toMatchObject({ value: 'tick' })
  })
})
