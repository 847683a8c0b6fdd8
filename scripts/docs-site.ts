/**
 * `npm run docs:site`: builds the manual as a static site in `docs/.site`, with VitePress. VitePress has its own lock file
 * in `docs/.vitepress` and is installed on first use, so `npm ci` and CI never download it.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { Command, InvalidArgumentError } from 'commander'
import { root } from './docs/page.ts'
import { manualPages, siteFiles } from './docs/site/files.ts'
import { sidebars } from './docs/site/sidebar.ts'

const tools = join(root, 'docs/.vitepress')
/** `docs/.vitepress/config.js` reads the pages and the sidebar from here. */
const staging = join(tools, '.cache')

const { base, serve } = new Command('npm run docs:site --')
  .description('Build the manual as a static site in docs/.site.')
  .option('--base <path>', 'URL path that the site is served under, such as /sluice/', baseOf, '/')
  .option('--serve', 'serve the site on 127.0.0.1 after the build, until Ctrl-C', false)
  .configureOutput({
    outputError: (text, write) => {
      write(`${text}See --help.\n`)
    },
  })
  .parse()
  .opts<{ readonly base: string; readonly serve: boolean }>()

function baseOf(path: string): string {
  if (!/^(\/[\w~-][\w.~-]*)*\/?$/.test(path))
    throw new InvalidArgumentError('Give a path that starts with a slash, such as /sluice/.')
  return path.endsWith('/') ? path : `${path}/`
}

function run(program: string, args: readonly string[]): void {
  const { status, error } = spawnSync(program, args, { cwd: tools, stdio: 'inherit' })
  if (error !== undefined) throw error
  if (status !== 0) process.exit(status ?? 1)
}

function installTools(): void {
  const lock = readFileSync(join(tools, 'package-lock.json'), 'utf8')
  const installed = join(tools, 'node_modules/.installed-lock.json')
  if (existsSync(installed) && readFileSync(installed, 'utf8') === lock) return
  run('npm', ['ci', '--ignore-scripts', '--include=dev', '--prefix', tools])
  writeFileSync(installed, lock)
}

async function stagePages(): Promise<void> {
  await import('./docs/typescript-6.ts')
  const { sdkReference } = await import('./docs/sdk.ts')
  const pages = manualPages(root, (await sdkReference()).sitePages)
  rmSync(staging, { recursive: true, force: true })
  for (const [path, content] of siteFiles(root, pages)) {
    const target = join(staging, 'pages', path)
    mkdirSync(dirname(target), { recursive: true })
    writeFileSync(target, content)
  }
  writeFileSync(join(staging, 'site.json'), JSON.stringify({ base, sidebar: sidebars(pages) }))
}

installTools()
await stagePages()
const vitepress = join(tools, 'node_modules/vitepress/bin/vitepress.js')
run(process.execPath, [vitepress, 'build', '..'])
process.stdout.write(`The site is in ${relative('.', resolve(tools, '../.site'))}.\n`)
if (serve) {
  const { serveSite } = await import('./docs/site/server.ts')
  const { url } = await serveSite(join(root, 'docs/.site'), base)
  process.stdout.write(`Open ${url} in a browser. Press Ctrl-C to stop.\n`)
}
