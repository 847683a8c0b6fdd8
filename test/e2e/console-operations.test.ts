/**
 * An operator's tasks in the console, in Chromium, on three nodes: pages mark what is stale or unknown, and offer the next
 * step. The tests run in order on one cluster. The last ones pause and stop nodes.
 */
import { appendFileSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Browser, type Locator, type Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { nodeDirOf } from '../../src/app/local-cluster/cluster-dir.ts'
import { configFileOf } from '../../src/app/local-cluster/node-process.ts'
import { Client } from '../../src/app/sdk/index.ts'
import { hasBrowser, launchBrowser } from '../processes/browser.ts'
import { sluice } from '../processes/command.ts'
import { startLateApplication } from '../processes/late-application.ts'
import { auditLooks, auditStaleness, openPage } from '../processes/page-audit.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { waitForMetadata, waitForTopic } from '../processes/wait-for-metadata.ts'
import { WebApi } from '../processes/web-api.ts'

const polling = { timeout: 60_000, interval: 200 }
const release = { tags: 'release' } as const
const logger = { debug() {}, info() {}, warn() {}, error() {} }

describe.runIf(hasBrowser)('on three nodes', () => {
  let running: TemporaryCluster
  let client: Client
  let api: WebApi
  let base: string
  let browser: Browser
  let page: Page
  const scriptErrors: string[] = []

  beforeAll(async () => {
    const set = ['offsets.topic.num.partitions=3', 'transaction.state.log.num.partitions=3']
    running = await startTemporaryCluster({ set })
    browser = await launchBrowser()
    const address = running.status.nodes[0]?.http ?? ''
    ;[api, base] = [new WebApi(address), `http://${address}/`]
    client = new Client({ bootstrap: running.bootstrap, clientId: 'shop', logger })
    const config = { 'sluice.deletion.protection': 'true', 'retention.ms': '216000000' }
    await createTopic('orders', { partitions: 2, config })
    await createTopic('deadlines', { partitions: 1 })
    page = await browser.newPage()
    page.setDefaultTimeout(polling.timeout)
    page.on('pageerror', (error) => scriptErrors.push(error.message))
    await page.goto(base)
  })

  afterAll(async () => {
    await browser.close()
    await client.close({ timeoutMs: 1000 }).catch(() => undefined)
    await running[Symbol.asyncDispose]()
    expect(scriptErrors).toEqual([])
  })

  async function createTopic(name: string, options: Parameters<Client['admin']['createTopic']>[1]) {
    await client.admin.createTopic(name, options)
    await waitForTopic(client, name)
  }

  async function confirm(button: Locator, preview: string | RegExp): Promise<void> {
    await button.click()
    const dialog = page.getByRole('dialog')
    await dialog.getByText(preview).first().waitFor()
    await dialog.locator('[type=submit]').click()
    await dialog.waitFor({ state: 'detached' })
  }

  /** The walk of `console-pages.test.ts` does not reach these states. */
  async function expectSound(name: string): Promise<void> {
    expect(await auditLooks(page, name)).toEqual([])
    await page.setViewportSize({ width: 1280, height: 860 })
  }

  const row = (name: string | RegExp): Locator => page.getByRole('row', { name })
  const button = (name: string): Locator => page.getByRole('button', { name, exact: true })

  test('dead jobs are found by key, paged through and retried together, and then count as none', async () => {
    const hooks = await client.jobs<string>('hooks', {
      orderBy: String,
      priorities: { high: 2, normal: 1 },
      retry: { when: () => false },
    })
    let isFixed = false
    const worker = hooks.work(() => {
      if (!isFixed) throw new Error('first line\nsecond line')
    })
    const urgent = await hooks.add('urgent', { priority: 'high' })
    await Promise.all(Array.from({ length: 129 }, async (_, at) => hooks.add(`job ${at}`)))
    await expect.poll(async () => (await hooks.counts()).dead, polling).toBe(130)

    await openPage(page, '#/queues')
    await row('hooks.dead 130').waitFor()
    await page.getByRole('link', { name: '130' }).click()
    const ids = new Set<string | null>()
    for (const range of ['1 to 50', '51 to 100', '101 to 130']) {
      if (ids.size > 0) await page.getByRole('link', { name: 'Next' }).click()
      await page.getByText(`Jobs ${range}`).waitFor()
      const titles = await page.evaluate<string[]>(
        "Array.from(document.querySelectorAll('td a[title]'), (link) => link.title)",
      )
      for (const id of titles) ids.add(id)
    }
    expect([ids.size, await page.getByRole('link', { name: 'Next' }).count()]).toEqual([130, 0])
    await page.getByRole('heading', { name: 'hooks' }).scrollIntoViewIfNeeded()
    await expectSound('dead jobs')

    const find = page.getByLabel('Job ID or key')
    await find.fill('urgent')
    await find.press('Enter')
    await page.getByText('The filter covers').waitFor()
    expect(await page.locator('tbody tr').allInnerTexts()).toEqual([
      expect.stringContaining('urgent'),
    ])
    await find.fill(urgent.id)
    await find.press('Enter')
    expect(await page.locator('dd', { hasText: 'first line' }).innerText()).toContain(
      'line\nsecond',
    )

    await openPage(page, '#/queues/hooks.dead')
    expect(
      await row(/urgent/)
        .getByRole('link', { name: 'View job' })
        .getAttribute('href'),
    ).toMatch(/^#\/queues\/hooks\/hooks\?job=/)

    isFixed = true
    await openPage(page, '#/queues/hooks/hooks?state=dead')
    await confirm(button('Retry all'), '130 dead-letter records of group hooks')
    await expect
      .poll(async () => hooks.counts(), polling)
      .toMatchObject({ dead: 0, completed: 130 })
    await client.admin.queues.pause('hooks')
    await openPage(page, '#/queues')
    await row(/^hooks paused/).waitFor()
    await row('hooks.dead 0').waitFor()
    expect(await api.call('GET /dead-letters')).toEqual([
      { topic: 'hooks.dead', count: 0, isExact: true },
    ])
    await expectSound('paused queue')
    await worker.close()
  })

  test('a list of records follows its fields, an empty one fills, and Search searches again', async () => {
    await openPage(page, '#/topics/orders')
    await page.getByText('No records yet').waitFor()
    expect(await page.locator('.facts').innerText()).toMatch(/protected.*retention 60 h/s)
    const producer = client.producer()
    await producer.sendMany(
      'orders',
      ['a', 'b', 'c'].map((value) => ({ value, partition: 1 })),
    )
    await page.getByRole('cell', { name: 'c', exact: true }).waitFor()

    const search = page.getByLabel('Search records')
    await search.fill('key=bob')
    await search.press('Enter')
    await page.getByText('No records match').waitFor()
    expect(await search.and(page.locator(':focus')).count()).toBe(1)
    await producer.send('orders', { key: 'bob', value: 'tea', partition: 0 })
    await button('Search').click()
    await page.getByRole('cell', { name: 'tea' }).waitFor()

    await openPage(page, '#/topics/orders?start=offset')
    await page.getByLabel('Offset', { exact: true }).fill('2')
    await page.getByLabel('Partition', { exact: true }).selectOption('1')
    await expect.poll(async () => page.locator('td.offset').allInnerTexts(), polling).toEqual(['2'])

    const aborted = client.producer({ transactionalId: 'payer' }).transaction(async (tx) => {
      await tx.send('orders', { value: 'never', partition: 0 })
      throw new Error('aborted')
    })
    await expect(aborted).rejects.toThrow('aborted')
    await expect
      .poll(
        async () => (await api.call('GET /topics/{topic}', { name: 'orders' })).recordCount,
        polling,
      )
      .toBe(6)
    await openPage(page, '#/topics/orders?uncommitted=on')
    await row(/aborted.*never/).waitFor()
    expect(await row(/aborted/).count()).toBe(1)
    await expectSound('aborted record')
  })

  test('every page of the menu warns of stale data when one of its requests fails, or all hang', async () => {
    await using timed = await browser.newPage()
    await timed.clock.install()
    await timed.goto(base)
    await timed.getByRole('heading', { name: 'Overview' }).waitFor()
    const hashes = await timed.evaluate<string[]>(
      "Array.from(document.querySelectorAll('.menu a'), (link) => link.hash)",
    )
    expect(hashes.length).toBeGreaterThan(10)
    for (const hash of hashes) expect.soft(await auditStaleness(timed, hash), hash).toEqual([])

    // The node says how old its own status is.
    const { headers } = await fetch(`${base}api/v1/groups`)
    expect(headers.get('sluice-status-age-ms')).toMatch(/^\d+$/)
    await timed.route('**/v1/groups?*', async (route) =>
      route.fulfill({ json: [], headers: { 'sluice-status-age-ms': '60000' } }),
    )
    await openPage(timed, '#/groups')
    await timed.getByText('takes long to poll the cluster').waitFor()
  })

  test(
    'the timeline covers some of many topics, shows any one, and takes no name for a problem',
    release,
    async () => {
      const names = Array.from({ length: 30 }, (_, at) => `ttl${at}.dead`)
      await Promise.all(
        names.map(async (name) => client.admin.createTopic(name, { partitions: 1 })),
      )
      await waitForMetadata(client)
      const { events, leftOut } = await api.call('GET /why')
      expect(new Set(events.flatMap(({ type, name }) => (type === 'topic' ? name : []))).size).toBe(
        30,
      )
      expect(leftOut).toEqual([expect.stringMatching(/covers 30 of 3\d topics/)])
      await openPage(page, '#/why')
      await expectSound('many events')
      await page.getByLabel('Name of resource').fill('ttl7.dead')
      await page.keyboard.press('Enter')
      await page.getByText('Events of topic ttl7.dead').waitFor()
      await page.getByText('topic ttl7.dead was created').waitFor()
      expect(await page.locator('.trouble').count()).toBe(0)
    },
  )

  test(
    'a client is limited from its row, and the console is not among the clients',
    release,
    async () => {
      await client.producer().send('orders', { value: 'load' })
      await openPage(page, '#/clients')
      await button('Client ID').click()
      await page.reload()
      await row(/^shop/).waitFor()
      expect(await button('Client ID').getAttribute('aria-pressed')).toBe('true')
      expect(await row(/^http/).count()).toBe(0)
      await row(/^shop/).getByRole('button', { name: 'Limit' }).click()
      await page.getByLabel('Value (per broker)').fill('10 MiB')
      await page.getByText('sluice quota set client shop producer_byte_rate=10485760').waitFor()
      await page.keyboard.press('Enter')
      await row(/^shop producer byte rate 10 MiB\/s/).waitFor()
      await expectSound('limited client')
      await button('Own requests').click()
      await row(/^http /).waitFor()
    },
  )

  test('Reset offsets is enabled once the consumers have stopped', release, async () => {
    await using consumer = client.consumer({ group: 'billing', from: 'earliest' })
    const stop = new AbortController()
    const consuming = consumer.run('orders', () => undefined, { signal: stop.signal })
    const committed = async () =>
      (await client.admin.groups.describe('billing').catch(() => undefined))?.partitions[0]
        ?.committed
    await expect.poll(committed, polling).toBeGreaterThan(0)
    await openPage(page, '#/groups/billing')
    await button('Reset offsets').click()
    const dialog = page.getByRole('dialog')
    await dialog.getByRole('alert').waitFor()
    stop.abort()
    await consuming
    await consumer.close()
    await dialog.locator('[type=submit]').click()
    await dialog.waitFor({ state: 'detached' })
    expect(await committed()).toBe(0)
  })

  test('late records are replayed from the page of their application', release, async () => {
    await using app = await startLateApplication(client, 'paths')
    await openPage(page, '#/streams')
    await button('Replay late records').waitFor()
    await expectSound('late records')
    await confirm(button('Replay late records'), 'sluice streams replay paths')
    await page.getByText('Replayed 1 record.').waitFor()
    expect(await app.store('paths').get('ann', 0)).toBe('abc')
    await page.getByRole('link', { name: 'View the dropped records' }).click()
    await row(/late.*b$/).waitFor()
  })

  test('a schedule that has ended offers no Pause', release, async () => {
    await client.admin.schedules.upsert('deadlines', 'once', {
      everyMs: 1000,
      countMax: 1,
      value: 'x',
    })
    await openPage(page, '#/schedules')
    await row(/once.*ended/).waitFor()
    expect(await page.getByRole('button', { name: /Pause/ }).count()).toBe(0)
  })

  test('while its own node hangs, the overview says so, and no longer calls the cluster healthy', async () => {
    await openPage(page, '#/overview')
    const healthy = page.getByText('The cluster is healthy')
    await healthy.waitFor()
    await running.cluster.pause(1)
    try {
      await page.getByText('Node 1 is not responding').waitFor({ timeout: 20_000 })
      expect(await healthy.count()).toBe(0)
      await expectSound('hung node')
    } finally {
      await running.cluster.resume(1)
    }
    await page.locator('.stale').waitFor({ state: 'detached' })
  })

  test('Live resumes after its node has restarted', release, async () => {
    await Promise.all([
      page.waitForResponse(/follow=true/),
      openPage(page, '#/topics/orders?live=on'),
    ])
    await running.cluster.stop(1)
    // A node that starts is not ready for too short a time to rely on.
    const error = { code: 'NOT_READY', message: 'This broker is starting.' }
    await page.route(
      /follow=true/,
      async (route) => route.fulfill({ status: 503, json: { error } }),
      { times: 1 },
    )
    await page.waitForResponse((response) => response.status() === 503)
    await running.cluster.start(1)
    await client.producer().send('orders', { value: 'after the restart' })
    await page.getByRole('cell', { name: 'after the restart' }).waitFor()
  })

  test(
    'an outage names only the brokers that are down, and a repair shows until it ends',
    release,
    async () => {
      await createTopic('ledger', { assignments: [[2, 3]] })
      for (const value of ['first', 'second', 'third'])
        await client.producer().send('ledger', { value: `${value}-entry`.padEnd(10_000, 'x') })
      await openPage(page, '#/overview')
      await running.cluster.stop(3)
      await running.cluster.pause(2)
      const outage = page.locator('.headline', { hasText: 'No controller is active' })
      await outage.getByText('Broker 3 is down. Broker 2 is not responding.').waitFor()
      await row(/Broker 2 not responding/).waitFor()
      await expectSound('lost quorum')
      await expect
        .poll(async () => (await api.call('GET /topics/{topic}', { name: 'ledger' })).rate, polling)
        .toBeNull()
      expect((await api.call('GET /tiered-storage')).missingBrokers).toEqual([2, 3])
      await openPage(page, '#/topics/ledger/partitions')
      await page.getByText(/The repairs of broker 2.* are unknown/).waitFor()
      await openPage(page, '#/quorum')
      await page.getByText('snapshot unknown').waitFor()

      // The new leader of the quorum has never heard from node 3.
      await running.cluster.resume(2)
      await openPage(page, '#/quorum')
      await row(/Node 3.*unknown unknown/).waitFor()
      await expectSound('unknown voter')
      const { stdout } = await sluice(['quorum', 'replication', '--bootstrap', running.bootstrap])
      expect(stdout).toMatch(/^3 +follower +\S+ +- +- /m)

      await running.cluster.stop(2)
      const paths = globSync(join(nodeDirOf(running.dir, 2), 'data/segments/*')).filter((path) =>
        readFileSync(path).includes('second-entry'),
      )
      expect(paths).toHaveLength(1)
      for (const path of paths) {
        const bytes = readFileSync(path)
        const at = bytes.indexOf('second-entry')
        writeFileSync(path, bytes.fill('!', at, at + 6))
      }
      appendFileSync(configFileOf(nodeDirOf(running.dir, 2)), '\nlog.scrub.interval.ms=3000\n')
      await running.cluster.start(2)
      await expect
        .poll(async () => (await api.call('GET /repairs')).problems, polling)
        .toMatchObject([{ broker: 2, condition: 'corrupt', topics: ['ledger'] }])
      const repairing = row(/Broker 2 repairing.*of ledger-0/)
      for (const hash of ['#/topics/ledger/partitions', '#/brokers/2']) {
        await openPage(page, hash)
        await repairing.waitFor()
      }
      await openPage(page, '#/overview')
      await page.getByRole('link', { name: 'View repairs' }).click()
      await repairing.waitFor()
      await expectSound('repair')
      await running.cluster.start(3)
      await page.getByText('Broker 2 has repaired 1 corrupt range').waitFor()
      await repairing.waitFor({ state: 'detached' })
      await openPage(page, '#/why?type=topic&name=ledger')
      expect(await page.locator('.trouble').first().innerText()).toMatch(/no leader|out of sync/)
    },
  )
})
