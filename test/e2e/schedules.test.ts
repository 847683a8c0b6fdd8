/** Schedules, deduplication IDs and the jobs of a queue on a real node: the CLI, the JSON API and the console. */
// @module-tag release
import { once } from 'node:events'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client, serde, topic, RetryAfterError } from '../../src/app/sdk/index.ts'
import { hasBrowser, launchBrowser } from '../processes/browser.ts'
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

test.runIf(hasBrowser)(
  'the console creates, runs, pauses, resumes and removes a schedule',
  async () => {
    await using browser = await launchBrowser()
    const page = await browser.newPage()
    await page.goto(`http://${running.status.nodes[0]?.http}/#/schedules`)
    const dialog = page.getByRole('dialog')
    await page.getByRole('button', { name: 'Set schedule' }).click()
    const fields = { Topic: 'jobs', Name: 'ping', Interval: '2h', Value: 'pong', Maximum: '2' }
    for (const [label, value] of Object.entries(fields))
      await dialog.getByLabel(new RegExp(`^${label}`)).fill(value)
    await dialog.getByRole('button', { name: 'Set schedule' }).click()
    const long = 'invoices-for-all-enterprise-customers-in-every-region'
    const timing = ['--cron', '0 9 * * MON-FRI', '--time-zone', 'America/Argentina/Buenos_Aires']
    await cli('schedule', 'set', 'jobs', long, '--value', 'x', ...timing)
    await page.getByRole('link', { name: long }).waitFor()
    for (const width of [390, 1360]) {
      await page.setViewportSize({ width, height: 800 })
      const hidden = '((it) => it.scrollWidth - it.clientWidth)(document.querySelector(".table"))'
      expect(await page.evaluate(hidden), `hidden pixels at ${width}`).toBe(0)
    }
    await cli('schedule', 'remove', 'jobs', long)
    await page
      .getByRole('row', { name: /ping.*active.*every 2 h/ })
      .getByRole('link', { name: 'ping' })
      .click()
    await page.getByRole('region', { name: 'Record' }).getByText('pong').waitFor()
    await page.getByRole('region', { name: 'Definition' }).getByText('0 of 2').waitFor()
    expect(
      await page.getByRole('region', { name: 'Next times' }).getByRole('listitem').count(),
    ).toBe(2)
    await page.getByRole('button', { name: 'Run now: Run ping' }).click()
    await dialog.getByRole('button', { name: 'Run ping' }).click()
    await page.getByText('None yet').waitFor({ state: 'detached' })
    for (const verb of ['Pause', 'Resume', 'Remove']) {
      await page.getByRole('button', { name: `${verb}: ${verb} ping` }).click()
      await dialog.getByRole('button', { name: `${verb} ping` }).click()
    }
    await page.getByText('No schedules.').waitFor()
  },
)

