/**
 * The JSON API and the console, in Chromium, against three real nodes. One node serves data for the whole cluster. The
 * tests run in order on one cluster. The last ones kill a broker and restart it with other settings.
 */
import { once } from 'node:events'
import { appendFileSync, readdirSync, readFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import { type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { type Browser, type Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { configFileOf, logFileOf } from '../../src/app/local-cluster/node-process.ts'
import { Client, type ProducerRecord, serde } from '../../src/app/sdk/index.ts'
import { endpoints, type EndpointRequest } from '../../src/protocol/http/core/endpoints.ts'
import { type RecordView } from '../../src/protocol/http/core/views.ts'
import { waitForTopic } from '../processes/wait-for-metadata.ts'
import { hasBrowser, launchBrowser } from '../processes/browser.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { WebApi } from '../processes/web-api.ts'

const polling = { timeout: 60_000, interval: 500 }
const markup = '<img src=x onerror="document.title=1">'
/** Group names may contain any character. */
const group = `billing/eu ${markup}`
const broken = '{"item":"tea","total":NaN}'
const stop = new AbortController()

let running: TemporaryCluster
let client: Client
let api: WebApi
let base: string
let browser: Browser | undefined
let page: Page
/** Script errors on the pages, and requests to other hosts. */
const problems: string[] = []

beforeAll(async () => {
  running = await startTemporaryCluster({
    set: ['offsets.topic.num.partitions=3', 'transaction.state.log.num.partitions=3'],
  })
  const address = running.status.nodes[0]?.http ?? ''
  ;[api, base] = [new WebApi(address), `http://${address}/`]
  client = new Client({
    bootstrap: running.bootstrap,
    clientId: markup,
    logger: { debug() {}, info() {}, warn() {}, error() {} },
  })
  // Broker 3, which a test kills, leads the partition in which the group is stuck.
  await client.admin.createTopic('orders', {
    assignments: [
      [1, 2, 3],
      [3, 1, 2],
      [2, 3, 1],
    ],
  })
  await waitForTopic(client, 'orders')
  const values = ['{"id":9007199254740993}', broken, markup, '=1+1']
  const records = values.map((value) => ({
    key: markup,
    value,
    partition: 1,
    headers: { [markup]: [markup, null] },
  }))
  await api.call('POST /topics/{topic}/records', { name: 'orders', input: { records } })
  const handle = async ({ value }: { readonly value: string }): Promise<void> => {
    if (value === broken) await once(stop.signal, 'abort')
  }
  const orders = client.topic('orders', { value: serde.string })
  client
    .consumer({ group, from: 'earliest' })
    .run(orders, handle, { signal: stop.signal })
    .catch(() => undefined)
  // The group counts as stuck from the first cluster status poll that sees it.
  await vi.waitUntil(async () => (await api.call('GET /groups'))[0]?.lag === 3, polling)
  if (!hasBrowser) return
  browser = await launchBrowser()
  page = await browser.newPage()
  page.on('pageerror', (error) => problems.push(error.message))
  page.on(
    'request',
    (input) => /^(blob:)?http:\/\/127\.0\.0\.1:/.test(input.url()) || problems.push(input.url()),
  )
})

afterAll(async () => {
  stop.abort()
  await browser?.close()
  await client.close({ timeoutMs: 1000 }).catch(() => undefined)
  await running[Symbol.asyncDispose]()
})

async function write(
  topic: string,
  records: readonly ProducerRecord<string, string>[],
  compression: 'none' | 'gzip' = 'none',
): Promise<void> {
  await using producer = client.producer({ compression })
  await producer.sendMany(topic, records)
  await producer.flush()
}

/** Follows the cursor of a search to its end, and returns all records. */
async function readAll(
  name: string,
  input: EndpointRequest<'POST /topics/{topic}/search'>,
): Promise<RecordView[]> {
  const records: RecordView[] = []
  for (let cursor: string | null | undefined; cursor !== null;) {
    const step = await api.call('POST /topics/{topic}/search', {
      name,
      input: { ...input, ...(cursor !== undefined && { cursor }) },
    })
    expect(step.problems).toEqual([])
    records.push(...step.records)
    ;({ cursor } = step)
  }
  return records
}

test('paged search returns each record once and in order, in both directions, across transactions and large records', async () => {
  await client.admin.createTopic('mixed', { partitions: 3 })
  const startMs = Date.now() - 100_000
  const run = (
    from: number,
    count: number,
    padding = 0,
  ): { key: string; value: string; partition: number; timestampMs: number }[] =>
    Array.from({ length: count }, (_, index) => {
      const n = from + index
      return {
        key: `k${n % 7}`,
        value: JSON.stringify({ n, padding: 'x'.repeat(padding) }),
        partition: n % 3,
        timestampMs: startMs + n,
      }
    })
  await write('mixed', run(0, 900), 'gzip')
  const transactional = client.producer({ transactionalId: 'mixer' })
  await transactional.transaction(async (tx) =>
    Promise.all(run(900, 30).map(async (record) => tx.send('mixed', record))),
  )
  const aborted = transactional.transaction(async (tx) => {
    await Promise.all(run(5000, 300).map(async (record) => tx.send('mixed', record)))
    throw new Error('aborted')
  })
  await expect(aborted).rejects.toThrow('aborted')
  await write('mixed', run(930, 30, 400_000))
  const numbers = async (
    input: EndpointRequest<'POST /topics/{topic}/search'>,
  ): Promise<number[]> =>
    (await readAll('mixed', input)).map(
      ({ value }) => (JSON.parse(value as string) as { n: number }).n,
    )
  const all = Array.from({ length: 960 }, (_, index) => index)

  await expect.poll(async () => numbers({ max: 400 }), polling).toEqual(all)
  expect(await numbers({ max: 130, order: 'newest' })).toEqual(all.toReversed())
  const found = await numbers({ max: 20, order: 'newest', where: 'key=k3 value.n<500' })
  expect(found.toSorted((one, other) => one - other)).toEqual(
    all.filter((n) => n % 7 === 3 && n < 500),
  )
  expect(await numbers({ from: `@${startMs + 10}`, until: `@${startMs + 14}` })).toEqual([
    10, 11, 12, 13,
  ])
  expect(await numbers({ partition: 2, from: '1', until: '3' })).toEqual([5, 8])
  expect(await numbers({ where: 'value.n=5001', isolation: 'uncommitted' })).toEqual([5001])
  for (const order of ['oldest', 'newest'] as const) {
    const records = await readAll('mixed', {
      where: 'value.padding=""',
      isolation: 'uncommitted',
      order,
    })
    const aborted = records.filter(({ isAborted }) => isAborted === true)
    expect([records.length, aborted.length]).toEqual([1230, 300])
    expect(aborted.filter(({ value }) => !/"n":5\d{3},/.test(value as string))).toEqual([])
  }
})

test('a live tail returns all records after a cursor, or a sample and the number omitted', async () => {
  await client.admin.createTopic('busy', { partitions: 2 })
  await waitForTopic(client, 'busy')
  let [shownCount, cursor] = [0, '']
  for await (const { event, id, json } of api.follow('busy', { max: 10 })) {
    if (event === 'record') shownCount += 1
    else if (cursor === '')
      await write(
        'busy',
        Array.from({ length: 3000 }, () => ({ value: 'x' })),
      )
    cursor ||= id
    if (shownCount + Number(json['leftOutCount']) >= 3000) {
      expect(json).toEqual({ leftOutCount: 3000 - shownCount, problems: [] })
      break
    }
  }
  expect(shownCount).toBeGreaterThan(0)
  expect(shownCount).toBeLessThan(1000)
  const places = new Set<string>()
  for await (const { event, json } of api.follow('busy', { cursor, sample: false, max: 10_000 })) {
    if (event === 'record') places.add(`${String(json['partition'])} ${String(json['offset'])}`)
    else expect(json['leftOutCount']).toBe(0)
    if (places.size === 3000) break
  }
})

test('a trailing transaction marker does not make a group stuck, an open transaction can be aborted, and dead letters can be retried', async () => {
  await expect(
    api.call('POST /groups/{group}/reset', { name: group, input: { to: '0' } }),
  ).rejects.toThrow('409 NON_EMPTY_GROUP')
  await client.admin.createTopic('pay', { partitions: 1 })
  await client.admin.createTopic('pay.dead', { partitions: 1 })
  const producer = client.producer({ transactionalId: 'payer' })
  await producer.transaction(async (tx) => tx.send('pay', { value: 'one' }))
  await expect.poll(async () => readAll('pay', {}), polling).toHaveLength(1)
  await client.admin.groups.resetOffsets('careful', { offset: 1 }, { topic: 'pay' })
  await expect
    .poll(async () => api.call('GET /groups/{group}', { name: 'careful' }), polling)
    .toMatchObject({ lag: 1, stuck: null, partitions: [{ committed: 1, end: 2 }] })
  await api.call('POST /groups/{group}/reset', { name: 'careful', input: { shift: -1 } })
  expect(await api.call('GET /groups/{group}', { name: 'careful' })).toMatchObject({
    lag: 2,
    stuck: { cause: 'no-members' },
  })

  const open = producer.transaction(async (tx) => {
    await tx.send('pay', { value: 'never' })
    expect((await api.call('GET /transactions'))[0]).toMatchObject({
      transactionalId: 'payer',
      state: 'ongoing',
      partitions: ['pay-0'],
    })
    await api.call('POST /transactions/{id}/abort', { name: 'payer' })
  })
  await expect(open).rejects.toMatchObject({ name: 'SluiceError' })

  const deadLetter = (reason: string): { value: string; headers: Record<string, string> } => ({
    value: reason,
    headers: {
      'dead-letter-reason': reason,
      'dead-letter-topic': 'pay',
      'dead-letter-partition': '0',
      'dead-letter-offset': '0',
      'dead-letter-group': 'g',
    },
  })
  await write('pay.dead', ['late', 'late', 'wrong'].map(deadLetter))
  expect((await api.call('GET /topics/{topic}/queue', { name: 'pay.dead' })).dead.reasons).toEqual([
    { reason: 'late', count: 2 },
    { reason: 'wrong', count: 1 },
  ])
  await api.call('POST /topics/{topic}/queue/retry', {
    name: 'pay.dead',
    input: { reason: 'late', allGroups: true },
  })
  await expect
    .poll(async () => (await readAll('pay', {})).map(({ value }) => value), polling)
    .toEqual(['one', 'late', 'late'])
})

test('a share group reports its lag and its in-flight records', async () => {
  await client.admin.createTopic('jobs', { partitions: 1 })
  await write(
    'jobs',
    Array.from({ length: 10 }, () => ({ value: 'job' })),
  )
  const work = async (): Promise<void> => {
    await once(stop.signal, 'abort')
  }
  client
    .queue('jobs', { group: 'workers', from: 'earliest' })
    .run(work, { signal: stop.signal })
    .catch(() => undefined)
  const groupOf = async (): Promise<unknown> =>
    (await api.call('GET /groups')).find(({ type }) => type === 'share')
  const inFlight: unknown = expect.toSatisfy((count: number) => count > 0)
  await expect
    .poll(groupOf, polling)
    .toMatchObject({ group: 'workers', lag: 10, stuck: null, shared: { inFlight, dead: 0 } })
})

test('every endpoint without path parameters matches its OpenAPI schema, and the script bundle is small', async () => {
  const { paths } = (await api.call('GET /openapi.json')) as { paths: Record<string, object> }
  const described = Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
  )
  expect(described.toSorted()).toEqual(Object.keys(endpoints).toSorted())
  for (const name of described.filter((each) => /^GET [^{]*$/.test(each) && each !== 'GET /acls'))
    await api.call(name as 'GET /node')
  expect((await api.call('GET /metadata', { input: { path: '/topics/orders' } })).children).toEqual(
    ['partitions/'],
  )
  expect((await api.call('GET /history', { input: { group, range: 'recent' } })).lag).toContain(3)
  const directory = new URL('../../dist/console', import.meta.url).pathname
  const scripts = readdirSync(directory).filter((name) => name.endsWith('.js'))
  expect(
    gzipSync(scripts.map((name) => readFileSync(join(directory, name), 'utf8')).join('')).length,
  ).toBeLessThan(100_000)
  expect((await sluice(['console', '--no-open', '--dir', running.dir])).stdout).toBe(`${base}\n`)
})

test.runIf(hasBrowser)(
  'a user can find why a consumer is stuck, and view the bad record',
  async () => {
    await page.goto(base)
    await page.getByText('is stuck at offset 1').waitFor(polling)
    await page.getByRole('link', { name: 'View the record' }).click()
    await page.getByText('This is not valid JSON').waitFor()
    expect(await page.locator('pre').allInnerTexts()).toEqual([markup, broken])
    expect(await page.locator('dd').allInnerTexts()).toEqual([markup, 'null'])

    // A consumer that crashed on a record has left its group.
    await page.goto(`${base}#/groups/careful`)
    await page.getByRole('link', { name: 'View the next record' }).click()
    await page.locator('pre').getByText('one').waitFor()

    await page.goto(`${base}#/topics/orders`)
    await page.getByRole('button', { name: 'Offset 0 of partition 1' }).press('Enter')
    expect(await page.locator('pre.json').innerText()).toBe('{\n  "id": 9007199254740993\n}')
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('button', { name: 'Download as CSV' }).click(),
    ])
    expect(readFileSync(await download.path(), 'utf8')).toContain(`,"'=1+1",`)
    await page.keyboard.press('/')
    await page.keyboard.insertText('value:img')
    await page.keyboard.press('Enter')
    await page.getByText('1 record found, 4 of 4 searched').waitFor()
  },
)

test.runIf(hasBrowser)(
  'by keyboard, a topic is created, produced to, tailed, and deleted after typing its name',
  async () => {
    const dialog = page.getByRole('dialog')
    await page.goto(`${base}#/topics`)
    await page.getByRole('button', { name: 'Create topic' }).press('Enter')
    await dialog.getByLabel('Name').fill('fresh')
    await dialog.getByText('sluice topic create fresh').waitFor()
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: 'fresh' }).waitFor()
    // The first event stream fails, and the page reconnects automatically.
    await page.route(/follow=true/, async (route) => route.abort(), { times: 1 })
    await Promise.all([
      page.waitForResponse(/follow=true/),
      page.getByRole('button', { name: 'Live' }).press('Enter'),
    ])
    await page.getByRole('button', { name: 'Produce' }).press('Enter')
    await dialog.getByLabel('Value', { exact: true }).fill('first')
    await dialog.getByText('"first"').waitFor()
    await dialog.getByRole('button', { name: 'Produce' }).press('Enter')
    await page.getByRole('cell', { name: 'first' }).waitFor()

    await page.getByRole('button', { name: 'Delete topic' }).press('Enter')
    await dialog.getByText('sluice topic delete fresh').waitFor()
    expect(await dialog.getByRole('button', { name: 'Delete topic' }).isDisabled()).toBe(true)
    await dialog.getByLabel('Type fresh to confirm').fill('fresh')
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: 'Topics' }).waitFor()
    await expect
      .poll(async () => (await api.call('GET /topics')).map(({ name }) => name), polling)
      .not.toContain('fresh')
  },
)

