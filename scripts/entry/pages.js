// Builds the console, src/console, into dist/console: one page, one script and one style sheet, the last two with a hash in their names.
// `node scripts/entry/pages.js` does it by hand; a node in a checkout does that itself when a source is newer than the page.
import { createHash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { rolldown } from 'rolldown'

const root = fileURLToPath(new URL('../../', import.meta.url))
const folder = `${root}dist/console`
const read = (path) => readFileSync(`${root}${path}`, 'utf8')

export async function buildPages() {
  const bundled = await rolldown({
    input: `${root}src/console/main.tsx`,
    platform: 'browser',
    tsconfig: `${root}src/console/tsconfig.json`,
  })
  const { output } = await bundled.generate({ format: 'esm', minify: true })
  await bundled.close()
  const notices = ['preact', '@preact/signals', 'uplot'].map(
    (name) => `/*! ${name}\n${read(`node_modules/${name}/LICENSE`)}*/\n`,
  )
  const texts = {
    js: output[0].code + notices.join(''),
    css: read('node_modules/uplot/dist/uPlot.min.css') + read('src/console/console.css'),
  }
  let page = read('src/console/index.html')
  const files = new Map()
  for (const [extension, text] of Object.entries(texts)) {
    const name = `console-${createHash('sha256').update(text).digest('hex').slice(0, 12)}.${extension}`
    files.set(name, text)
    page = page.replace(`console.${extension}`, name)
  }
  files.set('index.html', page)
  mkdirSync(folder, { recursive: true })
  // Several nodes of one checkout may build at once: each file appears whole, and the page last.
  for (const [name, text] of files) {
    writeFileSync(`${folder}-${process.pid}`, text)
    renameSync(`${folder}-${process.pid}`, `${folder}/${name}`)
  }
  for (const name of readdirSync(folder))
    if (!files.has(name)) rmSync(`${folder}/${name}`, { force: true })
}

if (import.meta.main) await buildPages()
