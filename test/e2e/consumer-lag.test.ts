/** The CLI, the SDK, the JSON API, the console and the metrics report the same figures for a group. */
// @module-tag release
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { hasBrowser, launchBrowser } from '../processes/browser.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { WebApi } from '../processes/web-api.ts'

let running: TemporaryCluster
let http: string
let api: WebApi

beforeAll(async () => {
  running = await startTemporaryCluster({
    nodeCount: 1,
    set: [
      'offsets.topic.num.partitions=1',
      'transaction.state.log.num.partitions=1',
      'share.coordinator.state.topic.num.partitions=1',
    ],
  })
  http = running.status.nodes[0]?.http ?? ''
  api = new WebApi(http)
})

afterAll(async () => running[Symbol.asyncDispose]())

async function describeWithCli(group: string) {
  const args = ['group', 'describe', group, '--json', '--bootstrap', running.bootstrap]
  return JSON.parse((await sluice(args)).stdout) as {
    partitions: { topic: string; lag: number }[]
    scheduled?: unknown
  }
}

/** Returns a metric's samples for a group. Every topic has one partition. */
async function samplesOf(name: string, group: string) {
  const metrics = await (await fetch(`http://${http}/metrics`)).text()
  const sample = new RegExp(`^${name}\\{consumergroup="${group}",topic="([^"]+)".* (\\d+)$`, 'gm')
  return Array.from(metrics.matchAll(sample), ([, topic = '', count]) => ({
    topic,
    count: Number(count),
  })).toSorted((one, other) => one.topic.localeCompare(other.topic))
}

test('lag excludes deleted records and includes transaction markers in every interface', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  const { admin } = client

  // Each group consumes the topic of the same name.
  const expected = { behind: 9, deleted: 2, marker: 1 }
  for (const topic of Object.keys(expected)) await admin.createTopic(topic, { partitions: 1 })
  await using producer = client.producer()
  for (const topic of ['behind', 'deleted'])
    await Promise.all(Array.from({ length: 10 }, async () => producer.send(topic, { value: 'v' })))
  await using transactional = client.producer({ transactionalId: 'writer' })
  await transactional.transaction(async (tx) => tx.send('marker', { value: 'v' }))
  for (const topic of Object.keys(expected))
    await admin.groups.resetOffsets(topic, { offset: 1 }, { topic })
  await admin.deleteRecords('deleted', [{ partition: 0, before: 8 }])

  async function lagsOf(group: string): Promise<object> {
    const { partitions } = await admin.groups.describe(group)
    const { lag, stuck } = await api.call('GET /groups/{group}', { name: group })
    const cli = (await describeWithCli(group)).partitions[0]?.lag
    const metric = (await samplesOf('kafka_consumergroup_lag', group))[0]?.count
    return { cli, sdk: partitions[0]?.lag, api: lag, metric, isStuck: stuck !== null }
  }
  for (const [group, lag] of Object.entries(expected))
    await expect
      .poll(async () => lagsOf(group), { timeout: 30_000, interval: 250 })
      .toEqual({ cli: lag, sdk: lag, api: lag, metric: lag, isStuck: group !== 'marker' })

  for (const [topic, count] of Object.entries({ behind: 0, deleted: 7, marker: 0 }))
    await expect
      .poll(async () => samplesOf('sluice_consumergroup_missed_records', topic), {
        timeout: 30_000,
      })
      .toEqual([{ topic, count }])
  const overtaken = client.consumer().batches('deleted', { from: 1 })
  await expect(overtaken.next()).rejects.toMatchObject({ code: 'OFFSET_OUT_OF_RANGE' })
  expect(await (await fetch(`http://${http}/metrics`)).text()).toMatch(
    /^sluice_fetch_out_of_range_total [1-9]/m,
  )
}, 120_000)

test('the jobs that are deleted while a queue has no worker count as missed', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  await client.admin.createTopic('mails', { partitions: 1 })
  const producer = client.producer()
  await producer.send('mails', { value: 'done' })
  {
    await using queue = client.queue('mails', { group: 'mailer', from: 'earliest' })
    await new Promise((resolve, reject) => void queue.run(resolve).catch(reject))
  }
  for (const value of ['a', 'b', 'c']) await producer.send('mails', { value })
  await client.admin.deleteRecords('mails', [{ partition: 0, before: 3 }])
  await expect
    .poll(async () => samplesOf('sluice_consumergroup_missed_records', 'mailer'), {
      timeout: 30_000,
    })
    .toContainEqual({ topic: 'mails', count: 2 })
}, 120_000)

