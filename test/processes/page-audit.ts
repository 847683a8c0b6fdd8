/** Walks all pages of the console in a browser, and checks the rules that every page must obey. */
import { type Page, type Request } from 'playwright-core'
import { expect } from 'vitest'

/** Runs in the page. It returns one message for each broken rule. */
const auditScript = String.raw`(() => {
  const problems = []
  const nameOf = (element) => element.outerHTML.slice(0, 120)
  const overflow = document.documentElement.scrollWidth - innerWidth
  if (overflow > 0) problems.push('scrolls sideways by ' + overflow)
  if (document.querySelector('img')) problems.push('renders markup from data')
  if (/\u202e/.test(document.title + document.body.innerText)) problems.push('has a raw bidi control')
  const rgba = (text) => {
    const [r, g, b, a = 1] = text.match(/[\d.]+(e-\d+)?/g).map(Number)
    return text.startsWith('color(') ? [r, g, b, a] : [r / 255, g / 255, b / 255, a]
  }
  const over = (top, below) => below.map((part, at) => top[at] * top[3] + part * (1 - top[3]))
  const grounds = new Map([[null, [1, 1, 1]]])
  const groundOf = (element) => {
    if (!grounds.has(element))
      grounds.set(element, over(rgba(getComputedStyle(element).backgroundColor), groundOf(element.parentElement)))
    return grounds.get(element)
  }
  const luminance = (colour) => colour.reduce((sum, part, at) =>
    sum + [0.2126, 0.7152, 0.0722][at] * (part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4), 0.05)
  const control = 'a[href], button, summary, input, select, textarea'
  for (const element of document.body.querySelectorAll(':not(option, .uplot *)')) {
    if (!element.checkVisibility() || element.closest(':disabled')) continue
    const style = getComputedStyle(element)
    if (element.matches(control) && element.tabIndex < 0) problems.push('not focusable: ' + nameOf(element))
    const isNamed = element.ariaLabel || element.labels?.length || (!element.matches('table, select') && element.textContent.trim())
    if (element.matches(control + ', table, [role=img]') && !isNamed) problems.push('has no name: ' + nameOf(element))
    if (style.cursor === 'pointer' && !element.closest(control) && !(element.closest('tr') ?? element).querySelector(control))
      problems.push('needs a mouse: ' + nameOf(element))
    if (![...element.childNodes].some((child) => child.nodeType === 3 && child.data.trim())) continue
    const ground = groundOf(element)
    const ratio = luminance(over(rgba(style.color), ground)) / luminance(ground)
    if (ratio < 4.5 && 1 / ratio < 4.5) problems.push('contrast below 4.5: ' + nameOf(element))
  }
  return [...new Set(problems)].slice(0, 5)
})()`

const looks = [
  { name: 'light', colorScheme: 'light', width: 1280 },
  { name: 'dark', colorScheme: 'dark', width: 390 },
] as const

export interface PageVisit {
  /** The route, with an asterisk in place of the name. */
  readonly kind: string
  readonly hash: string
  readonly problems: readonly string[]
  readonly alerts: readonly string[]
  readonly text: string
}

interface Walk {
  /** Pages to start from. Each stands for its kind. */
  readonly first: readonly string[]
  /** Text to wait for, by kind of page. */
  readonly expected?: Readonly<Record<string, RegExp>>
  /** Also checks each page in light and dark, wide and narrow. */
  readonly checksLooks?: true
}

/** Visits every page of the menu, which is the console's page table, and one page of each kind that those link to. */
export async function walkPages(page: Page, walk: Walk): Promise<readonly PageVisit[]> {
  const hashes = new Map(walk.first.map((hash) => [kindOf(hash), hash]))
  const visits: PageVisit[] = []
  for (const [kind, hash] of hashes) {
    await openPage(page, hash)
    const pattern = walk.expected?.[kind]
    if (pattern !== undefined)
      await expect
        .poll(async () => page.locator('main').textContent(), { timeout: 60_000, message: kind })
        .toMatch(pattern)
    const problems = walk.checksLooks === true ? await auditLooks(page, kind) : []
    const { links, ...shown } = await page.evaluate<
      Pick<PageVisit, 'alerts' | 'text'> & { links: string[] }
    >(`({
      links: Array.from(document.querySelectorAll('a[href^="#/"]'), (link) => link.getAttribute('href')),
      alerts: Array.from(document.querySelectorAll('[role=alert]'), (alert) => alert.innerText),
      text: document.querySelector('main').textContent,
    })`)
    for (const link of links) if (!hashes.has(kindOf(link))) hashes.set(kindOf(link), link)
    visits.push({ kind, hash, problems, ...shown })
  }
  return visits
}

