/**
 * Builds the documentation site under a sub-path, and reads it in Chromium. It installs VitePress, so only
 * `npm run interop` runs it. `SCREENSHOTS=DIR` saves the pages that it opens.
 */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Browser, type Page } from 'playwright-core'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { root } from '../../scripts/docs/page.ts'
import { serveSite } from '../../scripts/docs/site/server.ts'
import { hasBrowser, launchBrowser } from '../processes/browser.ts'
import { outputOf } from './external-programs.ts'

const base = '/manual/sluice/'
const directory = join(root, 'docs/.site')

/** What a reader types, and the page that must be among the first three results. */
const searches = [
  ['dead letter', 'build/dead-letter-queues'],
  ['high availability', 'operate/high-availability'],
  ['disaster recovery', 'operate/disaster-recovery'],
  ['schema evolution', 'build/schema-evolution'],
  ['how do I read a header', 'build/consuming'],
  ['metadata-state-lost', 'reference/log-events'],
  ['send an email later', 'build/scheduled-records'],
  ['job keeps failing', 'build/queue-retries'],
  ['run a job every night', 'build/repeating-jobs'],
  ['same message processed twice', 'build/queue-retries'],
  ['do I need to install Kafka', 'start/installation'],
  ['use with Express', 'build/client'],
  ['see what is in the queue', 'build/job-status'],
  ['limit how many jobs run at once', 'build/queue-limits'],
  ['min.insync.replicas', 'operate/high-availability'],
  ['reset consumer group offsets to earliest', 'build/offsets'],
  ['under replicated partitions', 'operate/troubleshooting'],
  ['heap size KAFKA_HEAP_OPTS', 'operate/sizing'],
  ['max.poll.interval.ms exceeded', 'build/consuming'],
  ['outbox', 'build/outbox'],
  ['cron', 'build/repeating-jobs'],
  ['sluice topic create', 'reference/cli/topic'],
  ['StreamsBuilder', 'reference/sdk-streams/classes/StreamsBuilder'],
] as const

const layouts = [
  '',
  'start/tutorial.html',
  'concepts/architecture.html',
  'reference/configuration.html',
  'reference/cli/topic.html',
  'reference/sdk-client/interfaces/Producer.html',
]

