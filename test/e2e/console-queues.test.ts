/** The console's pages of schedules and jobs, in Chromium, on three nodes. */
// @module-tag release
import { once } from 'node:events'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client, RetryAfterError } from '../../src/app/sdk/index.ts'
import { hasBrowser, launchBrowser } from '../processes/browser.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { waitForTopic } from '../processes/wait-for-metadata.ts'

let running: TemporaryCluster

const cli = async (...args: string[]) => sluice([...args, '--bootstrap', running.bootstrap])

beforeAll(async () => {
  running = await startTemporaryCluster()
  await using client = new Client({ bootstrap: running.bootstrap })
  await client.admin.createTopic('jobs')
  await waitForTopic(client, 'jobs')
})

afterAll(async () => running[Symbol.asyncDispose]())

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
    await waitForTopic(client, 'images')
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
    for (const command of ['job counts', 'job counts hooks'])
      expect((await cli(...command.split(' '))).stdout.replaceAll(/ +/g, ' ')).toContain(
        'hooks hooks 0 1 0 1 0 2 0',
      )
    expect((await cli('group', 'describe', 'hooks')).stderr).toContain(
      '1 waiting, 0 running, 1 retrying, 0 completed, 2 dead',
    )
    expect((await cli('dlq', 'list', 'hooks.dead')).stdout).toContain(`\n${dead.id} `)
    expect((await cli('job', 'get', 'hooks', waiting.id)).stdout).toContain(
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
    expect(await cli('job', 'retry', 'hooks', retrying.id)).toMatchObject({ status: 0 })
    await expect.poll(counts, { timeout: 60_000 }).toBe('0 0 0 0 3 1 0')
    expect((await cli('job', 'retry', 'hooks', dead.id)).stderr).toContain('is completed')
  },
)
