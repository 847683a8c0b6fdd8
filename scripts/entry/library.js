// The steps that the builds of `sluice` and `sluice-client` share: both turn the sources into a CommonJS library with
// declarations. `import` loads that library through a thin ES module, so a program that uses both `import` and `require`
// sees one `SluiceError` class.
import { spawn } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../../', import.meta.url))

// `__filename` is not defined once an application bundles the library into an ES module.
const moduleUrl =
  "require('node:url').pathToFileURL(typeof __filename === 'string' ? __filename : (process.argv[1] ?? '')).href"

/** Rewrites the ESM-only syntax of a source file. */
export function forCommonJs(text) {
  return text
    .replaceAll('const require = createRequire(import.meta.url)\n', '')
    .replaceAll('import.meta.url', moduleUrl)
    .replaceAll(" with { type: 'json' }", '')
}

/**
 * Compiles `files` and their imports, with a configuration that it writes into `directory`. Skips type checking, which
 * CI does separately and which would take longer than the rest of the build.
 */
export async function compile(directory, files, compilerOptions) {
  const config = join(directory, 'tsconfig.json')
  const fields = {
    extends: join(root, 'scripts/build/tsconfig.commonjs.json'),
    compilerOptions: { typeRoots: [join(root, 'node_modules/@types')], ...compilerOptions },
    files,
    include: [],
  }
  writeFileSync(config, JSON.stringify(fields))
  const tsc = join(root, 'node_modules/typescript/bin/tsc')
  const child = spawn(process.execPath, [tsc, '--noCheck', '--singleThreaded', '-p', config], {
    stdio: 'inherit',
  })
  const status = await new Promise((onExit) => child.on('close', onExit))
  if (status !== 0) throw new Error(`tsc exited with status ${status} for ${config}`)
  rmSync(config)
}

/**
 * Completes the library in `dist/library`, and writes the ES module of each entry point. `namesOf` returns the names
 * that an entry point exports.
 */
export function writeEntries(dist, entries, namesOf) {
  const library = join(dist, 'library')
  writeFileSync(join(library, 'package.json'), '{ "type": "commonjs" }\n')
  pruneDeclarations(library, entries)
  for (const entry of entries) {
    const from = `from './library/${entry.source}.js'`
    writeFileSync(
      join(dist, `${entry.file}.js`),
      `export { ${namesOf(entry).join(', ')} } ${from}\n`,
    )
    writeFileSync(join(dist, `${entry.file}.d.ts`), `export * ${from}\n`)
  }
}

// Deletes the declaration files that no entry point reaches. In the rest, rewrites import paths to end in .js, which
// every TypeScript version and configuration can resolve.
function pruneDeclarations(library, entries) {
  const reached = new Set()
  const visit = (path) => {
    if (reached.has(path) || !existsSync(path)) return
    reached.add(path)
    const text = readFileSync(path, 'utf8').replaceAll(
      /(from |module |import\()(['"]\.[^'"]*)\.ts(['"])/g,
      '$1$2.js$3',
    )
    writeFileSync(path, text)
    for (const [, to] of text.matchAll(/(?:from |module |import\()['"](\.[^'"]*)\.js['"]/g))
      visit(resolve(dirname(path), `${to}.d.ts`))
  }
  for (const { source } of entries) visit(join(library, `${source}.d.ts`))
  for (const name of readdirSync(library, { recursive: true })) {
    const path = join(library, name)
    if (name.endsWith('.d.ts') && !reached.has(path)) rmSync(path)
  }
}
