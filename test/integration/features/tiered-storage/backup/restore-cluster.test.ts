/** Tests that a whole-cluster restore brings back each kind of state, and that it can be interrupted anywhere. */
import { beforeAll, expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { restoreCluster } from '../../../../../src/features/tiered-storage/restore/restore-cluster.ts'
import { restoreUnit } from '../../../../../src/features/tiered-storage/restore/restore-unit.ts'
import { type PortableClient } from '../../../../portable-client.ts'
import { serde } from '../../../../../src/client/serde.ts'
import { topic } from '../../../../../src/client/topic-handle.ts'
import { openPoint } from '../../../../sim/scenarios/backup/point-checker.ts'
import { frozenStore } from '../../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { wrapRequests } from '../../../../sim/scenarios/network/wrap-requests.ts'
import { numbers, type TieredFixture, withTieredCluster } from '../tiered/tiered-fixture.ts'
import { cluster, enableBackups, nextPoint } from './point-fixture.ts'

const welcome = { value: 'hello', deduplicationId: 'ann', deduplicationWindowMs: 3_600_000 }
const jobs = topic('jobs', { value: serde.string })
const reminders = topic('reminders', { value: serde.string })
const small = {
  'share.coordinator.state.topic.num.partitions': '1',
  'scheduled.topic.num.partitions': '1',
  'remote.log.manager.task.interval.ms': '1000',
}
const options = { timeoutMs: 30_000 }

let objects: ReadonlyMap<string, Uint8Array>
let before: Awaited<ReturnType<typeof observe>>

/** Runs a worker until `isDone`, and returns each job that it received with its attempt. */
async function work(
  fixture: TieredFixture,
  handle: (value: string) => Promise<void> | void,
  isDone: (seen: readonly string[]) => boolean,
  attempts = 3,
): Promise<readonly string[]> {
  const [seen, stop] = [[] as string[], new AbortController()]
  const running = fixture.client.queue(jobs, { group: 'work' }).run(
    async ({ value }, { attempt }) => {
      seen.push(`${value}/${attempt}`)
      await handle(value)
    },
    { signal: stop.signal, concurrency: 8, retry: { attempts }, deadLetter: 'jobs.dead' },
  )
  await fixture.on.until(() => isDone(seen))
  stop.abort()
  await running
  return seen
}

async function observe(fixture: TieredFixture) {
  const { admin } = fixture
  const overrides = async (resource: Parameters<typeof admin.describeConfig>[0]) =>
    (await admin.describeConfig(resource))
      .filter(
        ({ key, source }) => source === resource.type && !/series|required|log\.mark/.test(key),
      )
      .map(({ key, value }) => `${key}=${value}`)
  return {
    tiered: await fixture.values(),
    start: await fixture.offsetOf({ type: 'earliest' }),
    emptiedStart: await fixture.offsetOf({ type: 'earliest' }, 'emptied'),
    configs: [
      await overrides(cluster),
      await overrides({ type: 'topic', name: 't' }),
      await overrides({ type: 'group', name: 'work' }),
    ],
    offsets: (await admin.groups.describe('billing')).partitions.map((one) => one.committed),
    quotas: await admin.quotas.list(),
    schema: await admin.schemas.version('orders-value'),
    schedules: (await admin.schedules.list()).map(({ name }) => name),
    deadLetters: (await admin.deadLetters.list('jobs.dead')).count,
  }
}

beforeAll(async () => {
  const write = async (fixture: TieredFixture): Promise<void> => {
    const { admin, client } = fixture
    await fixture.create([1])
    for (const name of ['jobs', 'jobs.dead', 'reminders', 'emptied', 'scratch'])
      await admin.createTopic(name, { partitions: 1 })
    await fixture.send(0, 40)
    await fixture.send(0, 3, 'emptied')
    await fixture.awaitLocalStart([1], 30)
    await admin.deleteRecords('t', [{ partition: 0, before: 5 }])
    await admin.deleteRecords('emptied', [{ partition: 0, before: 3 }])
    await admin.groups.resetOffsets('billing', { offset: 7 }, { topic: 't' })
    await admin.quotas.set({ user: 'a/b', clientId: 'c' }, { producer_byte_rate: 1_000_000 })
    await admin.alterConfig(cluster, { 'log.retention.ms': '-1' })
    await admin.alterConfig(
      { type: 'group', name: 'work' },
      { 'share.auto.offset.reset': 'earliest' },
    )
    await admin.schemas.register('orders-value', { text: '"string"' })
    await admin.schedules.upsert(
      reminders,
      'hourly',
      {
        everyMs: 3_600_000,
        countMax: 9,
        skipIfUnfinishedIn: 'work',
        value: 'tick',
      },
      { allowNewGroup: true },
    )
    await using producer = client.producer()
    await producer.send(reminders, { value: 'kept', delayMs: 3_600_000, deduplicationId: 'cart' })
    await producer.send(reminders, welcome)
    await producer.send(reminders, { value: 'soon', delayMs: 40_000 })
    for (const value of ['bad', 'bad']) await producer.send(jobs, { value })
    const failBad = (value: string): void => {
      if (value === 'bad') throw new Error('bad job')
    }
    await work(fixture, failBad, (seen) => seen.length === 2, 1)
    const [first] = (await admin.deadLetters.list('jobs.dead')).records
    await admin.deadLetters.delete('jobs.dead', { ids: [first?.id ?? ''] })
    for (const value of ['done', 'slow', 'done']) await producer.send(jobs, { value })
    const hold = async (value: string): Promise<void> => {
      if (value !== 'slow') return
      await fixture.on.sleep(1000)
      await enableBackups(fixture, 't|jobs.*|reminders|emptied')
      await nextPoint(fixture)
      objects = new Map(fixture.store.objects)
    }
    await work(fixture, hold, (seen) => seen.length === 3)
    before = await observe(fixture)
  }
  await withTieredCluster(1, write, small)
})

async function restore(fixture: TieredFixture, client: PortableClient = fixture.client) {
  const from = await openPoint(frozenStore(objects), fixture.on.cluster.clock, -1)
  return restoreCluster(client, from, options)
}

async function expectRestored(fixture: TieredFixture): Promise<void> {
  const { admin, client, on } = fixture
  expect(await observe(fixture)).toEqual(before)
  expect(before).toMatchObject({
    tiered: numbers(5, 40),
    emptiedStart: 3,
    offsets: [7],
    deadLetters: 1,
  })
  // Only the job that was in flight is left.
  expect((await admin.groups.describe('work')).partitions).toMatchObject([{ lag: 1 }])
  await using producer = client.producer()
  await producer.send(jobs, { value: 'new' })
  const seen = await work(
    fixture,
    () => undefined,
    (all) => all.includes('new/1'),
  )
  expect(seen.map((job) => job.split('/')[0])).toEqual(['slow', 'new'])
  expect(await producer.send(reminders, welcome)).toMatchObject({ isDuplicate: true, offset: 0 })
  await producer.send(reminders, { value: 'duplicate', delayMs: 1, deduplicationId: 'cart' })
  await on.sleep(500)
  // The delay has kept running since the restore point.
  expect(await fixture.values('committed', 'reminders')).toEqual(['hello', 'soon'])
  await admin.scheduled.deliverNow({ topic: reminders, deduplicationId: 'cart' })
  await on.sleep(500)
  expect(await fixture.values('committed', 'reminders')).toEqual(['hello', 'soon', 'kept'])
}

test('a restore brings back records, configs, offsets, queue state, scheduled records, schedules and schemas', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    for (const { machine } of fixture.on.cluster.nodes) machine.wallSkewMs = 300_000
    await fixture.on.sleep(45_000)
    const notRestored = await restore(fixture)
    expect(notRestored.map(({ kind, names }) => [kind, names])).toEqual([['topics', ['scratch']]])
    await expectRestored(fixture)
    await expect(restore(fixture)).rejects.toMatchObject({ code: 'TOPIC_ALREADY_EXISTS' })
  }
  await withTieredCluster(2, check, small)
})

