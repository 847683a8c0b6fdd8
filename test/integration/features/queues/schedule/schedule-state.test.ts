/** Tests that a schedule reports its current state, and that no call accepts work that its topic would reject. */
import { expect, test } from 'vitest'
import { serde, topic } from '../../../../../src/app/sdk/index.ts'
import { acl, onSchedule, secured, type ScheduleFixture } from './schedule-fixture.ts'

const validating = { 'sluice.schema.validation': 'true' }
const kind = { name: 'kind', type: 'string' }
const reports = (...more: object[]) =>
  topic('reports', {
    value: serde.avro<{ kind: string }>({ type: 'record', name: 'Run', fields: [kind, ...more] }),
  })
const second = {
  type: 'AVRO',
  text: JSON.stringify({ type: 'record', name: 'Run', fields: [] }),
} as const
const first = { ...second, text: JSON.stringify({ type: 'record', name: 'Run', fields: [kind] }) }
const value = { kind: 'x'.repeat(2000) }
const resource = { type: 'topic', name: 'reports' } as const
const annWrites = acl('ann', 'write', 'reports')

function metricOf({ cluster }: ScheduleFixture, name: string): number | undefined {
  const metrics = cluster.nodes.flatMap(
    (node) => cluster.partsOf(node)?.broker()?.serviceMetrics() ?? [],
  )
  return metrics.find((each) => each.name === name)?.samples[0]?.value
}

type Admin = ScheduleFixture['client']['admin']
type Step = (admin: Admin) => Promise<unknown>
const setting =
  (key: string, to: string | undefined): Step =>
  async (admin) =>
    admin.alterConfig(resource, { [key]: to })

/** What stops a schedule, the problem that it reports, and what repairs it. */
const causes: readonly (readonly [string, Step, RegExp, Step])[] = [
  [
    'its topic is deleted',
    async (admin) => admin.deleteTopic('reports'),
    /no topic reports/,
    async (admin) => admin.createTopic('reports', { config: validating }),
  ],
  [
    'its owner loses write',
    async (admin) => admin.acls.remove(annWrites),
    /User:ann lacks the permission write/,
    async (admin) => admin.acls.add([annWrites]),
  ],
  [
    'max.message.bytes is lowered',
    setting('max.message.bytes', '1024'),
    /max.message.bytes/,
    setting('max.message.bytes', undefined),
  ],
  [
    'the topic becomes compacted',
    setting('cleanup.policy', 'compact'),
    /requires a key/,
    setting('cleanup.policy', undefined),
  ],
  [
    'its schema version is deleted',
    async ({ schemas }) => {
      await schemas.register('reports-value', second)
      await schemas.delete('reports-value', { version: 1 })
    },
    /schema ID 1, but the topic accepts only/,
    setting('sluice.schema.validation', 'false'),
  ],
  [
    'its subject is deleted',
    async ({ schemas }) => schemas.delete('reports-value'),
    /schema ID 1, but the topic accepts only/,
    async ({ schemas }) => schemas.register('reports-value', first),
  ],
]

test.each(causes)(
  'a schedule that is not due is blocked as soon as %s, until that is repaired',
  async (_, stop, problem, repair) => {
    await onSchedule(
      1,
      async (fixture) => {
        const { client, newClient, sleep } = fixture
        const { admin } = client
        await admin.createTopic('reports', { config: validating })
        await admin.acls.add([annWrites])
        await using ann = newClient({ clientId: 'User:ann' })
        const upsert = async () =>
          ann.admin.schedules.upsert(reports(), 'a', { cron: '@yearly', value })
        await upsert()
        const state = async () => {
          await sleep(7000)
          // The metric is read first, because it must not depend on a listing.
          const blockedCount = metricOf(fixture, 'sluice_schedules_blocked')
          return [blockedCount, (await admin.schedules.list())[0]?.problem]
        }
        expect(await state()).toEqual([0, undefined])
        await stop(admin)
        expect(await state()).toEqual([1, expect.stringMatching(problem)])
        await admin.schedules.pause('reports', 'a')
        expect(await state()).toEqual([0, expect.stringMatching(problem)])
        expect((await admin.schedules.resume('reports', 'a')).problem).toMatch(problem)
        await repair(admin)
        expect(await state()).toEqual([0, undefined])
      },
      secured,
    )
  },
)

test('a deleted schema blocks a schedule instead of dead-lettering its occurrences, also after a restart', async () => {
  await onSchedule(1, async ({ client: { admin }, cluster, sleep }) => {
    await admin.createTopic('reports', { config: validating })
    await admin.schedules.upsert(reports(), 'a', { everyMs: 20_000, value })
    await admin.schemas.delete('reports-value')
    for (const node of cluster.nodes) {
      cluster.stop(node, 'kill')
      cluster.start(node)
    }
    await sleep(65_000)
    const [schedule] = await admin.schedules.list()
    expect(schedule?.problem).toContain('schema ID 1')
    expect([schedule?.lastAtMs, await admin.scheduled.counts()]).toEqual([undefined, []])
  })
})

