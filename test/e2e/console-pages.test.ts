/**
 * Every page of the console in Chromium, behind a reverse proxy under a path prefix, on three secured nodes with hostile text
 * in every name that allows it. The tests run in order, and the last one stops the console's node.
 */
// @module-tag release
import { cp, glob, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Browser, type Locator, type Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { entryRecord } from '../../src/features/postgres/sdk/state-topic.ts'
import { Client, serde } from '../../src/app/sdk/index.ts'
import { StreamsApp, StreamsBuilder, windows } from '../../src/features/streams/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { type BackupsView } from '../../src/features/tiered-storage/endpoints.ts'
import { until } from '../chaos/until.ts'
import { hasBrowser, launchBrowser, waitForLogin } from '../processes/browser.ts'
import { sluice } from '../processes/command.ts'
import { auditStaleness, openPage, walkPages } from '../processes/page-audit.ts'
import { type ReverseProxy, startReverseProxy } from '../processes/reverse-proxy.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'
import { WebApi } from '../processes/web-api.ts'

const polling = { timeout: 60_000, interval: 200 }
const password = 'sEcReTmArK'
const hostile = `a/../<img src=x onerror=alert(1)>\u202e%2F?#&"ü${'W'.repeat(60)}`
const longTopic = `long-${'w'.repeat(120)}`
const reasons = ['no such order: 1', 'no such order: 12', 'no such order: 13', hostile]
const otherClusterId = `${'B'.repeat(21)}A`
const logger = { debug() {}, info() {}, warn() {}, error() {} }
const cleanups: (() => Promise<unknown>)[] = []

let dir: string
let running: TemporaryCluster
let client: Client
let api: WebApi
let viewer: WebApi
let proxy: ReverseProxy

function own<T extends AsyncDisposable>(resource: T): T {
  cleanups.unshift(async () => resource[Symbol.asyncDispose]())
  return resource
}

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'sluice-console-'))
  cleanups.unshift(async () => rm(dir, { recursive: true, force: true }))
  const set = [
    longFetchTimeout,
    'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    `sasl.jaas.config=ScramLoginModule required username="admin" password="${password}";`,
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users=User:admin',
    'http.plaintext.auth.enable=true',
    'offsets.topic.num.partitions=1',
    'transaction.state.log.num.partitions=1',
    `broker.rack=${hostile}`,
    `remote.log.storage.url=${pathToFileURL(dir).href}`,
    'remote.log.manager.task.interval.ms=200',
    'remote.log.upload.interval.ms=200',
  ]
  running = own(await startTemporaryCluster({ set }))
  const http = running.status.nodes[0]?.http ?? ''
  ;[api, viewer] = [new WebApi(http, `admin:${password}`), new WebApi(http, `viewer:${password}`)]
  proxy = own(await startReverseProxy(http, dir))
  const sasl = { username: 'admin', password }
  client = new Client({
    bootstrap: running.bootstrap,
    sasl,
    clientId: hostile,
    logger,
    requestTimeoutMs: 60_000,
  })
  cleanups.unshift(async () => client.close({ timeoutMs: 1 }).catch(() => undefined))
  await addData()
  await addUsers()
  await addRestorePoints()
})

afterAll(async () => {
  for (const cleanup of cleanups) await cleanup()
})