test('a dry run that outlasts a metadata refresh creates nothing, so the restore can follow', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const store = frozenStore(objects)
    const get: typeof store.get = async (...call) => {
      if (call[0].endsWith('.records')) await fixture.on.sleep(6000)
      return store.get(...call)
    }
    const from = await openPoint({ ...store, get }, fixture.on.cluster.clock, -1)
    await restoreCluster(fixture.client, from, { ...options, isDryRun: true })
    expect(await fixture.admin.listTopics({ internal: true })).toEqual([])
    await restore(fixture)
  }
  await withTieredCluster(1, check, { ...small, 'auto.create.topics.enable': 'true' })
})

test('a restore that is interrupted after each of its changes resumes with the same result', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { on } = fixture
    for (const { machine } of on.cluster.nodes) machine.wallSkewMs = 300_000
    await on.sleep(45_000)
    const seen = new Set<string>()
    // Each run appends control batches, which caught-up groups skip.
    const varying = ['records', 'token', 'offset', 'startOffset', 'state']
    const interrupted = new Error('interrupted')
    let runCount = 0
    for (let isDone = false; !isDone; runCount++) {
      const { transport } = on.cluster.clientPorts()
      const wrapped = wrapRequests(transport, (channel) => async (api, request, limits) => {
        const outcome = await channel.request(api, request, limits)
        const change = `${api} ${JSON.stringify(request, (key, value: unknown) => (varying.includes(key) ? undefined : value))}`
        const isLast = change.includes('[{"key":"backup.restore.from"}]')
        if (!/^(alter-|commit-|take-)/.test(api) || seen.has(change) || isLast) return outcome
        seen.add(change)
        throw interrupted
      })
      await using client = on.newClient({}, { transport: wrapped })
      isDone = await restore(fixture, client).then(
        () => true,
        (cause: unknown) => {
          if (cause !== interrupted) throw cause
          return false
        },
      )
    }
    expect(runCount).toBeGreaterThan(10)
    await expectRestored(fixture)
  }
  await withTieredCluster(1, check, small)
})