/** With `SCREENSHOTS=DIRECTORY`, it also saves a picture of each look. */
export async function auditLooks(page: Page, kind: string): Promise<readonly string[]> {
  const problems: string[] = []
  // Starting with the current look halves the number of resizes.
  const ordered = page.viewportSize()?.width === looks[0].width ? looks : looks.toReversed()
  for (const { name, colorScheme, width } of ordered) {
    await page.emulateMedia({ colorScheme })
    await page.setViewportSize({ width, height: 860 })
    problems.push(...(await page.evaluate<string[]>(auditScript)).map((text) => `${name}: ${text}`))
    const directory = process.env['SCREENSHOTS']
    if (directory !== undefined)
      await page.screenshot({ path: `${directory}/${kind.replaceAll(/\W+/g, '-')}-${name}.png` })
  }
  return problems
}

/**
 * Fails each request that a page polls, one at a time, and then lets all of them hang. Returns the faults at which the
 * page did not warn of stale data. `page` needs Playwright's clock, which this advances.
 */
export async function auditStaleness(page: Page, hash: string): Promise<readonly string[]> {
  const paths = await polledPathsOf(page, hash)
  const problems = paths.length === 0 ? ['polls nothing'] : []
  let failedPath: string | undefined
  await page.route('**/api/v1/**', async (route) => {
    const path = pathOf(route.request())
    const error = { code: 'NOT_READY', message: `Injected into ${path}.` }
    if (path === failedPath) await route.fulfill({ status: 503, json: { error } })
    else if (failedPath !== undefined || path === 'node') await route.continue()
  })
  for (failedPath of paths)
    if (!(await warnsOf(page, `Injected into ${failedPath}.`))) problems.push(`${failedPath} fails`)
  failedPath = undefined
  if (!(await warnsOf(page, /slow to respond|did not respond/))) problems.push('all requests hang')
  await page.unrouteAll({ behavior: 'ignoreErrors' })
  return problems
}

function pathOf(request: Request): string {
  return new URL(request.url()).pathname.replace(/^.*\/api\/v1\//, '')
}

/** Omits the layout's own request, and that for a version of a schema, which never changes. */
async function polledPathsOf(page: Page, hash: string): Promise<readonly string[]> {
  await openPage(page, '#/nowhere')
  const requests: Request[] = []
  const add = (request: Request): number => requests.push(request)
  page.on('request', add)
  await openPage(page, hash)
  page.off('request', add)
  const paths = new Set<string>()
  for (const request of requests) {
    const isPolled = request.method() === 'GET' && !/\/node\?|[?&]version=/.test(request.url())
    if (isPolled && (await request.response())?.ok() === true) paths.add(pathOf(request))
  }
  return [...paths]
}

async function warnsOf(page: Page, reason: string | RegExp): Promise<boolean> {
  const warning = page
    .locator('.stale', { hasText: /This page shows data from \d\d:/ })
    .getByText(reason)
  for (let timeout = 200; timeout < 10_000; timeout *= 2) {
    await page.clock.fastForward(16_000)
    const isShown = await warning.waitFor({ timeout }).then(
      () => true,
      () => false,
    )
    if (isShown) return (await page.getByText('The cluster is healthy').count()) === 0
  }
  return false
}

/** Navigates within the console, and waits until the page has loaded its data. */
export async function openPage(page: Page, hash: string): Promise<void> {
  await page.evaluate(`new Promise((resolve) => {
    const previous = location.href
    location.hash = ${JSON.stringify(hash)}
    const check = () => setTimeout(document.querySelector('.loading') ? check : resolve, 25)
    const start = () => setTimeout(() => requestAnimationFrame(check), 25)
    if (location.href === previous) start()
    else addEventListener('hashchange', start, { once: true })
  })`)
}

function kindOf(hash: string): string {
  const [section = '', name, ...rest] = hash.replace(/^#\/|\?.*/g, '').split('/')
  // On these pages the third segment is a name too, and not a tab.
  const tabs = ['schedules', 'queues'].includes(section) ? rest.map(() => '*') : rest
  return [section, ...(name === undefined ? [] : ['*']), ...tabs].join('/')
}