test(
  'with a broker down, the API returns the available data and names what it cannot read',
  { tags: 'release' },
  async () => {
    await client.admin.createTopic('alone', { assignments: [[1], [3]] })
    await write(
      'alone',
      [0, 1].map((partition) => ({ value: 'x', partition })),
    )
    await client.admin.groups.resetOffsets('lonely', 'earliest', { topic: 'alone' })
    const diagnosisOf = async (): Promise<unknown> =>
      (await api.call('GET /groups')).find((row) => row.group === group)?.stuck ?? null
    await expect.poll(diagnosisOf, polling).toMatchObject({ cause: 'record' })
    const third = await browser?.newPage()
    await third?.goto(`http://${running.status.nodes[2]?.http ?? ''}/#/groups`)
    await third?.waitForResponse(
      async (reply) =>
        reply.url().includes('v1/node') && (await reply.text()).includes('"address"'),
    )
    await running.cluster.kill(3)
    // The group stays stuck throughout the failover.
    const diagnoses: unknown[] = []
    const statesOf = async (): Promise<readonly string[]> => {
      diagnoses.push(await diagnosisOf())
      return (await api.call('GET /brokers')).map(({ state }) => state)
    }
    await expect.poll(statesOf, polling).toEqual(['running', 'running', 'fenced'])
    await expect
      .poll(async () => (await api.call('GET /groups/{group}', { name: 'lonely' })).stuck, polling)
      .toMatchObject({ cause: 'no-leader', partition: 1 })
    expect(await api.call('GET /topics/{topic}/records', { name: 'alone' })).toMatchObject({
      records: [{ partition: 0 }],
      problems: [{ partition: 1 }],
    })
    expect([...diagnoses, await diagnosisOf()]).not.toContain(null)
    expect(await api.call('GET /brokers/{broker}', { name: '3' })).toMatchObject({
      directories: null,
    })
    if (third === undefined) return
    await third.getByRole('link', { name: 'Node 1' }).click()
    await third.waitForURL(`${base}#/groups`)
    await third.close()
    await page.goto(base)
    await page.getByRole('row', { name: /Broker 3 down/ }).waitFor()
    await page.getByText('No leader for alone-1').waitFor()
    await expect
      .poll(async () => page.getByRole('alert').allInnerTexts(), polling)
      .toEqual([expect.stringContaining('Broker 3 is down.')])
    await page.getByText(/billing.* is stuck/).waitFor()
    await page.getByRole('link', { name: 'View the events of broker 3' }).click()
    await page
      .getByText(/fenced/)
      .first()
      .waitFor()
    await page.goto(`${base}#/why`)
    await page
      .getByRole('listitem')
      .filter({ has: page.getByRole('link', { name: 'broker 3', exact: true }) })
      .getByText(/fenced/)
      .filter({ visible: true })
      .first()
      .waitFor()
    expect(problems).toEqual([])
  },
)

