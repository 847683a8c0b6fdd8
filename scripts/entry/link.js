// The `prepare` and `postpack` script. It never runs for users of the published package. npm runs `prepare` in two
// cases:
// - When it creates a package, for `npm pack` or an install from a git URL. The script builds dist/.
// - On `npm ci` in a checkout. The script links `npx sluice`, `import 'sluice'` and `require('sluice')` to the sources
//   and builds the web console, so that the checkout needs no build step.
import './require-node.js'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { entries } from './entries.js'
import { removePrepareScript, restorePrepareScript } from './prepare-script.js'

const root = new URL('../../', import.meta.url)
const manifest = new URL('package.json', root)

// npm passes `npm_package_resolved` to `prepare` only when it creates a package.
if (process.env.npm_lifecycle_event === 'prepare' && process.env.npm_package_resolved) {
  if (!existsSync(new URL('node_modules/rolldown', root)))
    throw new Error('The build dependencies are missing: run npm ci first.')
  const { build } = await import('./build.js')
  await build()
  // Only these commands run `postpack`, which restores the script.
  if (['pack', 'publish'].includes(process.env.npm_command)) removePrepareScript(manifest)
} else {
  if (process.env.npm_lifecycle_event === 'postpack') restorePrepareScript(manifest)
  linkCommand()
  linkEntries()
  if (existsSync(new URL('node_modules/rolldown', root)))
    await (await import('./pages.js')).buildPages()
  fillCompileCache()
}

function linkCommand() {
  const bin = new URL('node_modules/.bin/', root)
  if (!existsSync(bin)) return
  const link = new URL('sluice', bin)
  rmSync(link, { force: true })
  symlinkSync('../../scripts/entry/sluice.js', link)
}

function linkEntries() {
  rmSync(new URL('dist/', root), { recursive: true, force: true })
  for (const { file, source } of entries) {
    write(`dist/${file}.js`, (path) => `export * from '${path}'\n`)
    write(`dist/${file}.d.ts`, (path) => `export * from '${path}'\n`)
    write(`dist/library/${source}.js`, (path) => `module.exports = require('${path}')\n`)
    write(`dist/library/${source}.d.ts`, (path) => `export * from '${path}'\n`)

    function write(name, text) {
      const from = fileURLToPath(new URL(name, root))
      mkdirSync(dirname(from), { recursive: true })
      const to = fileURLToPath(new URL(`src/${source}.ts`, root))
      writeFileSync(from, text(relative(dirname(from), to)))
    }
  }
  writeFileSync(new URL('dist/library/package.json', root), '{ "type": "commonjs" }\n')
}

function fillCompileCache() {
  const compile = fileURLToPath(new URL('compile.js', import.meta.url))
  if (existsSync(new URL('src/', root))) spawnSync(process.execPath, [compile], { stdio: 'ignore' })
}
