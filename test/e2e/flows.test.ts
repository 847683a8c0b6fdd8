/** Runs flows on a real node: the command that draws them, a handler in a thread, and a parent of 100,000 children. */
import { spawnSync } from 'node:child_process'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { warningsTo } from '../integration/client/start-cluster.ts'
import { hasBrowser, launchBrowser } from '../processes/browser.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { WebApi } from '../processes/web-api.ts'

let running: TemporaryCluster

beforeAll(async () => {
  running = await startTemporaryCluster({
    nodeCount: 1,
    env: { NODE_OPTIONS: '--max-old-space-size=128' },
  })
})

afterAll(async () => running[Symbol.asyncDispose]())

test('job show and the console draw a flow whose children run in a thread', async () => {
  const { bootstrap } = running
  await using client = new Client({ bootstrap, logger: warningsTo(() => undefined) })
  const options = { results: true, retry: { attempts: 1 } }
  const [books, pages] = [await client.jobs('books', options), await client.jobs('pages', options)]
  const handler =
    "export default ({ value }) => { if (value === 'torn') throw new Error('a torn page') }"
  pages.work(new URL(`data:text/javascript,${encodeURIComponent(handler)}`))
  const book = await books.add('book', { children: [pages.job('plain'), pages.job('torn')] })
  await expect(book.result()).rejects.toThrow('a torn page')
  const job = async (...args: string[]) => sluice(['job', ...args, '--bootstrap', bootstrap])
  expect((await job('show', 'books', book.id)).stdout.split('\n').slice(1, 4)).toEqual([
    expect.stringMatching(/^books +f\S+\.0 +dead +1 of 2 done, 1 failed +a child has failed/),
    expect.stringMatching(/^├─ pages +f\S+\.1 +completed/),
    expect.stringMatching(/^└─ pages +f\S+\.2 +dead .*a torn page/),
  ])
  const dead = await sluice(['dlq', 'list', 'pages.dead', '--bootstrap', bootstrap])
  expect(dead.stdout).toMatch(/has 1 dead-letter record[^]*\nf\S+\.2 .*a torn page/)
  const api = new WebApi(running.status.nodes[0]?.http ?? '')
  const countsOf = async (queue: string) =>
    (await api.call('GET /jobs/counts')).find(({ topic }) => topic === queue)?.counts
  await expect
    .poll(async () => countsOf('pages'), { timeout: 30_000 })
    .toMatchObject({ dead: 1, cancelled: 0 })
  expect(await api.call('GET /topics/{topic}/queue', { name: 'books.dead' })).toMatchObject({
    dead: { count: 1, records: [{ jobId: book.id }] },
  })
  if (hasBrowser) {
    await using browser = await launchBrowser()
    const page = await browser.newPage()
    await page.goto(`http://${running.status.nodes[0]?.http}/#/queues/books/books?job=${book.id}`)
    const flow = page.getByRole('list', { name: 'Flow' })
    await flow.getByText('1 of 2 done, 1 failed').waitFor()
    await flow.getByRole('link', { name: /^pages .*2$/ }).click()
    await page.getByRole('heading', { name: /^Job f.*2$/ }).waitFor()
    await flow.waitFor()
  }
  expect((await job('cancel', 'books', book.id)).stdout).toContain('which was dead')
  expect((await job('list', 'books', '--state', 'cancelled')).stdout).toContain(book.id)
  expect(await countsOf('pages')).toMatchObject({ dead: 0, cancelled: 1 })
})

/** The results alone have 200 MB. */
const wide = `
  import { Client } from '${new URL('../../src/app/sdk/index.ts', import.meta.url).href}'
  await using client = new Client({ bootstrap: process.argv[1] })
  const [parents, parts] = await Promise.all(['parents', 'parts'].map((name) => client.jobs(name, { results: true })))
  parts.work(({ value }) => String(value).padEnd(2000), { concurrency: 100 })
  function* all() { for (let number = 0; number < 100_000; number++) yield parts.job(number) }
  parents.work(async ({ step, waitFor, children }) => {
    if (step === 0) return waitFor(all())
    let sum = 0
    for await (const result of children.results(parts)) sum += Number(result)
    return sum
  })
  console.log(await (await parents.add('wide')).result({ timeoutMs: 280_000 }))`

test(
  'a parent of 100,000 children needs heaps of only 128 MB on its broker and its worker',
  { tags: 'release', timeout: 300_000 },
  () => {
    const args = ['--max-old-space-size=128', '--input-type=module', '-e', wide, running.bootstrap]
    const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
    expect([stdout, stderr]).toEqual([`${(99_999 * 100_000) / 2}\n`, ''])
  },
)
