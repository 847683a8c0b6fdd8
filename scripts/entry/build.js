// Builds the package in dist/. The CLI and the server are bundled into dist/app. The importable entry points are
// compiled by tsc into one CommonJS library with declarations, dist/library. `import` loads the same library through a
// thin ES module, so a program that uses both `import` and `require` sees one `SluiceError` class.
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
  pruneDeclarations()
  const require = createRequire(import.meta.url)
  for (const { file, source } of entries) {
    const names = Object.keys(require(join(library, `${source}.js`)))
    const from = `from './library/${source}.js'`
    writeFileSync(join(dist, `${file}.js`), `export { ${names.join(', ')} } ${from}\n`)
    writeFileSync(join(dist, `${file}.d.ts`), `export * ${from}\n`)
  }
}

/**
 * Compiles the entry points and their imports, from a copy of the source in which ESM-only syntax is rewritten for
 * CommonJS.
 */
async function compileLibrary() {
  const source = join(library, 'source')
  cpSync(join(root, 'src'), source, { recursive: true })
  for (const name of readdirSync(source, { recursive: true })) {
    if (!name.endsWith('.ts')) continue
    const path = join(source, name)
    const text = readFileSync(path, 'utf8')
    const rewritten = text
      .replaceAll('import.meta.url', "require('node:url').pathToFileURL(__filename).href")
      .replaceAll(" with { type: 'json' }", '')
    if (rewritten !== text) writeFileSync(path, rewritten)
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

/** Skips type checking, which CI does separately and which would take longer than the rest of the build. */
async function compile(config) {
  const tsc = join(root, 'node_modules/typescript-7/bin/tsc')
  const child = spawn(process.execPath, [tsc, '--noCheck', '--singleThreaded', '-p', config], {
    stdio: 'inherit',
  })
  const status = await new Promise((onExit) => child.on('close', onExit))
  if (status !== 0) throw new Error(`tsc exited with status ${status} for ${config}`)
}

// Deletes the declaration files that no entry point reaches. In the rest, rewrites import paths to end in .js, which
// every TypeScript version and configuration can resolve.
function pruneDeclarations() {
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