test.runIf(hasBrowser)(
  'the console lists jobs by state, cancels a running one, and pauses and limits the queue',
  async () => {
    await using client = new Client({ bootstrap: running.bootstrap })
    const { admin } = client
    await admin.createTopic('images', { partitions: 1 })
    await client.producer().send('images', { value: '<b>cat</b>' })
    await using queue = client.queue('images', { group: 'resize' })
    let handlerSignal: AbortSignal | undefined
    const working = queue.run(async (_, { signal }) => {
      handlerSignal = signal
      await once(signal, 'abort')
    })
    await expect.poll(() => handlerSignal, { timeout: 60_000 }).toBeDefined()
    await using browser = await launchBrowser()
    const page = await browser.newPage()
    const dialog = page.getByRole('dialog')
    const confirm = async (name: string, fields: Record<string, string> = {}) => {
      await page.getByRole('button', { name }).click()
      for (const [label, value] of Object.entries(fields))
        await dialog.getByLabel(label).fill(value)
      await dialog.getByRole('button', { name }).click()
      await dialog.waitFor({ state: 'detached' })
    }
    await page.goto(`http://${running.status.nodes[0]?.http}/#/queues`)
    await page
      .getByRole('table', { name: 'Share groups' })
      .getByRole('link', { name: 'images' })
      .click()
    await confirm('Set limits', { Concurrency: '5', Rate: '10', 'Period:': '1 min' })
    await page.getByText('10 per 1 min').waitFor()
    await confirm('Pause queue')
    await page.getByText('This queue is paused').waitFor()
    expect(await admin.queues.limits('resize')).toEqual({
      isPaused: true,
      concurrency: 5,
      rateLimit: { max: 10, intervalMs: 60_000 },
    })
    await confirm('Resume queue')
    await page.getByRole('link', { name: 'Running' }).click()
    await page
      .getByRole('row', { name: /<b>cat<\/b>/ })
      .getByRole('link')
      .click()
    await page.getByRole('region', { name: 'State' }).waitFor()
    await confirm('Cancel job')
    await expect.poll(() => handlerSignal?.aborted, { timeout: 60_000 }).toBe(true)
    await page.getByText('cancelled', { exact: true }).waitFor()
    await queue.close()
    await working
  },
)

test.runIf(hasBrowser)(
  'the CLI and the console count the jobs of all levels alike, and retry them by their IDs',
  async () => {
    await using client = new Client({ bootstrap: running.bootstrap })
    const options = {
      orderBy: String,
      priorities: { high: 2, normal: 1 },
      retry: { when: () => false },
    }
    const hooks = await client.jobs<string>('hooks', options)
    let isFixed = false
    hooks.work(({ value }) => {
      if (!isFixed) throw value === 'slow' ? new RetryAfterError(3_600_000) : new Error('no good')
    })
    const dead = await hooks.add('bad', { priority: 'high', uniqueId: 'bad' })
    const [retrying, waiting] = [await hooks.add('slow'), await hooks.add('slow')]
    await hooks.add('other')
    const counts = async () => Object.values(await hooks.counts()).join(' ')
    await expect.poll(counts, { timeout: 60_000 }).toBe('0 1 0 1 0 2 0')
    const run = async (...args: string[]) => sluice([...args, '--bootstrap', running.bootstrap])
    for (const command of ['job counts', 'job counts hooks'])
      expect((await run(...command.split(' '))).stdout.replaceAll(/ +/g, ' ')).toContain(
        'hooks hooks 0 1 0 1 0 2 0',
      )
    expect((await run('group', 'describe', 'hooks')).stderr).toContain(
      '1 waiting, 0 running, 1 retrying, 0 completed, 2 dead',
    )
    expect((await run('dlq', 'list', 'hooks.dead')).stdout).toContain(`\n${dead.id} `)
    expect((await run('job', 'get', 'hooks', waiting.id)).stdout).toContain(
      `Job ${retrying.id} has the same key`,
    )

    await using browser = await launchBrowser()
    const page = await browser.newPage()
    await page.goto(`http://${running.status.nodes[0]?.http}/#/queues`)
    await page
      .getByRole('row', { name: 'hooks hooks 1 0 1 0 1 2' })
      .getByRole('link')
      .last()
      .click()
    await page.getByRole('link', { name: 'Dead 2' }).waitFor()
    await page.getByRole('row', { name: /other/ }).waitFor()
    await page.getByLabel('Job ID or key').fill('bad')
    await page.keyboard.press('Enter')
    await page.getByText('The filter covers').waitFor()
    isFixed = true
    await page.getByRole('button', { name: 'Retry job' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Retry job' }).click()
    expect(await run('job', 'retry', 'hooks', retrying.id)).toMatchObject({ status: 0 })
    await expect.poll(counts, { timeout: 60_000 }).toBe('0 0 0 0 3 1 0')
    expect((await run('job', 'retry', 'hooks', dead.id)).stderr).toContain('is completed')
  },
)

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
