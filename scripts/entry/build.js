// Builds the package in dist/: the command and the nodes in a few files (dist/app), and what programs import as one
// CommonJS library with its types, by plain tsc (dist/library). `import` gets the same library through a
// small module, so that a program which does both has one `SluiceError`.
import { spawn } from 'node:child_process'
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundle } from './bundle.js'
import { entries } from './entries.js'

const root = fileURLToPath(new URL('../../', import.meta.url))
const dist = join(root, 'dist')
const library = join(dist, 'library')

export async function build() {
  rmSync(dist, { recursive: true, force: true })
  await Promise.all([bundle(), compileLibrary()])
  writeFileSync(join(library, 'package.json'), '{ "type": "commonjs" }\n')
  dropTypesOfOthers()
  const require = createRequire(import.meta.url)
  for (const { file, source } of entries) {
    const names = Object.keys(require(join(library, `${source}.js`)))
    const from = `from './library/${source}.js'`
    writeFileSync(join(dist, `${file}.js`), `export { ${names.join(', ')} } ${from}\n`)
    writeFileSync(join(dist, `${file}.d.ts`), `export * ${from}\n`)
  }
}

/** Compiles the files that the entries import, from a copy in which CommonJS finds its own words. */
async function compileLibrary() {
  const source = join(library, 'source')
  cpSync(join(root, 'src'), source, { recursive: true })
  for (const name of readdirSync(source, { recursive: true })) {
    if (!name.endsWith('.ts')) continue
    const path = join(source, name)
    const text = readFileSync(path, 'utf8')
    const said = text
      .replaceAll('import.meta.url', "require('node:url').pathToFileURL(__filename).href")
      .replaceAll(" with { type: 'json' }", '')
    if (said !== text) writeFileSync(path, said)
  }
  const config = {
    extends: '../../../scripts/build/tsconfig.commonjs.json',
    compilerOptions: { rootDir: '.', outDir: '..' },
    files: [...entries.map((entry) => `${entry.source}.ts`), 'app/streams/thread.ts'],
    include: [],
  }
  writeFileSync(join(source, 'tsconfig.json'), JSON.stringify(config))
  await compile(join(source, 'tsconfig.json'))
  rmSync(source, { recursive: true })
}

/** The gate checks the types. Checking them here again would take longer than all the rest of a build. */
async function compile(config) {
  const tsc = join(root, 'node_modules/typescript-7/bin/tsc')
  const child = spawn(process.execPath, [tsc, '--noCheck', '--singleThreaded', '-p', config], {
    stdio: 'inherit',
  })
  const status = await new Promise((settle) => child.on('close', settle))
  if (status !== 0) throw new Error(`tsc ended with status ${status} for ${config}`)
}

// Types are there for the entries: those that none of them leads to are left out. Paths in the others end in .js,
// which every version and setting of TypeScript finds.
function dropTypesOfOthers() {
  const reached = new Set()
  const visit = (path) => {
    if (reached.has(path) || !existsSync(path)) return
    reached.add(path)
    const text = readFileSync(path, 'utf8').replaceAll(
      /(from |import\()(['"]\.[^'"]*)\.ts(['"])/g,
      '$1$2.js$3',
    )
    writeFileSync(path, text)
    for (const [, to] of text.matchAll(/(?:from |import\()['"](\.[^'"]*)\.js['"]/g))
      visit(resolve(dirname(path), `${to}.d.ts`))
  }
  for (const { source } of entries) visit(join(library, `${source}.d.ts`))
  for (const name of readdirSync(library, { recursive: true })) {
    const path = join(library, name)
    if (name.endsWith('.d.ts') && !reached.has(path)) rmSync(path)
  }
}