test('a restore leaves out ACLs or corrupt records only on request, and reports them', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { clock } = fixture.on.cluster
    const { topics } = (await openPoint(frozenStore(objects), clock, -1)).point.document
    const { id = '' } = topics.find(({ name }) => name === 'jobs') ?? {}
    const kept = [...objects].filter(([key]) => !(key.includes(id) && key.endsWith('.records')))
    const { backups, point } = await openPoint(frozenStore(new Map(kept)), clock, -1)
    const acl = {
      resourceType: 'topic',
      patternType: 'literal',
      name: 't',
      principal: 'User:ann',
      host: '*',
      operation: 'read',
      permission: 'allow',
    } as const
    const from = { backups, point: { ...point, document: { ...point.document, acls: [acl] } } }
    await expect(restoreCluster(fixture.client, from, options)).rejects.toThrow(/--no-acls/)
    expect(await fixture.admin.listTopics()).toEqual([])
    const withoutAcls = { ...options, skipsAcls: true }
    await expect(restoreCluster(fixture.client, from, withoutAcls)).rejects.toThrow(/jobs has lost/)
    const skipped: string[] = []
    const onSkipped = (name: string): void => void skipped.push(name)
    const notRestored = await restoreCluster(fixture.client, from, { ...withoutAcls, onSkipped })
    expect([skipped, notRestored.map(({ kind }) => kind)]).toEqual([['jobs'], ['topics', 'acls']])
    expect(await fixture.values()).toEqual(before.tiered)
  }
  await withTieredCluster(1, check, small)
})

test('a restore leaves out the connection limits that are made for the hosts of the source cluster', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { backups, point } = await openPoint(frozenStore(objects), fixture.on.cluster.clock, -1)
    const values = {
      'max.connections': '500',
      'max.connections.per.ip': '0',
      'max.connections.per.ip.overrides': '10.0.0.5:1000',
    }
    const document = { ...point.document, configs: [{ resource: cluster, values }] }
    const from = { backups, point: { ...point, document } }
    const notRestored = await restoreCluster(fixture.client, from, options)
    const set = (await fixture.admin.describeConfig(cluster)).filter(
      ({ key, source }) => key in values && source === 'cluster',
    )
    expect(set.map(({ key }) => key)).toEqual(['max.connections'])
    expect(notRestored.find(({ kind }) => kind === 'cluster-config')?.names).toEqual(
      Object.keys(values).slice(1),
    )
  }
  await withTieredCluster(1, check, small)
})