test(
  'settings can hide records and forbid changes; behind a proxy, the printed key opens the console once',
  { tags: 'release' },
  async () => {
    const { dir = '', http = '' } = running.status.nodes[2] ?? {}
    const port = http.split(':')[1] ?? ''
    appendFileSync(
      configFileOf(dir),
      `\nhttp.records.enable=false\nhttp.changes.enable=false\nhttp.listener=0.0.0.0:${port}\nsecurity.exceptions=anonymous-clients\n`,
    )
    await running.cluster.start(3)
    const third = new WebApi(http)
    for (const [name, { kind }] of Object.entries(endpoints).filter(
      ([, row]) => row.kind !== 'plain',
    ))
      await expect(third.call(name as 'GET /node', { name: 'orders' })).rejects.toThrow(
        kind === 'change' ? '403 CHANGES_FORBIDDEN' : '403 RECORDS_HIDDEN',
      )
    const deleted = await fetch(`http://${http}/subjects/orders-value`, { method: 'DELETE' })
    expect(await deleted.text()).toContain('http.changes.enable is false')
    if (browser === undefined) return

    await using proxy = createServer((input, response) => {
      const { url = '', method = '', headers } = input
      if (!url.startsWith('/kafka/')) {
        response.setHeader('content-type', 'text/html').end(`<iframe src="${base}"></iframe>`)
        return
      }
      const upstream = request(`http://${http}${url.slice('/kafka'.length)}`, {
        method,
        headers: { ...headers, 'x-forwarded-for': '192.0.2.1' },
      })
      upstream.on('response', (reply) =>
        reply.pipe(response.writeHead(reply.statusCode ?? 500, reply.headers)),
      )
      input.pipe(upstream.on('error', () => response.destroy()))
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const origin = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
    const keyOf = (): string | undefined =>
      /once: http:\/\/127\.0\.0\.1:\d+\/(#key=\S+)/.exec(readFileSync(logFileOf(dir), 'utf8'))?.[1]
    await expect.poll(keyOf, polling).toBeDefined()
    await page.goto(`${origin}/kafka/${keyOf() ?? ''}`)
    await page.getByRole('heading', { name: 'Overview' }).waitFor()
    await page.goto(`${origin}/kafka/#/topics/orders`)
    await page.getByRole('table', { name: 'Partitions' }).waitFor()
    expect(await page.getByRole('button', { name: /Produce|Delete|Add/ }).count()).toBe(0)
    await page.evaluate('localStorage.clear()')

    await page.goto(`${origin}/other`)
    expect(
      await page.evaluate(
        `fetch('${base}api/v1/topics/orders', { method: 'DELETE' }).then(() => 'read', () => 'refused')`,
      ),
    ).toBe('refused')
    await page.evaluate(
      `fetch('${base}api/v1/topics', { method: 'POST', mode: 'no-cors', body: '{"name":"forged"}' }).catch(() => 0)`,
    )
    expect(await page.frames()[1]?.locator('.menu').count()).toBe(0)
    expect(
      (await api.call('GET /topics'))
        .map(({ name }) => name)
        .filter((name) => ['orders', 'forged'].includes(name)),
    ).toEqual(['orders'])

    await page.goto(`${origin}/kafka/${keyOf() ?? ''}`)
    await page.getByText('accepts only local requests').waitFor()
    proxy.closeAllConnections()
  },
)
