// Builds the web console from src/console into dist/console: an HTML page, and a script and a style sheet with content
// hashes in their names. Run it with `node scripts/entry/pages.js`. A node that runs from a checkout rebuilds the
// console when a source file is newer than the page.
import { createHash } from 'node:crypto'
import {
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { fileURLToPath } from 'node:url'
import { rolldown } from 'rolldown'

const root = fileURLToPath(new URL('../../', import.meta.url))
const directory = `${root}dist/console`
const read = (path) => readFileSync(`${root}${path}`, 'utf8')

export async function buildPages() {
  const bundled = await rolldown({
    input: `${root}src/console/main.tsx`,
    platform: 'browser',
    tsconfig: `${root}src/tsconfig.json`,
  })
  const { output } = await bundled.generate({ format: 'esm', minify: true })
  await bundled.close()
  const notices = ['preact', '@preact/signals', 'uplot'].map(
    (name) => `/*! ${name}\n${read(`node_modules/${name}/LICENSE`)}*/\n`,
  )
  const sheets = globSync('src/**/*.css', { cwd: root }).sort()
  const texts = {
    js: output[0].code + notices.join(''),
    css: read('node_modules/uplot/dist/uPlot.min.css') + sheets.map((name) => read(name)).join(''),
  }
  let page = read('src/console/index.html')
  const files = new Map()
  for (const [extension, text] of Object.entries(texts)) {
    const name = `console-${createHash('sha256').update(text).digest('hex').slice(0, 12)}.${extension}`
    files.set(name, text)
    page = page.replace(`console.${extension}`, name)
  }
  files.set('index.html', page)
  mkdirSync(directory, { recursive: true })
  // Several nodes of one checkout may build concurrently, so each file is replaced atomically, and the page is written
  // last.
  for (const [name, text] of files) {
    writeFileSync(`${directory}-${process.pid}`, text)
    renameSync(`${directory}-${process.pid}`, `${directory}/${name}`)
  }
  for (const name of readdirSync(directory))
    if (!files.has(name)) rmSync(`${directory}/${name}`, { force: true })
}

if (import.meta.main) await buildPages()
