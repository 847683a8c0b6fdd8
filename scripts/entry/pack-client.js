// `npm run pack:client [DIRECTORY]`: builds the package `sluice-client`, and writes its tarball into the directory
// (default: the root of the checkout). Prints the tarball's path. The checkout's dist/ is not touched.
import './require-node.js'
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundleClient } from './bundle-client.js'
import { entries, packageFields } from './entries.js'
import { compile, writeEntries } from './library.js'

const root = fileURLToPath(new URL('../../', import.meta.url))
const full = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const clientEntries = entries.filter(({ isInClient }) => isInClient)
/** Loaded by a computed name, so the bundler does not report them. */
const nativePackages = ['@node-rs/crc32', 'lz4-napi', 'snappy']

const destination = resolve(process.argv[2] ?? root)
const directory = mkdtempSync(join(tmpdir(), 'sluice-client-'))
try {
  await build()
  const pack = ['pack', '--loglevel=error', '--pack-destination', destination]
  const name = execFileSync('npm', pack, { cwd: directory, encoding: 'utf8' }).trim()
  console.log(join(destination, name))
} finally {
  rmSync(directory, { recursive: true, force: true })
}

async function build() {
  const dist = join(directory, 'dist')
  const library = join(dist, 'library')
  const files = clientEntries.map(({ source }) => join(root, `src/${source}.ts`))
  const options = { rootDir: join(root, 'src'), outDir: library, emitDeclarationOnly: true }
  await compile(directory, files, options)
  const { exported, imported, notices } = await bundleClient(clientEntries, library)
  writeEntries(dist, clientEntries, ({ source }) => exported.get(source))
  const manifest = JSON.stringify(manifestOf(imported), null, 2)
  writeFileSync(join(directory, 'package.json'), `${manifest}\n`)
  writeFileSync(join(directory, 'THIRD-PARTY-NOTICES'), notices)
  cpSync(join(root, 'LICENSE'), join(directory, 'LICENSE'))
  cpSync(join(root, 'scripts/build/client-readme.md'), join(directory, 'README.md'))
}

/** `imported` lists the packages that the library loads at run time. */
function manifestOf(imported) {
  const { version, license, type, engines, peerDependencies, peerDependenciesMeta } = full
  const required = imported.filter((name) => !(name in peerDependencies))
  return {
    name: 'sluice-client',
    version,
    description: 'The Node.js client of Sluice: producers, consumers, queues and administration',
    license,
    type,
    engines,
    ...packageFields(clientEntries),
    dependencies: versionsOf(required, full.dependencies),
    optionalDependencies: versionsOf(nativePackages, full.optionalDependencies),
    peerDependencies,
    peerDependenciesMeta,
  }
}

function versionsOf(names, versions) {
  const missing = names.find((name) => !(name in versions))
  if (missing !== undefined) throw new Error(`The client needs ${missing}: add it to package.json.`)
  return Object.fromEntries(names.map((name) => [name, versions[name]]))
}