test('every interface counts a share group’s unfinished jobs, delayed jobs and jobs in a long backoff', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  const { admin } = client
  for (const topic of ['jobs', 'other']) await admin.createTopic(topic, { partitions: 1 })
  const producer = client.producer()
  const hourMs = 3_600_000
  for (const topic of ['jobs', 'jobs', 'other'])
    await producer.send(topic, { value: 'delayed', delayMs: hourMs })
  await producer.send('jobs', { value: 'failing' })
  const queue = client.queue('jobs', { group: 'resize' })
  await queue.run(async () => Promise.reject(new Error('no')), {
    retry: { backoff: { initialMs: hourMs, maxMs: hourMs } },
    onAttemptFailed: async () => queue.close(),
  })
  for (const value of ['a', 'b', 'c']) await producer.send('jobs', { value })

  const lagsOf = (partitions: readonly { lag: number | null }[]) => partitions.map(({ lag }) => lag)
  async function figures(): Promise<object> {
    const described = {
      cli: await describeWithCli('resize'),
      sdk: await admin.groups.describe('resize'),
      api: await api.call('GET /groups/{group}', { name: 'resize' }),
    }
    const metrics = {
      lags: (await samplesOf('kafka_consumergroup_lag', 'resize')).map(({ count }) => count),
      scheduled: await samplesOf('sluice_share_group_scheduled_records', 'resize'),
    }
    const entries = Object.entries(described).map(
      ([name, { partitions, scheduled }]) =>
        [name, { lags: lagsOf(partitions), scheduled }] as const,
    )
    return { ...Object.fromEntries(entries), metrics }
  }
  const scheduled = [
    { topic: 'jobs', count: 2 },
    { topic: 'jobs.resize.retry', count: 1 },
  ]
  const expected = { lags: [3, 0], scheduled }
  await expect
    .poll(figures, { timeout: 30_000, interval: 250 })
    .toEqual({ cli: expected, sdk: expected, api: expected, metrics: expected })
  await expect
    .poll(async () => samplesOf('sluice_share_group_waiting_jobs', 'resize'), { timeout: 30_000 })
    .toEqual([{ topic: 'jobs', count: 3 }])
  expect(await api.call('GET /groups')).toContainEqual(
    expect.objectContaining({ group: 'resize', lag: 3, scheduled }),
  )

  if (!hasBrowser) return
  await using browser = await launchBrowser()
  const page = await browser.newPage()
  await page.goto(`http://${http}/#/groups/resize`)
  await page.getByText(/2 for jobs, 1 for jobs\.resize\.retry/).waitFor()
}, 120_000)

test('the lag of a partition without a leader is unknown, not zero, in every interface', async () => {
  await using three = await startTemporaryCluster({ set: ['offsets.topic.num.partitions=1'] })
  await using client = new Client({ bootstrap: three.bootstrap })
  const address = three.status.nodes[0]?.http ?? ''
  const web = new WebApi(address)
  await client.admin.createTopic('orders', { assignments: [[3]] })
  await using producer = client.producer()
  await Promise.all(Array.from({ length: 7 }, async () => producer.send('orders', { value: 'v' })))
  await client.admin.groups.resetOffsets('billing', 'earliest', { topic: 'orders' })
  const polling = { timeout: 60_000, interval: 250 }
  const figures = async (): Promise<object> => ({
    groups: await web.call('GET /groups'),
    topics: await web.call('GET /topics'),
  })
  const shows = (isLagKnown: boolean): object => ({
    groups: [{ lag: 7, isLagKnown }],
    topics: [{ readers: [{ lag: 7, isLagKnown }], recordCount: isLagKnown ? 7 : null }],
  })
  const chart = async (group?: string): Promise<readonly (number | null)[]> => {
    const input = { range: 'recent', ...(group !== undefined && { group }) } as const
    return (await web.call('GET /history', { input })).lag
  }
  await expect.poll(figures, polling).toMatchObject(shows(true))
  // A point can still change until the next one has a sample, so wait for two.
  for (const group of ['billing', undefined])
    await expect
      .poll(async () => figures().then(async () => (await chart(group)).join()), polling)
      .toMatch(/,7,7(,|$)/)

  await three.cluster.stop(3)
  await expect.poll(figures, polling).toMatchObject(shows(false))
  // Two whole steps of the chart, during which the status is polled.
  await expect
    .poll(async () => figures().then(async () => (await chart('billing')).slice(-3)), polling)
    .toEqual([null, null, null])
  for (const points of [await chart('billing'), await chart()])
    expect(new Set(points.slice(points.indexOf(7)))).toEqual(new Set([7, null]))
  for (const { http: node } of three.status.nodes.slice(0, 2))
    expect(await (await fetch(`http://${node}/metrics`)).text()).not.toMatch(
      /^kafka_consumergroup_lag/m,
    )
  const cli = await sluice([
    'group',
    'lag',
    'billing',
    '--timeout',
    '1s',
    '--bootstrap',
    three.bootstrap,
  ])
  expect([cli.status === 0, cli.stdout]).toEqual([false, ''])
  expect(cli.stderr).toContain('orders')

  if (!hasBrowser) return
  await using browser = await launchBrowser()
  const page = await browser.newPage()
  for (const path of ['', 'topics', 'topics/orders', 'groups', 'groups/billing']) {
    await page.goto(`http://${address}/#/${path}`)
    await page
      .getByText(/unknown \(about 7\)/)
      .first()
      .waitFor()
    expect(await page.getByText('up to date').count()).toBe(0)
  }
}, 180_000)

test('consume --group stops at deleted records, and continues after the command in its error', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  await client.admin.createTopic('gaps', { partitions: 1 })
  await using producer = client.producer()
  for (const value of ['a', 'lost', 'b']) await producer.send('gaps', { value })
  const run = async (line: string) => sluice([...line.split(' '), '--bootstrap', running.bootstrap])
  const consume = 'consume gaps --group gaps --max 1'
  expect((await run(consume)).stdout).toBe('a\n')
  await client.admin.deleteRecords('gaps', [{ partition: 0, before: 2 }])
  const { stdout, stderr } = await run(consume)
  expect(stdout).toBe('')
  expect(stderr).toContain('Offsets 1 to 1 of gaps-0 were deleted before group gaps read them')
  const [, reset = ''] = /run: sluice (.*)$/m.exec(stderr) ?? []
  await run(reset)
  expect((await run(consume)).stdout).toBe('b\n')
})