async function addData(): Promise<void> {
  const { admin } = client
  const tiered = { 'remote.storage.enable': 'true' }
  await admin.createTopic('orders', {
    assignments: [
      [1, 2, 3],
      [1, 3, 2],
    ],
    config: { ...tiered, 'retention.ms': '259200000' },
  })
  await admin.createTopic('hidden', { partitions: 1, config: tiered })
  await admin.createTopic(longTopic, { partitions: 1, config: { 'cleanup.policy': 'compact' } })
  await admin.createTopic('orders.dead', { partitions: 1 })
  await waitForMetadata(client)
  const producer = client.producer()
  const record = { key: hostile, value: hostile, headers: { [hostile]: hostile } }
  await producer.sendMany('orders', [record, record])
  await producer.send('hidden', record)
  for (const reason of reasons) {
    const headers = {
      'dead-letter-reason': reason,
      'dead-letter-topic': 'orders',
      'dead-letter-group': hostile,
    }
    await producer.send('orders.dead', { value: hostile, headers })
  }
  await client
    .producer({ transactionalId: hostile })
    .transaction(async (tx) => tx.send('hidden', record))
  for (const group of [hostile, '..'])
    await admin.groups.resetOffsets(group, 'earliest', { topic: 'orders' })
  await admin.groups.resetOffsets('hidden', 'earliest', { topic: 'hidden' })

  const source = own(await TestCluster.start({ brokers: 1, ports: 'auto', logger }))
  await using sourceClient = new Client({ bootstrap: source.bootstrap, logger })
  await sourceClient.admin.createTopic('mirrored', { partitions: 1 })
  await sourceClient.producer().send('mirrored', record)
  await admin.mirrors.start({
    from: source.bootstrap,
    topics: 'mirrored|<img>',
    groups: '',
    copiesAcls: false,
  })
}

/** Adds internal topics, so it must come after the checks that count topics. */
async function addJobs(): Promise<void> {
  const { admin } = client
  const record = { key: hostile, value: hostile, headers: { [hostile]: hostile } }
  {
    await using queue = client.queue('orders', { group: 'workers' })
    await new Promise((resolve, reject) => void queue.run(resolve).catch(reject))
  }
  await client.producer().send('orders', { ...record, delayMs: 3_600_000 })
  await admin.alterConfig({ type: 'topic', name: 'orders' }, { 'sluice.iceberg.mode': 'schema' })
  await admin.tables.flush('orders')
  await admin.schedules.upsert('orders', hostile, {
    cron: '@yearly',
    skipIfUnfinishedIn: 'workers',
    ...record,
  })
}

/** `viewer` may describe the cluster and `orders`, and `ann` may only read `orders` in two groups. */
async function addUsers(): Promise<void> {
  const { admin } = client
  for (const user of ['viewer', 'ann', hostile]) await admin.users.set(user, password)
  await admin.acls.add([
    { principal: 'User:viewer', operation: 'describe', resourceType: 'cluster', name: '*' },
    { principal: 'User:viewer', operation: 'describe', resourceType: 'topic', name: 'orders' },
    { principal: 'User:ann', operation: 'read', resourceType: 'topic', name: 'orders' },
    { principal: 'User:ann', operation: 'read', resourceType: 'group', name: hostile },
    { principal: 'User:ann', operation: 'read', resourceType: 'group', name: '..' },
    { principal: `User:${hostile}`, operation: 'read', resourceType: 'group', name: hostile },
  ])
  await admin.quotas.set({ user: hostile }, { producer_byte_rate: 1_000_000 })
  await waitForMetadata(client)
}

async function seriesFiles(pattern: string): Promise<readonly string[]> {
  const names: string[] = []
  for await (const name of glob(`*/backups/*/${pattern}`, { cwd: dir })) names.push(name)
  return names
}

/** Takes one restore point of two topics, and gives another cluster in the same store a copy of it. */
async function addRestorePoints(): Promise<void> {
  const cluster = { type: 'cluster', name: '' } as const
  await client.admin.alterConfig(cluster, { 'backup.topics': 'orders|hidden' })
  const head = await until('the cluster has a restore point', polling.timeout, async () =>
    (await seriesFiles('head.json')).at(0),
  )
  await client.admin.alterConfig(cluster, { 'backup.topics': undefined })
  const [clusterId = ''] = head.split('/')
  await cp(join(dir, clusterId, 'backups'), join(dir, otherClusterId, 'backups'), {
    recursive: true,
  })
}