test('a restore of one topic names its lost deduplication windows, and delayed IDs find only restored jobs', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { admin, client, on } = fixture
    const config = { 'sluice.scheduled.receipt.ms': '600000' }
    await admin.createTopic(jobs, { partitions: 1, config })
    await using producer = client.producer()
    const sendDelayed = async (value: string): Promise<string> => {
      const { id } = await producer.send(jobs, { value, delayMs: 1 })
      await on.sleep(500)
      return id
    }
    await producer.send(jobs, welcome)
    const kept = await sendDelayed('kept')
    await enableBackups(fixture, 'jobs')
    await nextPoint(fixture)
    const from = await openPoint(frozenStore(new Map(fixture.store.objects)), on.cluster.clock, -1)
    const lost = [await sendDelayed('lost'), await sendDelayed('lost')]
    await admin.deleteTopic(jobs)
    const source = from.point.document.topics.find(({ name }) => name === 'jobs')
    const [done] = await restoreUnit(client, { ...from, topic: present(source, 'jobs') }, options)
    expect(done?.notRestored.map(({ message }) => message)).toEqual([
      expect.stringContaining('1 deduplication window'),
    ])
    await using later = on.newClient()
    await later.producer().sendMany(jobs, [{ value: 'new' }, { value: 'new' }, { value: 'new' }])
    const offsetOf = async (id: string) =>
      (await later.admin.queues.getJob(jobs, id, { group: 'work' }))?.offset
    expect(await Promise.all([kept, ...lost].map(offsetOf))).toEqual([1, undefined, undefined])
  }
  await withTieredCluster(1, check, small)
})

test('a restore of one queue names the jobs that only its flows had', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { admin, client, on } = fixture
    const queue = await client.jobs('jobs', { partitions: 1 })
    await queue.add('parent', { children: [queue.job('child')] })
    await on.sleep(500)
    await enableBackups(fixture, 'jobs')
    await nextPoint(fixture)
    const from = await openPoint(frozenStore(new Map(fixture.store.objects)), on.cluster.clock, -1)
    await admin.deleteTopic(jobs)
    const source = from.point.document.topics.find(({ name }) => name === 'jobs')
    const done = await restoreUnit(client, { ...from, topic: present(source, 'jobs') }, options)
    expect(JSON.stringify(done.map(({ notRestored }) => notRestored))).toContain(
      'had 1 waiting or dead job in flows',
    )
  }
  await withTieredCluster(1, check, small)
})

test('a restored queue knows its purged jobs, and retention spares its waiting ones', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { admin, client, on } = fixture
    const queue = await client.jobs('jobs', { partitions: 1 })
    const purged = await queue.add('purged')
    await queue.purge()
    const waiting = await queue.add('waiting')
    await enableBackups(fixture, 'jobs')
    await nextPoint(fixture)
    const from = await openPoint(frozenStore(new Map(fixture.store.objects)), on.cluster.clock, -1)
    await admin.deleteTopic(jobs)
    const source = from.point.document.topics.find(({ name }) => name === 'jobs')
    await restoreUnit(client, { ...from, topic: present(source, 'jobs') }, options)
    await using later = on.newClient()
    const stateOf = async ({ id }: { id: string }) =>
      (await later.admin.queues.getJob(jobs, id, { group: 'jobs' }))?.state
    expect(await stateOf(purged)).toBe('cancelled')
    await admin.alterConfig({ type: 'topic', name: 'jobs' }, { 'retention.ms': '1000' })
    await on.sleep(15_000)
    expect(await stateOf(waiting)).toBe('waiting')
  }
  await withTieredCluster(1, check, { ...small, 'log.retention.check.interval.ms': '1000' })
})
