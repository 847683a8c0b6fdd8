/** Schedules, deduplication IDs and the jobs of a queue on a real node: the CLI and the JSON API. */
// @module-tag release
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client, serde, topic } from '../../src/app/sdk/index.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { WebApi } from '../processes/web-api.ts'

let running: TemporaryCluster
let api: WebApi

const cli = async (...args: string[]) =>
  sluice([...args, '--bootstrap', running.bootstrap], { input: 'one\ntwo\n' })
const json = async (...args: string[]): Promise<unknown> =>
  JSON.parse((await cli(...args, '--json')).stdout)

beforeAll(async () => {
  running = await startTemporaryCluster({ nodeCount: 1 })
  api = new WebApi(running.status.nodes[0]?.http ?? '')
  await api.call('POST /topics', { input: { name: 'jobs' } })
})

afterAll(async () => running[Symbol.asyncDispose]())

test('the CLI and the JSON API show and change the same schedule', async () => {
  const set = ['schedule', 'set', 'jobs', 'yearly', '--value', 'x', '--cron']
  const invalid = await cli(...set, '0 25 * * *')
  expect(invalid.stderr).toContain('"0 25 * * *" is invalid')
  expect(
    await json(
      ...set,
      '0 9 1 1 *',
      '--time-zone',
      'Asia/Tokyo',
      '--catch-up',
      '0',
      '--header',
      'a=b',
    ),
  ).toMatchObject({ outcome: 'created', catchUpMs: 0 })
  const input = {
    name: 'yearly',
    cron: '0 9 1 1 *',
    timeZone: 'Asia/Tokyo',
    catchUpMs: 0,
    value: 'x',
    headers: { a: 'b' },
  }
  const same = await api.call('PUT /topics/{topic}/schedules', { name: 'jobs', input })
  expect(same.summary).toMatch(/is unchanged. Next occurrence: \d+-01-01T00:00:00.000Z/)
  expect((await cli('schedule', 'run', 'jobs', 'yearly')).stdout).toContain('has run')
  expect((await cli('schedule', 'pause', 'jobs', 'yearly')).stdout).toContain('is paused')
  const listed = await api.call('GET /topics/{topic}/schedules', { name: 'jobs' })
  expect(listed).toMatchObject([{ isPaused: true, value: 'x' }])
  expect(await json('schedule', 'list', 'jobs')).toEqual(listed)
  expect(await cli('schedule', 'remove', 'jobs', 'yearly')).toMatchObject({ status: 0 })
  await expect(
    api.call('POST /topics/{topic}/schedules/resume', { name: 'jobs', input: { name: 'yearly' } }),
  ).rejects.toThrow('404')
})

test('the CLI replaces and cancels a record by its deduplication ID', async () => {
  await cli(
    'produce',
    'jobs',
    '--delay',
    '1d',
    '--deduplication-id',
    'a',
    '--if-pending',
    'replace',
  )
  expect(await json('scheduled', 'list', 'jobs')).toMatchObject({
    count: 1,
    records: [{ value: 'two', deduplicationId: 'a' }],
  })
  expect(await json('scheduled', 'cancel', 'jobs', '--deduplication-id', 'a')).toMatchObject({
    count: 1,
  })
})

test('the CLI reports the duplicates within a window', async () => {
  const flags = ['--deduplication-id', 'b', '--deduplication-window', '1h']
  expect(await json('produce', 'jobs', ...flags)).toMatchObject({ acknowledged: 2, duplicates: 1 })
  expect((await cli('produce', 'jobs', ...flags)).stderr).toContain('2 discarded as duplicates')
})

test('the CLI and the JSON API retry a dead job for other readers only on request', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  const queue = await client.jobs('audited', { retry: { attempts: 1 }, results: true })
  await client.admin.alterConfig(
    { type: 'topic', name: 'audited' },
    { 'sluice.iceberg.mode': 'string' },
  )
  await client.admin.groups.resetOffsets('audit', 'latest', { topic: 'audited' })
  const worker = queue.work(async () => Promise.reject(new Error('down')))
  const added = await queue.addMany([1, 2, 3, 4])
  await Promise.allSettled(added.map(async (job) => job.result()))
  await worker.close()
  const run = async (isForAll: boolean, ...args: string[]) => {
    const { status, stderr } = await cli(...args, ...(isForAll ? ['--all-groups'] : []))
    if (status !== 0) throw new Error(stderr)
  }
  const paths: ((id: string, allGroups: boolean) => Promise<unknown>)[] = [
    async (id, allGroups) => run(allGroups, 'dlq', 'retry', 'audited.dead', id),
    async (id, allGroups) => run(allGroups, 'job', 'retry', 'audited', id),
    async (id, allGroups) =>
      api.call('POST /topics/{topic}/queue/retry', {
        name: 'audited.dead',
        input: { id, allGroups },
      }),
    async (id, allGroups) =>
      api.call('POST /topics/{topic}/jobs/retry', {
        name: 'audited',
        input: { group: 'audited', id, allGroups },
      }),
  ]
  for (const [index, retry] of paths.entries()) {
    const job = added[index]
    await expect(retry(job.id, false)).rejects.toThrow('group audit, the Iceberg table of audited')
    expect(await job.state()).toBe('dead')
    await retry(job.id, true)
    expect(await job.state()).toBe('waiting')
  }
})

test('the CLI and the JSON API encode a schedule’s record with the topic’s schemas, as the SDK does', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  const { admin } = client
  await admin.createTopic('reports', { partitions: 1 })
  const fields = [{ name: 'kind', type: 'string' }]
  const reports = topic('reports', {
    key: serde.avro<string>('string'),
    value: serde.avro<{ kind: string }>({ type: 'record', name: 'Report', fields }),
  })
  const record = { key: 'ü', value: { kind: 'Umsätze' } }
  await admin.schedules.upsert(reports, 'a', { cron: '@yearly', ...record })
  const { id } = await admin.schemas.version('reports-value')
  const [key, value] = [JSON.stringify(record.key), JSON.stringify(record.value)]
  const set = ['schedule', 'set', 'reports', 'a', '--cron', '@yearly', '--key', key, '--value']
  const put = async (input: { value: string | { base64: string }; valueSchemaId?: number }) =>
    api.call('PUT /topics/{topic}/schedules', {
      name: 'reports',
      input: { name: 'a', cron: '@yearly', key, ...input },
    })

  for (const flags of [[], ['--value-schema-id', String(id)]])
    expect(await json(...set, value, ...flags)).toMatchObject({ outcome: 'unchanged' })
  for (const input of [{ value }, { value, valueSchemaId: id }])
    expect((await put(input)).summary).toContain('is unchanged')
  const listed = await api.call('GET /topics/{topic}/schedules', { name: 'reports' })
  expect(listed).toMatchObject([{ readableKey: { json: key }, readableValue: { json: value } }])
  expect(await json('schedule', 'list', 'reports')).toEqual(listed)

  for (const invalid of ['{"kind":1}', 'not JSON']) {
    expect((await cli(...set, invalid)).stderr).toMatch(/--value.*does not match the schema/)
    await expect(put({ value: invalid })).rejects.toThrow(
      '400 INVALID_RECORD The value does not match',
    )
  }
  expect(await json(...set, 'raw', '--no-schemas')).toMatchObject({ valueBytes: 3 })
  await put({ value: { base64: btoa('bytes') } })
  expect(await json('schedule', 'list', 'reports')).toMatchObject([{ value: 'bytes' }])
})