test('upsert and retry reject a schema ID that the topic would reject', async () => {
  await onSchedule(1, async ({ client: { admin }, producer, sleep }) => {
    await admin.createTopic('reports', { config: validating, partitions: 1 })
    const raw = Uint8Array.of(0, 0, 0, 0, 1, 0)
    const rejection = {
      code: 'INVALID_RECORD',
      message: expect.stringContaining('schema ID 1') as string,
    }
    for (const validateOnly of [true, false])
      await expect(
        admin.schedules.upsert('reports', 'a', { cron: '@yearly', value: raw }, { validateOnly }),
      ).rejects.toMatchObject(rejection)
    const { scheduleId } = await producer.send('reports', { value: raw, delayMs: 1 })
    await sleep(1000)
    await expect(admin.deadLetters.retry('reports')).rejects.toMatchObject(rejection)
    await expect(admin.scheduled.deliverNow(scheduleId)).rejects.toMatchObject(rejection)
    await admin.schemas.register('reports-value', first)
    expect(await admin.deadLetters.retry('reports')).toMatchObject({ count: 1 })
    await sleep(1000)
    expect(await admin.listOffsets('reports', { type: 'latest' })).toMatchObject([{ offset: 1 }])
  })
})

test('a schedule reports its last occurrence while that is a dead letter', async () => {
  await onSchedule(1, async ({ client: { admin }, sleep }) => {
    await admin.createTopic('reports')
    await admin.schedules.upsert(reports(), 'a', { everyMs: 62_500, value })
    await admin.schemas.delete('reports-value')
    // Validation starts too shortly before the occurrence for the leader to look up the subject, as it does every 5 s.
    await sleep(62_300)
    await admin.alterConfig(resource, validating)
    await sleep(1000)
    await admin.alterConfig(resource, { 'sluice.schema.validation': 'false' })
    expect((await admin.schedules.list())[0]?.problem).toMatch(
      /last occurrence is a dead-letter.*schema ID 1/,
    )
    await admin.deadLetters.retry('reports')
    expect((await admin.schedules.list())[0]).not.toHaveProperty('problem')
  })
})

test('skipped occurrences are counted', async () => {
  await onSchedule(1, async (fixture) => {
    const { client, sleep } = fixture
    await client.admin.schedules.upsert('jobs', 'a', { everyMs: 1000, catchUpMs: 0, value: 'x' })
    await sleep(3000)
    expect(metricOf(fixture, 'sluice_schedule_skips_total')).toBe(0)
    await client.admin.deleteTopic('jobs')
    await sleep(5000)
    await client.admin.createTopic('jobs')
    await sleep(10_000)
    expect(metricOf(fixture, 'sluice_schedule_skips_total')).toBe(1)
  })
})

test('an administrator’s edit keeps the owner, and the error for another principal names the owner', async () => {
  await onSchedule(
    1,
    async ({ client: { admin }, newClient }) => {
      await admin.acls.add([acl('ann', 'write', 'jobs')])
      await using ann = newClient({ clientId: 'User:ann' })
      const start = async (name: string) =>
        ann.admin.schedules.upsert('jobs', name, { cron: '0 9 * * *', value: 'x' })
      const edit = async (name: string) =>
        admin.schedules.upsert('jobs', name, { cron: '0 10 * * *', value: 'x' })
      await start('a')
      expect(await edit('a')).toMatchObject({ outcome: 'updated', principal: 'User:ann' })
      expect(await start('a')).toMatchObject({ outcome: 'updated', cron: '0 9 * * *' })
      await edit('b')
      const denied = await start('b').catch((cause: unknown) => cause)
      expect(denied).toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' })
      expect(String(denied)).toMatch(
        /schedule b of jobs belongs to User:ANONYMOUS.*sluice schedule remove jobs b/,
      )
      expect(String(denied)).not.toContain('delete')
      await admin.acls.remove({ principal: 'User:ann' })
      expect(await edit('a')).toMatchObject({
        principal: 'User:ANONYMOUS',
        previousPrincipal: 'User:ann',
      })
    },
    secured,
  )
})

test('get returns the whole definition, which an upsert leaves unchanged', async () => {
  await onSchedule(1, async ({ client: { admin } }) => {
    const bytes = Uint8Array.from({ length: 20_000 }, (_, at) => at * 7)
    const headers = [
      { name: 'b', value: Uint8Array.of(255) },
      { name: 'a', value: undefined },
      { name: 'b', value: new Uint8Array(0) },
    ]
    const definition = {
      cron: '0 9 * * *',
      timeZone: 'Asia/Kolkata',
      catchUpMs: 5,
      key: bytes,
      value: bytes,
      headers,
    }
    await expect(admin.schedules.get('jobs', 'a')).rejects.toMatchObject({
      code: 'RESOURCE_NOT_FOUND',
    })
    await admin.schedules.upsert('jobs', 'a', definition)
    const {
      cron,
      timeZone,
      catchUpMs,
      key,
      value,
      headers: read,
    } = await admin.schedules.get('jobs', 'a')
    const readBack = { cron, timeZone, catchUpMs, key, value, headers: read }
    expect(readBack).toEqual(definition)
    expect(await admin.schedules.upsert('jobs', 'a', readBack)).toMatchObject({
      outcome: 'unchanged',
    })
  })
})