describe.runIf(process.env['INTEROP'] === 'all' && hasBrowser)('the documentation site', () => {
  let site: Awaited<ReturnType<typeof serveSite>>
  let browser: Browser

  beforeAll(async () => {
    const build = [join(root, 'scripts/docs-site.ts'), '--base', base]
    await outputOf(process.execPath, build, { limitMs: 900_000 })
    site = await serveSite(directory, base)
    browser = await launchBrowser()
    return async () => {
      await browser.close()
      site.server.close()
    }
  }, 960_000)

  /** Opens a page. The test fails if the page has an error, or requests anything that the site does not serve. */
  async function open(path: string, width = 1400, colorScheme: 'light' | 'dark' = 'light') {
    const page = await browser.newPage({ viewport: { width, height: 900 }, colorScheme })
    const problems: string[] = []
    page.on('pageerror', (error) => problems.push(error.message))
    page.on('response', (response) => response.ok() || problems.push(response.url()))
    await page.route(
      (url) => !url.href.startsWith(site.url),
      async (route) => {
        problems.push(route.request().url())
        await route.abort()
      },
    )
    onTestFinished(async () => {
      await page.close()
      expect(problems).toEqual([])
    })
    await page.goto(site.url + path)
    // The switch gets its title once the page's script runs.
    await page.locator('.VPSwitchAppearance[title^=Switch]').first().waitFor({ state: 'attached' })
    return page
  }

  async function screenshot(page: Page, name: string): Promise<void> {
    const target = process.env['SCREENSHOTS']
    if (target !== undefined)
      await page.screenshot({ path: join(target, `${name.replaceAll(/\W+/g, '-')}.png`) })
  }

  test('every link and anchor resolves under the sub-path, and no page loads from another host', () => {
    const pages = new Map(
      globSync('**/*.html', { cwd: directory }).map((path) => [
        site.url + path,
        readFileSync(join(directory, path), 'utf8'),
      ]),
    )
    const files = new Set(globSync('**/*.*', { cwd: directory }).map((path) => site.url + path))
    const broken = [...pages].flatMap(([address, html]) =>
      [...html.matchAll(/<(a|link|script|img)\b[^>]*? (?:href|src)="([^"]*)"/g)].flatMap(
        ([, tag, link = '']) => {
          if (tag === 'a' && /^https?:/.test(link)) return []
          const [file = '', anchor] = new URL(link, address).href.split('#')
          const target = file.replace(/\/$/, '/index.html')
          const isFound =
            anchor === undefined
              ? files.has(target)
              : pages.get(target)?.includes(` id="${decodeURIComponent(anchor)}"`)
          return isFound === true ? [] : `${address}: ${link}`
        },
      ),
    )
    expect(pages.size).toBeGreaterThan(300)
    expect(broken).toEqual([])
  })

  test('the landing page leads to the first steps, and the sidebar to the other pages', async () => {
    const page = await open('')
    await page.locator('.VPHero').getByRole('link', { name: 'Get started' }).click()
    await page.getByRole('heading', { level: 1, name: 'Getting started' }).waitFor()
    const sidebar = page.locator('.VPSidebar')
    await sidebar.getByRole('heading', { name: 'Operate' }).click()
    await sidebar.getByRole('heading', { name: 'Secure', exact: true }).click()
    await sidebar.getByRole('link', { name: 'TLS' }).click()
    await page.getByRole('heading', { level: 1, name: 'TLS' }).waitFor()
    expect(page.url()).toBe(`${site.url}operate/tls.html`)
  })

  test('the search finds the page for each query, without a search service', async () => {
    const page = await open('start/getting-started.html')
    await page.getByRole('button', { name: 'Search' }).click()
    const firstResults = async (): Promise<unknown> =>
      page.evaluate(
        `[...document.querySelectorAll('a.result')].slice(0, 3).map(({ href }) => href)`,
      )
    for (const [query, expected] of searches) {
      await page.locator('#localsearch-input').fill(query)
      await expect
        .poll(firstResults, { timeout: 20_000, message: query })
        .toContainEqual(expect.stringContaining(`${base}${expected}.html`))
    }
    await screenshot(page, 'search')
  })

  test.each([
    [1400, 'light'],
    [390, 'dark'],
  ] as const)('pages fit a width of %i px, in the %s theme', async (width, theme) => {
    for (const path of layouts) {
      const page = await open(path, width, theme)
      expect(await page.locator('html.dark').count()).toBe(theme === 'dark' ? 1 : 0)
      expect(await page.evaluate('document.documentElement.scrollWidth'), path).toBe(width)
      await screenshot(page, `${width}-${path}`)
    }
  })

  test('every diagram is rendered, and follows the theme', async () => {
    const sources = globSync('**/*.md', { cwd: join(root, 'docs') }).map((path) => ({
      path,
      count: readFileSync(join(root, 'docs', path), 'utf8').split('```mermaid').length - 1,
    }))
    for (const { path, count } of sources.filter((source) => source.count > 0)) {
      const page = await open(path.replace(/md$/, 'html'))
      const diagrams = page.locator('.diagram > svg')
      await expect.poll(async () => diagrams.count(), { timeout: 60_000 }).toBe(count)
      const style = async (): Promise<unknown> =>
        page.evaluate(`getComputedStyle(document.querySelector('.diagram > svg')).fill`)
      const light = await style()
      await diagrams.first().scrollIntoViewIfNeeded()
      await screenshot(page, `light-${path}`)
      await page.locator('.VPNavBarAppearance button').click()
      await expect.poll(style, { timeout: 60_000 }).not.toBe(light)
      await screenshot(page, `dark-${path}`)
    }
  })
})