test('the broker, mirror, tiered storage and backup routes report the cluster, filtered by ACLs and without secrets', async () => {
  const storedBytes = async (): Promise<number | undefined> =>
    (await api.call('GET /tiered-storage')).brokers[0]?.storedBytes
  await expect.poll(storedBytes, polling).toBeGreaterThan(0)
  await expect
    .poll(async () => (await api.call('GET /mirrors'))[0]?.topics, polling)
    .toMatchObject([{ name: 'mirrored', state: 'caught-up', endOffset: 1, lag: 0 }])
  await expect
    .poll(async () => (await api.call('GET /backups')).backups, polling)
    .toMatchObject([{ name: 'hidden' }, { name: 'orders', partitionCount: 2, offsetCount: 2 }])
  const { directories, partitions } = await viewer.call('GET /brokers/{broker}', { name: '1' })
  expect(directories).toMatchObject([{ state: 'online' }])
  expect(partitions).toMatchObject(
    [0, 1].map((partition) => ({
      topic: 'orders',
      partition,
      isLeader: true,
      path: directories?.[0]?.path,
    })),
  )
  expect((await viewer.call('GET /backups')).backups).toMatchObject([{ name: 'orders' }])
  expect(await viewer.call('GET /mirrors')).toMatchObject([{ topics: [] }])
  expect(await viewer.call('GET /topics')).toMatchObject([{ name: 'orders', retention: null }])
  await expect(viewer.call('GET /brokers/{broker}/config', { name: '1' })).rejects.toThrow('403')
  await expect(api.call('GET /brokers/{broker}', { name: '7' })).rejects.toThrow('404')
  const config = await api.call('GET /brokers/{broker}/config', { name: '1' })
  expect(config.find(({ key }) => key === 'sasl.jaas.config')?.value).toBe('[hidden]')
})

test('the backup route reports the restore points of sluice backup status, filtered by ACLs', async () => {
  const { stdout } = await sluice([
    'backup',
    'status',
    '--store',
    pathToFileURL(dir).href,
    '--json',
  ])
  const printed = JSON.parse(stdout) as BackupsView['restorePoints']
  expect(printed).toHaveLength(2)
  const { restorePoints } = await api.call('GET /backups')
  expect(restorePoints).toEqual(
    printed.map((point) => ({ ...point, ageMs: expect.any(Number) as unknown })),
  )
  const whole = restorePoints.find(({ clusterId }) => clusterId !== otherClusterId)
  expect(whole).toMatchObject({ topicCount: 3, credentials: 'omitted' })
  expect(whole?.omittedTopics).toContain('mirrored')
  const visible = (await viewer.call('GET /backups')).restorePoints
  expect(visible).toMatchObject([{ clusterId: whole?.clusterId, topicCount: 1, omittedTopics: [] }])
  expect(visible[0]?.topics).toEqual(['orders'])
  expect(visible[0]?.bytes).toBeGreaterThan(0)
  expect(visible[0]?.bytes).toBeLessThan(whole?.bytes ?? 0)
})

