/** The console's login page and its dialog for changes, in Chromium, on three nodes with TLS and SASL. */
import { type Browser, type Locator, type Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { hasBrowser, launchBrowser, waitForLogin } from '../processes/browser.ts'
import { TestCa } from '../processes/certificates.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'
import { waitForTopic } from '../processes/wait-for-metadata.ts'

const password = 'top-secret'
const polling = { timeout: 60_000, interval: 100 }

describe.runIf(hasBrowser)('with TLS and a login', () => {
  let authority: TestCa
  let running: TemporaryCluster
  let client: Client
  let browser: Browser
  let page: Page
  let dialog: Locator

  beforeAll(async () => {
    authority = new TestCa()
    running = await startTemporaryCluster({
      set: [
        longFetchTimeout,
        'listener.security.protocol.map=CLIENT:SASL_SSL,CONTROLLER:SASL_SSL',
        `ssl.keystore.location=${authority.issue('node', { subject: '/CN=node' })}`,
        `ssl.truststore.location=${authority.file}`,
        `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="${password}";`,
        'offsets.topic.num.partitions=2',
        'scheduled.topic.num.partitions=2',
      ],
    })
    const sasl = { username: 'admin', password }
    client = new Client({ bootstrap: running.bootstrap, tls: { ca: authority.text }, sasl })
    await client.admin.createTopic('orders', { partitions: 1 })
    await waitForTopic(client, 'orders')
    browser = await launchBrowser()
    page = await browser.newPage({ ignoreHTTPSErrors: true })
    dialog = page.getByRole('dialog')
  }, 240_000)

  afterAll(async () => {
    await browser.close()
    await client.close()
    await running[Symbol.asyncDispose]()
    authority[Symbol.dispose]()
  })

  async function open(path: string, button?: string): Promise<void> {
    await page.goto(`https://${running.status.nodes[0].http}/#/${path}`)
    if (button !== undefined) await page.getByRole('button', { name: button, exact: true }).click()
  }

  const field = (label: string): Locator => dialog.getByLabel(new RegExp(`^${label}`))
  const submit = async (): Promise<void> => dialog.locator('[type=submit]').click()

  async function save(): Promise<void> {
    await submit()
    await dialog.waitFor({ state: 'detached' })
  }

  test('the login page says why an attempt failed', async () => {
    const logIn = page.getByRole('button', { name: 'Log in' })
    await open('overview')
    await page.getByText('Access token').click()
    await page.getByLabel('Token', { exact: true }).fill('a.b.c')
    await logIn.click()
    await page.getByText('This cluster accepts no access tokens').waitFor()
    await page.getByText('Password', { exact: true }).click()
    await page.getByLabel('User').fill('admin')
    await page.locator('[type=password]').fill(password)
    await page.route(/v1\/session/, async (route) => route.abort(), { times: 1 })
    await logIn.click()
    await page.getByText('The node is not responding').waitFor()
    await logIn.click()
    await waitForLogin(page, 'admin')
    expect(page.url()).toMatch(/^https:/)
  })

  test('an edit of a schedule keeps a change by another user, and does not restore a removed one', async () => {
    const { schedules } = client.admin
    await schedules.upsert('orders', 'report', { cron: '@yearly', value: 'old' })
    await open('schedules', 'Edit: Update report')
    await field('Cron').fill('@monthly')
    await dialog.getByText('will be updated (cron expression)').waitFor()
    await schedules.upsert('orders', 'report', { cron: '@yearly', value: 'new' })
    await submit()
    await dialog.getByText('the target has changed since the preview').waitFor()
    await save()
    const { cron, value = [] } = await schedules.get('orders', 'report')
    expect([cron, Buffer.from(value).toString()]).toEqual(['@monthly', 'new'])

    await open('schedules', 'Edit: Update report')
    await field('Cron').fill('')
    await field('Interval').fill('5ms')
    await dialog.getByText('Interval must be an integer from 1000').waitFor()
    await field('Interval').fill('1d')
    await dialog.getByText('--every 86400000ms').waitFor()
    await schedules.remove('orders', 'report')
    await submit()
    await dialog.getByText('Topic orders has no schedule report').first().waitFor()
    expect(await schedules.list()).toEqual([])
    await dialog.getByRole('button', { name: 'Cancel' }).click()
  })

  test('Set limits sends only the edited limits', async () => {
    const { queues } = client.admin
    await client.jobs('mail', { rateLimit: { max: 5, intervalMs: 1000 } })
    await open('queues/mail/mail', 'Set limits')
    await field('Concurrency').fill('4')
    await dialog.getByText('the concurrency from no limit to 4').waitFor()
    const rateLimit = { max: 9, intervalMs: 2000 }
    await queues.setLimits('mail', { rateLimit })
    await save()
    expect(await queues.limits('mail')).toMatchObject({ concurrency: 4, rateLimit })
  })

  test('settings take units, errors use labels, and Back closes the dialog', async () => {
    await open('overview')
    await open('topics', 'Create topic')
    await field('Name').fill('sized')
    await field('Partitions').fill('-1')
    await dialog.getByText('Partitions is not an integer from 0').waitFor()
    await field('Partitions').fill('1')
    await field('Settings').fill('retention.bytes=10 MiB')
    await save()
    await open('topics/sized/settings', 'Change: Set retention.ms')
    await field('retention.ms').fill('1d')
    await save()
    await expect
      .poll(
        async () =>
          (await client.admin.describeConfig({ type: 'topic', name: 'sized' })).map(
            ({ key, value }) => `${key}=${value}`,
          ),
        polling,
      )
      .toEqual(expect.arrayContaining(['retention.ms=86400000', 'retention.bytes=10485760']))
    await page.getByRole('button', { name: 'Change: Set retention.ms', exact: true }).click()
    await page.goBack()
    await dialog.waitFor({ state: 'detached' })
  })

  test('a second press after a lost response writes no duplicate', async () => {
    await open('topics/orders', 'Produce')
    await dialog.getByLabel('Value', { exact: true }).fill('once')
    await page.route(
      /previewId/,
      async (route) => {
        await route.fetch()
        await route.abort()
      },
      { times: 1 },
    )
    await submit()
    await dialog.getByText('may have been applied').waitFor()
    await save()
    await page.getByText('Produce: done, at offset 0').waitFor()
    expect(await client.admin.listOffsets('orders', { type: 'latest' })).toMatchObject([
      { offset: 1 },
    ])
  })

  test('after a proxy error, the fields stay locked until a repeat returns the outcome', async () => {
    await client.admin.createTopic('proxied', { partitions: 1 })
    await waitForTopic(client, 'proxied')
    await open('topics/proxied', 'Produce')
    const value = dialog.getByLabel('Value', { exact: true })
    await value.fill('once')
    const errorOf = (code: string) => ({ error: { code, message: `Rejected: ${code}.` } })
    for (const [response, shown] of [
      [{ status: 503, body: 'upstream reset' }, 'may have been applied'],
      [{ status: 503, json: errorOf('NOT_READY') }, 'Rejected: NOT_READY'],
      [{ status: 429, json: errorOf('THROTTLED') }, 'Rejected: THROTTLED'],
    ] as const) {
      await page.route(
        /previewId/,
        async (route) => {
          if ('body' in response) await route.fetch()
          await route.fulfill(response)
        },
        { times: 1 },
      )
      await submit()
      await dialog.getByText(shown).waitFor()
      expect(await value.isDisabled()).toBe(true)
    }
    await save()
    await page.getByText('Produce: done, at offset 0').waitFor()
    expect(await client.admin.listOffsets('proxied', { type: 'latest' })).toMatchObject([
      { offset: 1 },
    ])
  })

  test('a login between a lost response and its repeat writes no duplicate', async () => {
    await client.admin.createTopic('relogin', { partitions: 1 })
    await waitForTopic(client, 'relogin')
    await open('topics/relogin', 'Produce')
    await dialog.getByLabel('Value', { exact: true }).fill('once')
    await page.route(
      /previewId/,
      async (route) => {
        await route.fetch()
        await route.abort()
      },
      { times: 1 },
    )
    await submit()
    await dialog.getByText('may have been applied').waitFor()
    const json = { error: { code: 'UNAUTHENTICATED', message: 'The session has ended.' } }
    await page.route(/api\/v1\/topics/, async (route) => route.fulfill({ status: 401, json }), {
      times: 1,
    })
    await page.getByLabel('User').fill('admin')
    await page.locator('[type=password]').fill(password)
    await page.getByRole('button', { name: 'Log in' }).click()
    await dialog.getByText('may have been applied').waitFor()
    await save()
    await page.getByText('Produce: done, at offset 0').waitFor()
    expect(await client.admin.listOffsets('relogin', { type: 'latest' })).toMatchObject([
      { offset: 1 },
    ])
  })

  test('a change that fails after its dialog was closed is reported', async () => {
    await open('topics/orders', 'Produce')
    await dialog.getByLabel('Value', { exact: true }).fill('slow')
    const closed = Promise.withResolvers<undefined>()
    await page.route(/previewId/, async (route) => closed.promise.then(async () => route.abort()), {
      times: 1,
    })
    await submit()
    await dialog.getByRole('button', { name: 'Close' }).click()
    await dialog.waitFor({ state: 'detached' })
    closed.resolve(undefined)
    await expect
      .poll(async () => page.locator('.toast').innerText(), polling)
      .toMatch(/^Produce: .*may have been applied/)
  })

  test('a scheduled record is delivered now, without a choice of groups', async () => {
    await client.admin.createTopic('reminders', { partitions: 1 })
    await using producer = client.producer()
    await producer.send('reminders', { value: 'later', delayMs: 3_600_000 })
    await open('queues/reminders', 'Deliver now')
    await dialog.getByText('Delivers the record').waitFor()
    expect(await field('Send to').count()).toBe(0)
    await save()
    await expect
      .poll(async () => client.admin.listOffsets('reminders', { type: 'latest' }), polling)
      .toMatchObject([{ offset: 1 }])
  })
})
