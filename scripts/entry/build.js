// Builds the package in dist/. The CLI and the server are bundled into dist/app. The importable entry points are
// compiled by tsc into one CommonJS library with declarations, dist/library.
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundle } from './bundle.js'
import { entries } from './entries.js'
import { compile, forCommonJs, writeEntries } from './library.js'

const root = fileURLToPath(new URL('../../', import.meta.url))
const dist = join(root, 'dist')
const library = join(dist, 'library')

export async function build() {
  rmSync(dist, { recursive: true, force: true })
  await Promise.all([bundle(), compileLibrary()])
  const require = createRequire(import.meta.url)
  writeEntries(dist, entries, ({ source }) => Object.keys(require(join(library, `${source}.js`))))
}

/** Compiles the entry points and their imports, from a copy of the source that is rewritten for CommonJS. */
async function compileLibrary() {
  const source = join(library, 'source')
  cpSync(join(root, 'src'), source, { recursive: true })
  for (const name of readdirSync(source, { recursive: true })) {
    if (!name.endsWith('.ts')) continue
    const path = join(source, name)
    const text = readFileSync(path, 'utf8')
    const rewritten = forCommonJs(text)
    if (rewritten !== text) writeFileSync(path, rewritten)
  }
  const files = [
    ...entries.map((entry) => `${entry.source}.ts`),
    'features/streams/sdk/thread.ts',
    'features/queues/sdk/lock-thread.ts',
    'features/queues/sdk/handler-thread.ts',
  ]
  await compile(source, files, { rootDir: '.', outDir: '..' })
  rmSync(source, { recursive: true })
}