describe.runIf(hasBrowser)('in the browser', () => {
  let browser: Browser
  let page: Page
  const scriptErrors: string[] = []
  /** One page of each kind. */
  let hashes: readonly string[] = []

  beforeAll(async () => {
    browser = own(await launchBrowser())
    page = await browser.newPage({ timezoneId: 'Asia/Kolkata' })
    page.setDefaultTimeout(60_000)
    page.on('pageerror', (error) => scriptErrors.push(error.message))
    await page.goto(proxy.base)
  })

  async function logIn(user: string): Promise<void> {
    await tabTo(page.getByLabel('User'))
    await page.keyboard.insertText(user)
    await page.keyboard.press('Tab')
    await page.keyboard.insertText(password)
    await page.keyboard.press('Enter')
    await waitForLogin(page, user)
  }

  /** Presses Tab until the element has the focus. */
  async function tabTo(target: Locator, key = 'Tab'): Promise<void> {
    await target.waitFor()
    const focused = target.and(page.locator(':focus'))
    for (let count = 0; count < 60 && (await focused.count()) === 0; count++)
      await page.keyboard.press(key)
    expect(await focused.count()).toBe(1)
  }

  test('every page is readable in light and dark, fits 390 px, works without a mouse and escapes data', async () => {
    await addJobs()
    const builder = new StreamsBuilder()
    const text = { key: serde.string, value: serde.string }
    const orders = builder.stream(client.topic('orders', text))
    orders.to(client.topic(longTopic, text))
    orders
      .mapValues(() => undefined)
      .groupByKey()
      .windowedBy(windows.sliding({ differenceMs: 1000, graceMs: 0 }))
      .count({ store: 'recent' })
    await using app = new StreamsApp(client, builder.build(), { applicationId: 'copier' })
    await app.start()
    await expect
      .poll(async () => (await api.call('GET /streams'))[0], polling)
      .toMatchObject({
        topology: [{ reads: ['orders'], outputs: [longTopic] }],
        operators: [{ operator: 'recent' }],
      })
    await logIn('admin')
    await page.evaluate("location.hash = '#/overview'")
    await page.getByText('The cluster is healthy').waitFor()
    await client.admin.createTopic('copy.postgres-sink', { partitions: 1 })
    const status = { state: 'failed', lag: 12, error: hostile, reportedAtMs: Date.now() }
    await client.producer().send('copy.postgres-sink', entryRecord('status', status))
    const first = [
      '#/overview',
      '#/topics/orders/records',
      `#/groups/${encodeURIComponent(hostile)}`,
      '#/queues/orders.dead',
      '#/queues/orders/workers?state=scheduled',
    ]
    const expected = {
      overview: /Sink copy has failed.*all in sync/s,
      topics: /delete3 d, tiered/,
      'topics/*/records': /cleanup policy deleteretention 3 d, tiered.*:\d\d\.\d+ UTC\+05:30/,
      'topics/*/settings':
        /Cleanup and retention.*retention\.ms.*Overrides.*remote\.storage\.enable.*Defaults/,
      'groups/*': /This group is inactive/,
      streams: /output.*Watermark.*Held by.*Unmatched.*recent/s,
      'brokers/*': /Log directories.*online.*orders-0leader/,
      'brokers/*/settings': /sasl\.jaas\.config.*\[hidden\]/,
      tables: /ordersrunningschema22/,
      'tables/*': /2 records could not be converted.*ENDPOINT 'http.*\/\w+\/iceberg'.*file:/s,
      connectors: /Sink copy has failed.*copysinkfailed12 offsets/s,
      mirrors: /mirroredcaught up/,
      storage:
        /Restore point\d+ \w+ ago.*Users cannot be restored.*:\d\d UTC\+05:30.*3 of \d.*omitted.*Tiered topics.*orders/,
      why: /UTC\+05:30/,
    }
    const visits = await walkPages(page, { first, expected, checksLooks: true })
    hashes = visits.map(({ hash }) => hash)
    expect(
      visits.flatMap(({ kind, problems, alerts }) =>
        [...problems, ...alerts].map((one) => `${kind}: ${one}`),
      ),
    ).toEqual([expect.stringMatching(/^overview: !\nSink copy has failed/)])
    expect(scriptErrors).toEqual([])
    expect(visits.map(({ kind }) => kind)).toEqual(expect.arrayContaining(Object.keys(expected)))
    expect(
      visits.filter(
        ({ text: shown }) => shown.includes(password) || shown.includes('Page not found'),
      ),
    ).toEqual([])
  })

  test('every kind of page warns of stale data when one of its requests fails, or all hang', async () => {
    await using context = await browser.newContext({
      storageState: await page.context().storageState(),
    })
    const timed = await context.newPage()
    await timed.clock.install()
    await timed.goto(proxy.base)
    await waitForLogin(timed, 'admin')
    expect(hashes.length).toBeGreaterThan(25)
    for (const hash of hashes) expect.soft(await auditStaleness(timed, hash), hash).toEqual([])
  })

  test('by keyboard, the Delete button of one reason deletes only the dead-letter records with exactly that reason', async () => {
    await tabTo(page.getByRole('link', { name: 'Queues', exact: true }).first(), 'Shift+Tab')
    await page.keyboard.press('Enter')
    await tabTo(page.getByRole('link', { name: 'orders.dead' }))
    await page.keyboard.press('Enter')
    const rows = page.getByRole('table', { name: 'Reasons' }).getByRole('row')
    await tabTo(
      rows
        .filter({ has: page.getByText('no such order: 1', { exact: true }) })
        .getByRole('button', { name: 'Delete' }),
    )
    await page.keyboard.press('Enter')
    const dialog = page.getByRole('dialog')
    await dialog.getByText(/\b1 dead-letter record\b/).waitFor()
    await tabTo(dialog.getByRole('button', { name: 'Delete' }))
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: '3 dead-letter records, by reason' }).waitFor()
    const { dead } = await api.call('GET /topics/{topic}/queue', { name: 'orders.dead' })
    expect(dead.reasons.map(({ reason }) => reason).toSorted()).toEqual(reasons.slice(1).toSorted())
  })

  test('a group named .. or with a slash can be opened and changed through the proxy', async () => {
    for (const group of ['..', hostile]) {
      await openPage(page, `#/groups/${encodeURIComponent(group)}`)
      await page.getByRole('button', { name: 'Reset offsets' }).press('Enter')
      await page.getByLabel('Reset to').fill('latest')
      await page.getByText('and skip 2').waitFor()
      await page.keyboard.press('Enter')
      await page.getByText('0 records behind').waitFor()
    }
  })

  test('a user with few ACLs gets no error banner and no hidden name on any page', async () => {
    await page.getByRole('button', { name: 'Log out' }).click()
    await logIn('ann')
    const visits = await walkPages(page, {
      first: ['#/overview'],
      expected: { overview: /require the describe permission.*Broker 1/, groups: /inactive/ },
    })
    expect(
      visits.flatMap(({ kind, problems, alerts }) =>
        [...problems, ...alerts].map((one) => `${kind}: ${one}`),
      ),
    ).toEqual([])
    expect(visits.filter(({ text }) => /hidden|mirrored|copier/.test(text))).toEqual([])
    expect(visits.map(({ kind }) => kind)).toEqual(
      expect.arrayContaining(['topics/*/settings', 'groups/*', 'storage']),
    )
    expect(scriptErrors).toEqual([])
  })

  test('a corrupt restore point is reported, but not that of another cluster, and the tiered topics stay listed', async () => {
    for (const name of await seriesFiles('points/*.point'))
      await writeFile(join(dir, name), 'corrupt')
    await expect
      .poll(async () => (await api.call('GET /backups')).restorePointProblems, polling)
      .toHaveLength(2)
    await page.getByRole('button', { name: 'Log out' }).click()
    await logIn('viewer')
    await openPage(page, '#/storage')
    await page.getByRole('alert').getByText('wrong checksum').waitFor()
    await page.getByRole('link', { name: 'orders' }).waitFor()
    const text = await page.locator('main').textContent()
    expect(text).not.toContain(otherClusterId)
    expect(text).not.toContain('No restore points')
  })

  test('when its own node is down, the console says so once and keeps the last data', async () => {
    await openPage(page, '#/overview')
    await running.cluster.kill(1)
    await page.getByText('Node 1 is not responding').waitFor()
    await expect.poll(async () => page.getByRole('alert').count(), polling).toBe(1)
    expect(await page.getByRole('link', { name: 'Broker 1' }).count()).toBe(1)
  })
})
